/** What the features must know of forced reconfigurations. Decision 61 has the design. */

import type { DataFork } from '../../../../protocol/fork.ts';
import { hasAbandonedData } from '../damage.ts';
import type { Fork, ForkedSet } from '../forkState.ts';
import { runningWork } from '../operations/running.ts';
import { withMember } from '../state.ts';
import type { MemberState, State } from '../types.ts';

export const forksOf = (state: Pick<State, 'forks'>): readonly Fork[] => state.forks ?? [];

export const withForks = (state: State, forks: readonly Fork[]): State => ({ ...state, forks });

export const withFork = (state: State, fork: Fork): State =>
  withForks(
    state,
    forksOf(state).map((each) => (each.uid === fork.uid ? fork : each)),
  );

/** The survivors still use the directory that the lost members may write to. */
export const isLeavingDirectory = (state: State): boolean =>
  forksOf(state).some(({ left }) => left === undefined);

export const isForking = (state: State): boolean =>
  runningWork(state, 'ForceReconfig') !== undefined || isLeavingDirectory(state);

export const forkOfDirectory = (
  state: Pick<State, 'forks'>,
  directory: string | undefined,
): Fork | undefined => forksOf(state).find(({ left }) => left !== undefined && left.directory === directory);

/** The replica sets that had forked when the database left this directory, each as of its first fork there. */
export const setsForkedIn = (
  state: Pick<State, 'forks'>,
  directory: string | undefined,
): Readonly<Record<string, ForkedSet>> =>
  Object.assign(
    {},
    ...forksOf(state)
      .filter(({ left }) => left !== undefined && left.directory === directory)
      .map(({ sets }) => sets)
      .toReversed(),
  );

/** Null unless a fork has left out the member with this volume. Its `ends` are empty while they are unknown. */
export function forkOfVolume(state: Pick<State, 'forks'>, volumeId: string | null): DataFork | null {
  const sets = forksOf(state).flatMap((fork) => Object.values(fork.sets));
  const { ends = [], leftOut } = sets.findLast((set) => Object.hasOwn(set.leftOut, volumeId ?? '')) ?? {};
  const version = leftOut?.[volumeId ?? ''];
  return version === undefined ? null : { ends, version };
}

/** For the agent that preserves a member's data. Undefined if the agent must keep all of it. */
export function dataForkOf(state: State, member: MemberState): DataFork | undefined {
  const fork = hasAbandonedData(member) ? forkOfVolume(state, member.volumeId) : null;
  return fork?.ends.length ? fork : undefined;
}

/** Marks the member's current data as abandoned. A resync that was copying that history begins again. */
export function withSuperseded(state: State, { name, data, resync }: MemberState): State {
  const again =
    resync?.phase === 'syncing' && ({ id: resync.id, phase: 'leaving', discardData: false } as const);
  return withMember(state, name, {
    superseded: true,
    abandonedEpoch: data?.epoch ?? 0,
    ...(again && { resync: again }),
  });
}
