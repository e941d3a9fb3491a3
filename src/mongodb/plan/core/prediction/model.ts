/** The cluster model of a preview, and the updates from which steps build their predictions. */

import { seriesOf } from '../../../../model/index.ts';
import type {
  ConfigMember,
  DatabaseFacts,
  MemberFacts,
  Reachable,
  ReplSetConfig,
  ServiceFacts,
} from '../../../../protocol/facts.ts';
import { FEATURES } from '../../../../protocol/features.ts';
import { type Cluster, viewsOfSet } from '../cluster.ts';
import { assignedAuthMode } from '../clusterAuth.ts';
import { configOf } from '../interpret.ts';
import { memberOf } from '../state.ts';
import { isRouter, memberHost, serviceHostname } from '../topology.ts';
import type { MemberState, Observed, ObservedMember } from '../types.ts';
import { healthyPeer, recovered } from './recovery.ts';
import { startedRouter, UNINITIATED } from './routers.ts';

export interface Model extends Cluster {
  /** Replica set configurations that predicted steps have set, by set name. */
  readonly configs?: Readonly<Record<string, ReplSetConfig>>;
  /** Upgraded members that stay down until they get their config, with the facts they report afterwards. */
  readonly awaitingConfig?: Readonly<Record<string, MemberFacts>>;
  readonly deleted?: true;
}

/** The placeholder id of a runtime or volume that the preview creates. */
export const modelId = (member: string): string => `new ${member}`;

export const modelSetId = (model: Model, set: string): string =>
  model.state.replicaSets.find((r) => r.name === set)?.replicaSetId ?? `preview ${set}`;

export const modelFacts = (model: Model, name: string): MemberFacts | null =>
  model.observed.members.find((m) => m.name === name)?.facts ?? null;

export const databaseOf = (facts: MemberFacts | null): Reachable | null =>
  facts?.database?.kind === 'reachable' ? facts.database : null;

export const membersOfSet = (model: Model, set: string): readonly MemberState[] =>
  model.state.members.filter((m) => m.replicaSet === set);

export const withObserved = (model: Model, change: Partial<Observed>): Model => ({
  ...model,
  observed: { ...model.observed, ...change },
});

export const withSetConfig = (model: Model, config: ReplSetConfig): Model => ({
  ...model,
  configs: { ...model.configs, [config._id]: config },
});

export const withOperationDone = (
  model: Model,
  id: string,
  result: Record<string, string | number> = {},
): Model =>
  withObserved(model, { operations: { ...model.observed.operations, [id]: { kind: 'succeeded', result } } });

export const withoutService = (model: Model, kind: ServiceFacts['kind'], member: string): Model =>
  withObserved(model, {
    services: model.observed.services?.filter((s) => s.kind !== kind || s.owner?.member !== member) ?? null,
  });

export function withFacts(model: Model, member: string, facts: MemberFacts | null): Model {
  const byName = new Map(model.observed.members.map((m) => [m.name, m]));
  const members = model.state.members.map(({ name }): ObservedMember => {
    const known = byName.get(name);
    if (name === member) return { ...known, name, facts, observedAt: model.observed.at, connected: true };
    return known ?? { name, facts: null, observedAt: null, connected: true };
  });
  return withObserved(model, { members });
}

export function updateFacts(
  model: Model,
  name: string,
  change: (facts: MemberFacts) => Partial<MemberFacts>,
): Model {
  const facts = modelFacts(model, name);
  return facts === null ? model : withFacts(model, name, { ...facts, ...change(facts) });
}

/** Updates those of `members` that are reachable. */
export function updateDatabases<M extends { readonly name: string }>(
  model: Model,
  members: readonly M[],
  change: (database: Reachable, member: M) => Partial<Reachable>,
): Model {
  const update = (next: Model, member: M): Model =>
    updateFacts(next, member.name, ({ database }) =>
      database?.kind === 'reachable' ? { database: { ...database, ...change(database, member) } } : {},
    );
  return members.reduce(update, model);
}

export const withUsersCreated = (model: Model, { replicaSet }: { readonly replicaSet: string }): Model =>
  updateDatabases(model, membersOfSet(model, replicaSet), () => ({ usersExist: true, authenticated: true }));

/** A failing member is assumed to start with a corrected config or binary. */
export function withRecovered(model: Model, name: string): Model {
  const facts = modelFacts(model, name);
  if (facts === null || (facts.configError === null && facts.process.kind !== 'exited')) return model;
  const healthy = recovered(model.observed, model.state)?.members.find((m) => m.name === name);
  if (healthy === undefined) return model;
  return withObserved(model, { members: model.observed.members.map((m) => (m.name === name ? healthy : m)) });
}

/** The member reports the mode of its config. */
export const withAuthMode = (model: Model, name: string): Model =>
  updateDatabases(model, [{ name }], () => ({
    clusterAuthMode: assignedAuthMode(memberOf(model.state, name) ?? {}),
  }));

/** The member has started with its first config. */
export const withStarted = (model: Model, name: string): Model =>
  withAuthMode(withProcess(model, name), name);

function withProcess(model: Model, name: string): Model {
  const member = memberOf(model.state, name) as MemberState;
  const configVersion = member.activated?.configVersion ?? 0;
  const binaryVersion = member.deployedVersion ?? model.desired.version;
  if (isRouter(member))
    return withFacts(
      model,
      name,
      startedRouter(model, { ...member, deployedVersion: binaryVersion }, configVersion),
    );
  const set = member.replicaSet;
  const config = model.configs?.[set] ?? configOf(viewsOfSet(model, set));
  const joining = config !== null && !config.members.some((row) => row.host === memberHost(member));
  const resumed = !joining && model.state.replicaSets.some((r) => r.name === set && r.stage === 'ready');
  return withFacts(model, name, {
    serviceId: member.serviceId ?? name,
    incarnation: '',
    features: FEATURES,
    configVersion,
    configError: null,
    enforced: { authenticationModes: true, resourceLimits: true },
    process: { kind: 'running', pid: 1, since: model.observed.at, adopted: false },
    database: resumed ? initiatedDatabase(model, name, true) : { ...UNINITIATED, binaryVersion },
    certificate: null,
    volume: null,
  });
}

/** A member of a healthy replica set whose first member is primary. */
export function initiatedDatabase(model: Model, name: string, usersExist: boolean): DatabaseFacts {
  const { replicaSet: set, deployedVersion } = memberOf(model.state, name) as MemberState;
  const members = membersOfSet(model, set);
  const [primary] = members;
  const binaryVersion = deployedVersion ?? model.desired.version;
  // A new shard gets the cluster's FCV with addShard.
  const [fcv] = model.observed.members.flatMap((m) => databaseOf(m.facts)?.featureCompatibilityVersion ?? []);
  const rows = members.map((m): ConfigMember => {
    const host = memberHost(m) ?? serviceHostname(model.desired, m.name);
    return { _id: m.index, host, priority: 1, votes: 1 };
  });
  return {
    ...UNINITIATED,
    binaryVersion,
    featureCompatibilityVersion: fcv ?? seriesOf(binaryVersion) ?? null,
    initiated: true,
    setName: set,
    replicaSetId: modelSetId(model, set),
    state: primary?.name === name ? 'PRIMARY' : 'SECONDARY',
    term: 1,
    writablePrimary: primary?.name === name,
    primary: primary ? memberHost(primary) : null,
    peers: members.map((m) => healthyPeer(m.index, memberHost(m) ?? '', m === primary)),
    config: model.configs?.[set] ?? { _id: set, version: 1, members: rows },
    authenticated: usersExist ? true : null,
    usersExist,
  };
}
