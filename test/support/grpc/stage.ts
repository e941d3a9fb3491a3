/** A fake YDB cluster behind a real gRPC endpoint, with an in-memory store and a manual clock. */

import { BelayError } from '../../../src/base/error.ts';
import { BELAY_BEHAVIOUR, type Compat, type FleetSpec } from '../../../src/maintenance/availability/index.ts';
import { MaintenanceService } from '../../../src/maintenance/service/index.ts';
import { serveMaintenance } from '../../../src/server/grpc/server.ts';
import type { ServiceDeps } from '../../../src/server/grpc/service.ts';
import { flagsOf } from '../../cases/runner/managerDriver.ts';
import { START, type World } from '../../cases/runner/scenario.ts';
import { ManualClock } from '../engine/clock.ts';
import { FakeFleet, quiet } from '../maintenance/fakeFleet.ts';
import { openMemoryStore } from '../store/memory.ts';
import { MaintenanceClient } from './client.ts';

/** The name of the fake cluster's topology. */
export const TOPOLOGY = 'played';
const tokenOf = (user: string): string => `belay_api_token_of_${user}`;

export interface Stage {
  readonly maintenance: MaintenanceService;
  readonly clock: ManualClock;
  readonly port: number;
  client(user: string): MaintenanceClient;
  /** The world has changed. */
  follow(): void;
  /** Replaces the maintenance service with a new one on the same store. */
  restart(): Promise<void>;
  reachable(yes: boolean): void;
  close(): Promise<void>;
}

/** Keys of nodes as a topology has them: by number. */
export function asTopology(spec: FleetSpec): FleetSpec {
  const key = (index: string): string => `${TOPOLOGY}/${Number(index) + 1}`;
  return {
    nodes: spec.nodes.map((n) => ({ ...n, key: key(n.key), cluster: TOPOLOGY })),
    groups:
      spec.groups?.map((g) => ({ ...g, vdisks: g.vdisks.map((v) => ({ ...v, node: key(v.node) })) })) ?? [],
    stateStorages:
      spec.stateStorages?.map((s) => ({ ...s, rings: s.rings.map((ring) => ring.map(key)) })) ?? [],
    limits: spec.limits?.map((l) => ({ ...l, nodes: l.nodes.map(key) })) ?? [],
  };
}

/** `others`: further parts of the fleet, topologies where `true` stands beside them. */
export async function openStage(
  world: World,
  compat: Compat = BELAY_BEHAVIOUR,
  others: Readonly<Record<string, readonly [part: FleetSpec, isTopology: boolean]>> = {},
  overrides: Partial<ServiceDeps> = {},
): Promise<Stage> {
  const clock = new ManualClock(START);
  const store = openMemoryStore({ clock });
  const source = new FakeFleet({
    [TOPOLOGY]: asTopology(world.spec()),
    ...Object.fromEntries(Object.entries(others).map(([name, [part]]) => [name, part])),
  });
  const locksPriority = world.flags['locks_priority'] === true;
  const newMaintenanceService = (): MaintenanceService =>
    new MaintenanceService({ store, clock, log: quiet, source, manager: { compat, locksPriority } });
  let maintenance = newMaintenanceService();
  await maintenance.open();
  const tasks = { ...flagsOf(world), tabletsReachable: true };
  const endpoint = await serveMaintenance({
    get maintenance() {
      return maintenance;
    },
    authenticate: async (token) => {
      const name = /^belay_api_token_of_(.+)$/.exec(token)?.[1];
      if (name === undefined)
        throw new BelayError('TokenUnknown', 'this token is not known', { retry: 'never' });
      return { name, role: name === 'viewer' ? 'viewer' : 'operator' };
    },
    // A cluster of nothing is none.
    topologies: () =>
      [
        ...(world.spec().nodes.length === 0 ? [] : [TOPOLOGY]),
        ...Object.keys(others).filter((name) => others[name]?.[1] === true),
      ].sort(),
    log: quiet,
    compat,
    tasks,
    host: '127.0.0.1',
    port: 0,
    ...overrides,
  });
  const clients: MaintenanceClient[] = [];
  return {
    get maintenance() {
      return maintenance;
    },
    clock,
    port: endpoint.port,
    client: (user) => {
      const client = new MaintenanceClient(endpoint.port, user === '' ? '' : tokenOf(user));
      clients.push(client);
      return client;
    },
    follow: () => source.set(TOPOLOGY, asTopology(world.spec())),
    restart: async () => {
      await maintenance.close();
      maintenance = newMaintenanceService();
      await maintenance.open();
    },
    reachable: (yes) => {
      tasks.tabletsReachable = yes;
    },
    close: async () => {
      for (const client of clients) client.close();
      await endpoint.close();
      await maintenance.close();
      await store.close();
    },
  };
}
