import { hostPort } from '../../../../base/address.ts';
import type { ServiceFacts } from '../../../../protocol/facts.ts';
import { withClients, withPredecessor } from '../../core/activity/clients.ts';
import type { Cluster } from '../../core/cluster.ts';
import {
  CONFIG_STEP,
  withConfigRejected,
  withConfigSent,
  withoutConfigSent,
} from '../../core/configDelivery.ts';
import type { StepOf } from '../../core/decisions.ts';
import { guardMemberIdle, guardNoDowngrade, type Refusal, refuse } from '../../core/guard.ts';
import { isJoining, views } from '../../core/interpret.ts';
import { FIRST_PORT } from '../../core/limits.ts';
import {
  type Model,
  modelId,
  withObserved,
  withOperationDone,
  withoutService,
  withStarted,
} from '../../core/prediction/model.ts';
import { memberOf, withMember, withoutRetry } from '../../core/state.ts';
import {
  type Attempt,
  BACKGROUND_STEP,
  clusterTarget,
  harmless,
  memberTarget,
  nextStage,
  ONLINE_STEP,
  type OperationResult,
  PENDING_OPERATION,
  type StepTable,
  unchanged,
} from '../../core/stepDefinition.ts';
import { isBeforeInitiate, serviceHostname } from '../../core/topology.ts';
import type { PendingOperation, State } from '../../core/types.ts';
import { isOwned } from './ownership.ts';
import type { ProvisioningStep } from './types.ts';

export const PROVISIONING_STEPS: StepTable<ProvisioningStep> = {
  ensureCredentials: {
    ...BACKGROUND_STEP,
    target: clusterTarget,
    onSuccess: (state, _, { predecessor, recovered, prefixesUsers }, { now }) => {
      const next = predecessor ? withPredecessor(state, predecessor, now) : state;
      return {
        ...(recovered ? withClients(next, { recovered }) : next),
        ...(prefixesUsers && { prefixesUsers }),
        credentialsReady: true,
      };
    },
  },
  import: {
    ...PENDING_OPERATION,
    onIntent: withImportSent,
    onCompletion: withProvisioned,
    predict: predictProvisioned,
    describe: (_, __, batch) => harmless(`create service and volume: ${placementsText(batch)}`),
  },
  adopt: {
    ...ONLINE_STEP,
    target: memberTarget,
    guard: guardAdopt,
    onSuccess: withAdopted,
    predict: unchanged,
  },
  deploy: {
    ...PENDING_OPERATION,
    guard: (step, input) => guardMemberIdle(step, input) ?? guardNoDowngrade(step, input),
    onCompletion: (state, { member, version }) =>
      withMember(state, member, { stage: nextStage(state, member, 'deployed'), deployedVersion: version }),
    describe: (step) => harmless(`deploy ${step.version}`),
  },
  publish: {
    ...CONFIG_STEP,
    guard: (step, input) => guardMemberIdle(step, input) ?? guardPublish(step, input),
    onIntent: withConfigSent,
    onCancel: withoutConfigSent,
    onFailure: withConfigRejected,
    predict: (model, step) => withStarted(model, step.member),
    describe: () => harmless('write the configuration and start the processes'),
  },
  resize: {
    ...PENDING_OPERATION,
    onIntent: (state, step, attempt) => {
      const { member, cpus, memoryBytes } = step;
      const serviceId = memberOf(state, member)?.serviceId ?? null;
      const resources = { serviceId, cpus, memoryBytes, confirmed: false };
      return PENDING_OPERATION.onIntent(withMember(state, member, { resources }), step, attempt);
    },
    onCompletion: (state, { member }) => {
      const resources = memberOf(state, member)?.resources;
      return resources ? withMember(state, member, { resources: { ...resources, confirmed: true } }) : state;
    },
  },
  growVolume: {
    ...PENDING_OPERATION,
    onCompletion: (state, { member, volumeBytes = null }) => withMember(state, member, { volumeBytes }),
  },
};

/** The planner's cached service list may still name a runtime that has just been deleted. */
function guardAdopt({ member, serviceId }: StepOf<'adopt'>, { observed, state }: Cluster): Refusal | null {
  if (observed.services === null) return refuse('Stale', 'the platform has not listed its services');
  const listed = observed.services.find((s) => s.kind === 'runtime' && s.id === serviceId);
  if (listed === undefined) return refuse('Stale', `service ${serviceId} of ${member} no longer exists`);
  const owned = isOwned({ state }, { name: member }, listed.owner);
  return owned ? null : refuse('NotOwned', `service ${serviceId} does not have this cluster's owner marker`);
}

/** A changed config restarts the process, so a member that may vote gets it through a rollout. */
function guardPublish({ member }: StepOf<'publish'>, { observed, state }: Cluster): Refusal | null {
  const all = views(state, observed);
  const view = all.find((v) => v.member.name === member);
  if (!view?.member.serviceId) return refuse('NotPlaced', `${member} has no service`);
  if (view.member.activated === null || view.member.role === 'router') return null;
  const set = state.replicaSets.find((r) => r.name === view.member.replicaSet);
  const mayVote = set !== undefined && !isBeforeInitiate(set) && !isJoining(view, all);
  return mayVote
    ? refuse('OperationPending', `${member} may now be a voting member and requires a rolling change`)
    : null;
}

/** Records the host, so that the operation can be found there if the reply is lost. */
function withImportSent(state: State, step: StepOf<'import'>, attempt: Attempt): State {
  const sent = PENDING_OPERATION.onIntent(state, step, attempt);
  if (step.placement === null) return sent;
  const { host } = step.placement;
  return { ...sent, pending: sent.pending.map((p) => (p.member === step.member ? { ...p, host } : p)) };
}

function withProvisioned(state: State, { member }: PendingOperation, result: OperationResult): State {
  const text = (key: string): string | null => (result[key] === undefined ? null : String(result[key]));
  return withMember(state, member, {
    stage: nextStage(state, member, 'imported'),
    serviceId: text('serviceId'),
    volumeId: text('volumeId'),
    host: text('host'),
    address: text('address'),
    port: result['port'] === undefined ? null : Number(result['port']),
    volumeBytes: result['volumeBytes'] === undefined ? null : Number(result['volumeBytes']),
  });
}

/** A known address is kept, because the replica set configuration may contain it. */
function withAdopted(state: State, { member, serviceId, volumeId, placement }: StepOf<'adopt'>): State {
  const known = memberOf(state, member);
  const address = known?.address ?? placement.address;
  const port = placement.port > 0 ? placement.port : (known?.port ?? null);
  return withMember(withoutRetry(state, 'import', member), member, {
    stage: 'imported',
    serviceId,
    volumeId,
    host: placement.host,
    address,
    port,
  });
}

function predictProvisioned(model: Model, { member, placement }: StepOf<'import'>, stepId: string): Model {
  const { host, address, port } = placement ?? { host: member, address: member, port: FIRST_PORT };
  const serviceId = modelId(member);
  const volumeId = memberOf(model.state, member)?.volumeId ?? serviceId;
  const hostname = serviceHostname(model.desired, member);
  const runtime: ServiceFacts = {
    id: serviceId,
    hostname,
    host,
    kind: 'runtime',
    owner: { installation: 'preview', clusterUid: model.state.uid, member, hostname, proof: '' },
    masked: false,
    deployed: false,
    port,
    dataPath: null,
    sizeBytes: null,
  };
  // The platform may already list the runtime of a pending operation.
  const others = withoutService(model, 'runtime', member).observed.services ?? [];
  const listed = withObserved(model, { services: [...others, runtime] });
  return withOperationDone(listed, stepId, { serviceId, volumeId, host, address, port });
}

function placementsText(batch: readonly StepOf<'import'>[]): string {
  const places = batch.map(({ member, placement }) => {
    if (placement === null) return member;
    const { host, address, port, portFixed } = placement;
    return `${portFixed ? hostPort(address, port) : address}${host === address ? '' : ` (host ${host})`}`;
  });
  const free = batch.flatMap(({ placement }) => (placement?.portFixed === false ? placement.port : []));
  const ports = free.length === 1 ? 'port' : 'ports';
  const from = free.length === 0 ? '' : ` on the first free ${ports} from ${Math.min(...free)}`;
  return `${[...new Set(places)].join(', ')}${from}`;
}
