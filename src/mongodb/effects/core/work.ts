/** Types and helpers shared by all effects. */

import type { Clock } from '../../../base/clock.ts';
import { BelayError, permanent } from '../../../base/error.ts';
import type { Agents, MemberRef, Precondition } from '../../../channel/agents.ts';
import type { Informer } from '../../../engine/informer.ts';
import type { Fence, Store, StoredObject } from '../../../engine/store.ts';
import type { DataSource } from '../../../model/index.ts';
import type { Platforms } from '../../../platforms/platform.ts';
import type { MemberFacts } from '../../../protocol/facts.ts';
import { servingProcessOf } from '../../../protocol/precondition.ts';
import { isAdopting } from '../../plan/core/activity/adoption.ts';
import type { Step, StepOf, StepResult } from '../../plan/core/decisions.ts';
import { stateOf, views } from '../../plan/core/interpret.ts';
import { memberOf } from '../../plan/core/state.ts';
import type { Desired, MemberState, State } from '../../plan/core/types.ts';
import type { SuppliedCertificates } from '../changes/tls/supplied.ts';
import type { UserSecrets } from '../changes/users/userObjects.ts';
import type { Observation } from '../observe.ts';
import type { BackupIndex } from '../protection/backup/catalog/objects.ts';
import type { Storages } from '../protection/backup/storage/storages.ts';
import type { Credentials } from './credentials.ts';
import type { Effect } from './effect.ts';
import type { ResolveHost } from './externalPorts.ts';
import type { PlatformDeps } from './observePlatform.ts';

/** Imports the backup that leads to a database's last saved write. Null if the storage has none; throws if that is not certain. */
export type FindOwnData = (work: Work, storage: string, chosen?: string) => Promise<DataSource | null>;

export interface EffectDeps {
  readonly findOwnData?: FindOwnData;
  readonly agents: Agents;
  readonly platforms: Platforms;
  readonly portsKept?: PlatformDeps['portsKept'];
  readonly resolveHost?: ResolveHost;
  readonly store: Store;
  readonly informer: Informer;
  readonly clock: Clock;
  readonly credentials: Credentials;
  readonly certificates: SuppliedCertificates;
  readonly userSecrets: UserSecrets;
  readonly backupIndex: BackupIndex;
  readonly storages: Storages;
  /** Identity of this installation: part of every owner marker. */
  readonly installation: string;
}

/** The context of one effect. */
export interface Work extends EffectDeps {
  readonly desired: Desired;
  readonly state: State;
  readonly object: StoredObject<'MongoDB'>;
  readonly reading: Observation;
  readonly stepId: string;
  readonly fence: Fence;
}

export type StepEffect<S> = (work: Work, step: S) => Effect | Promise<Effect>;

/** An effect for every kind in the union `S`. */
export type EffectTable<S extends Step> = { readonly [K in S['kind']]: StepEffect<StepOf<K>> };

export const done = (result: StepResult = {}): Effect => ({ outcome: { kind: 'done', result } });

export const failed = (code: string, message: string, retry: 'later' | 'never' = 'later'): Effect => ({
  outcome: { kind: 'failed', code, message, retry },
});

/** The agent's last report on a member. */
export const factsOf = ({ reading }: Work, name: string): MemberFacts | null | undefined =>
  reading.members.find((each) => each.name === name)?.facts;

export function member(work: Pick<Work, 'state'>, name: string): MemberState {
  const found = memberOf(work.state, name);
  if (found === null) throw permanent('NotPlaced', `member ${name} does not exist`);
  return found;
}

/**
 * A member observed as a non-primary may have been elected since, so the agent checks before stopping it. The only member
 * of a replica set is elected at every start, and has no peer to step down for.
 */
function primaryPrecondition(
  { state, reading: observation }: Work,
  { name, replicaSet }: MemberState,
): Precondition {
  const hasPeers = state.members.some((other) => other.replicaSet === replicaSet && other.name !== name);
  if (!hasPeers && !isAdopting(state)) return {};
  const view = views(state, observation).find((v) => v.member.name === name);
  return view !== undefined && stateOf(view) === 'PRIMARY' ? {} : { unlessPrimary: true };
}

/** The process that the step's guard has seen serving. */
export function seenProcess(work: Work, name: string): Pick<Precondition, 'serving'> {
  const facts = factsOf(work, name);
  return facts ? { serving: servingProcessOf(facts) } : {};
}

export const restartPrecondition = (work: Work, target: MemberState): Precondition => ({
  ...primaryPrecondition(work, target),
  ...seenProcess(work, target.name),
});

export const notPlaced = (name: string): BelayError =>
  new BelayError('NotPlaced', `${name} has not been scheduled yet`);

export function ref({ name, host, serviceId }: MemberState): MemberRef {
  if (host === null || serviceId === null) throw notPlaced(name);
  return { host, serviceId };
}
