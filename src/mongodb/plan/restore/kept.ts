/** The data from before each restore, and when it is deleted. A later restore never deletes it. */
import { backupsOf } from '../backup/catalog.ts';
import { isHealthy, type MemberView } from '../interpret.ts';
import type { PlannerInput } from '../planner.ts';
import type { State } from '../types.ts';
import { hasPrimaries, keptMember } from './members.ts';
import { preparedDirectory } from './preparation.ts';
import { sourceOf } from './source.ts';
import { damageOf, withRestore } from './state.ts';
import type { ActiveRestore, KeptData } from './types.ts';

export const safetySource = (input: PlannerInput, name: string): ReturnType<typeof sourceOf> =>
  sourceOf(
    { namespace: input.desired.namespace, name },
    backupsOf(input).find((backup) => backup.name === name) ?? null,
  );

/** `finish` sets the expiry. */
export function withKeptData(
  { state, now }: PlannerInput,
  { uid, name, namespaces }: ActiveRestore,
  copy: Pick<KeptData, 'backup' | 'directories'>,
): State {
  const { hold, kept = [] } = state.restore ?? {};
  const entry = {
    uid,
    name,
    namespaces,
    at: now,
    until: now,
    ...copy,
    ...(hold && { hold: { ...hold, physical: false } }),
  };
  return withRestore(state, { kept: [...kept, entry] });
}

/**
 * Kept data expires at its time or with its Restore. It may be the only good copy, so it does not expire while the
 * current data is incomplete, and not by time while that is unavailable.
 */
export function expireKeptData(input: PlannerInput): State {
  const { state, observed, now } = input;
  const { kept: before = [], active, keepAllUntil = 0 } = state.restore ?? {};
  if (active !== undefined || damageOf(state) !== undefined || now < keepAllUntil) return state;
  const isDue = ({ uid, name, until }: KeptData): boolean =>
    !observed.restores?.some(({ undo }) => undo === name) &&
    (!observed.restoreUids?.includes(uid) || (until <= now && hasPrimaries(input)));
  const kept = before
    .map((each): KeptData => (!each.expired && isDue(each) ? { ...each, expired: true } : each))
    .filter((each) => !each.expired || remains(input, each));
  return kept.length === before.length && kept.every((each, i) => each === before[i])
    ? state
    : withRestore(state, { kept });
}

const remains = (input: PlannerInput, { backup, directories }: KeptData): boolean =>
  backupsOf(input).some(({ name, deleting }) => name === backup && !deleting) ||
  input.all.some(({ member, facts }) =>
    facts?.data?.setAside.includes(keptMember(directories, member)?.directory ?? -1),
  );

/** The member's expired directories and, once it is healthy without them, those that no restore keeps. */
export function unwantedDirectories(input: PlannerInput, view: MemberView): readonly number[] {
  const { member, facts } = view;
  const { kept = [], active, preparation, keepAllUntil = 0 } = input.state.restore ?? {};
  if (facts?.data === undefined || facts.data.epoch !== member.data?.epoch || active !== undefined) return [];
  return facts.data.setAside.filter((directory) => {
    if (preparation !== undefined && directory === preparedDirectory(preparation)) return false;
    const keepers = kept.filter(
      ({ directories }) => keptMember(directories, member)?.directory === directory,
    );
    if (keepers.length > 0) return keepers.every(({ expired }) => expired);
    return (
      member.stage === 'active' &&
      isHealthy(view, input.all) &&
      damageOf(input.state) === undefined &&
      keepAllUntil <= input.now
    );
  });
}
