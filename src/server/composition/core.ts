import { AgentServer } from '../../channel/index.ts';
import { Engine } from '../../engine/engine.ts';
import { FLEET_KINDS, type MaintenanceService } from '../../maintenance/service/index.ts';
import { PROVIDER_KINDS } from '../../mongodb/effects/setup.ts';
import { WorkGroup } from '../../system/work.ts';
import { listenForAgents } from '../auth/agentListener.ts';
import { StoredDatabaseCas } from '../auth/databaseCas.ts';
import { authenticateExpired, authenticateHost, renewHost } from '../auth/hostKeys.ts';
import { trackReachability } from '../core/reachability.ts';
import { Releases } from '../core/releases.ts';
import { DESTINATION_KIND } from '../features/notifications/destinations.ts';
import { SILENCE_KIND } from '../features/notifications/silences.ts';
import { PROJECT_KIND } from '../features/projects/projects.ts';
import { applyLocalCopy } from '../features/revocations/localCopy.ts';
import { RollbackGuard } from '../features/rollback/guard.ts';
import { openMarks } from '../features/rollback/marks.ts';
import { SCHEDULE_KIND } from '../features/state/schedule.ts';
import type { ControlPlaneOptions, Shutdown } from './options.ts';
import type { StoredState } from './state.ts';

const KINDS: readonly string[] = [
  ...new Set([
    ...PROVIDER_KINDS,
    ...FLEET_KINDS,
    'RestoreDrill',
    PROJECT_KIND,
    SCHEDULE_KIND,
    DESTINATION_KIND,
    SILENCE_KIND,
  ]),
];

export interface Core extends StoredState {
  readonly engine: Engine;
  readonly informer: Engine['informer'];
  readonly backgroundTasks: Engine['tasks'];
  readonly databaseCas: StoredDatabaseCas;
  readonly agents: AgentServer;
  /** Where agents connect, `https://host:port`. */
  readonly agentUrls: readonly string[];
  readonly releases: Releases;
  readonly rollbacks: RollbackGuard;
  readonly work: WorkGroup;
}

/** The engine is not opened yet. `maintenance` is first called after that. */
export async function openCore(
  options: ControlPlaneOptions,
  state: StoredState,
  maintenance: () => MaintenanceService,
  { producers, resources }: Shutdown,
): Promise<Core> {
  const { store, clock, log, holder } = state;
  const engine: Engine = new Engine({
    store,
    clock,
    log,
    holder,
    kinds: KINDS,
    reachability: () => reachability(),
    barrier: () => rollbacks.barrier(),
    onHeartbeat: () => rollbacks.onHeartbeat(),
  });
  const { informer, leases } = engine;
  const rollbacks: RollbackGuard = new RollbackGuard({
    ...state,
    leases,
    marks: await openMarks(store),
    maintenance,
    revokeAgain: () => applyLocalCopy(state, options.dataDir),
  });
  resources.defer(() => rollbacks.close());
  const wake = (uid: string): void => engine.wake('MongoDB', uid);
  const databaseCas = new StoredDatabaseCas({ ...state, controlPlaneCa: state.ca, changed: wake });
  const work = new WorkGroup(log);
  resources.defer(() => work.stop());
  const agents = agentServer(state, rollbacks);
  resources.defer(() => agents.close());
  const reachability = trackReachability(engine, agents, clock);
  const releases = new Releases({
    ...state,
    agents,
    dataDir: options.dataDir,
    location: options.catalog || process.env['BELAY_CATALOG'] || undefined,
    changed: () => {
      for (const { metadata } of informer.all('MongoDB')) wake(metadata.uid);
    },
  });
  producers.defer(() => releases.close());
  await releases.open();
  const listener = await listenForAgents(options, { ...state, agents });
  // The listener waits for its connections, so those of the agents must end first.
  resources.defer(() => agents.close().then(() => listener.close()));
  return {
    ...state,
    engine,
    informer,
    backgroundTasks: engine.tasks,
    databaseCas,
    agents,
    agentUrls: listener.urls,
    releases,
    rollbacks,
    work,
  };
}

function agentServer(
  { store, ca, clock, log, installation }: StoredState,
  rollbacks: RollbackGuard,
): AgentServer {
  const agents: AgentServer = new AgentServer({
    clock,
    log,
    name: installation,
    marks: rollbacks,
    verifyHost: (peer) => authenticateHost(store, peer.certificate),
    verifyExpired: (peer) => authenticateExpired(store, peer.certificate, clock.now()),
    renew: async (host, csrPem, { certificate }) => {
      const storedNotAfter = agents.host(host)?.facts.identity?.notAfter;
      const certificatePem = await renewHost({ store, ca }, { certificate, storedNotAfter }, csrPem);
      return { certificatePem, caPem: ca.caPem };
    },
  });
  return agents;
}
