/** Migrates cluster state written by older versions. */

import type { ReplicaSetState } from './replicaSetState.ts';
import type { AssignedConfig, MemberState, State } from './types.ts';

/** The format before operations, sharded clusters and recorded certificates. */
interface OlderState {
  readonly [key: string]: unknown;
  readonly nextMemberIndex: number | State['nextMemberIndex'];
  readonly members: readonly Older<MemberState>[];
  readonly replicaSets: readonly Older<ReplicaSetState>[];
}
type Older<T> = Partial<T> & Pick<T, 'name' & keyof T>;

/**
 * Returns the same object if it is current. A migration must not restart a member, so an unrecorded certificate counts
 * as current.
 */
export function migrateState(value: unknown): State {
  const stored = value as OlderState;
  if (stored['operation'] !== undefined && typeof stored.nextMemberIndex !== 'number') return value as State;
  const { nextMemberIndex: next } = stored;
  const set = stored.replicaSets[0]?.name ?? '';
  return {
    ...stored,
    nextMemberIndex: typeof next === 'number' ? { [set]: next } : next,
    members: stored.members.map(memberOf),
    replicaSets: stored.replicaSets.map(setOf),
    balancer: stored['balancer'] ?? null,
    operation: stored['operation'] ?? null,
    ended: stored['ended'] ?? [],
  } as unknown as State;
}

const memberOf = (member: Older<MemberState>): MemberState =>
  ({
    role: 'replicaSet',
    ...member,
    activated: member.activated == null ? null : activatedOf(member.activated),
  }) as MemberState;

function activatedOf(stored: AssignedConfig & { certificateFingerprint?: unknown }): AssignedConfig {
  const { certificateFingerprint: _, ...rest } = stored;
  return {
    ...rest,
    certificate: rest.certificate ?? null,
    restartToken: rest.restartToken ?? null,
    loginToken: rest.loginToken ?? null,
  };
}

const setOf = (set: Older<ReplicaSetState>): ReplicaSetState =>
  ({ role: 'replicaSet', shardIndex: null, registered: false, ...set }) as ReplicaSetState;
