import { type MemberView, views } from './interpret.ts';
import type { Desired, Observed, State } from './types.ts';

/** A cluster's spec, persisted state and observation at one moment. */
export interface Cluster {
  readonly desired: Desired;
  readonly state: State;
  readonly observed: Observed;
}

/** `views` is memoized, so the result is the same object as in `viewsOfSet`. */
export const findView = ({ state, observed }: Cluster, member: string): MemberView | undefined =>
  views(state, observed).find((v) => v.member.name === member);

export const viewsOfSet = ({ state, observed }: Cluster, set: string | undefined): readonly MemberView[] =>
  views(state, observed).filter((v) => v.member.replicaSet === set);
