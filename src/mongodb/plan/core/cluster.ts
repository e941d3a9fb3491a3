import { type MemberView, views } from './interpret.ts';
import { membersIn, viewNamed } from './memberIndex.ts';
import type { Desired, Observed, State } from './types.ts';

/** A cluster's spec, persisted state and observation at one moment. */
export interface Cluster {
  readonly desired: Desired;
  readonly state: State;
  readonly observed: Observed;
}

/** `views` is memoized, so the result is the same object as in `viewsOfSet`. */
export const findView = ({ state, observed }: Cluster, member: string): MemberView | undefined =>
  viewNamed(views(state, observed), member);

export const viewsOfSet = ({ state, observed }: Cluster, set: string | undefined): readonly MemberView[] =>
  set === undefined ? [] : membersIn(views(state, observed), set);

/** What is known about a database without an observation. */
export type Configured = Pick<Cluster, 'desired' | 'state'>;
