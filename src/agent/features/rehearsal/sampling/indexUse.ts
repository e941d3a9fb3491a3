/** Finds the reads that depend on an index and were not replayed. */
import { formatCount, type Millis, SECOND } from '../../../../base/units.ts';
import type { IndexChange } from '../../../../model/kinds/rehearsal.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { readIndexes } from '../../monitor/indexUsage.ts';
import type { LiveMember } from '../../profiler/members.ts';
import { askOf, serverState } from '../../profiler/profiler.ts';

const READ_LIMIT: Millis = 5 * SECOND;

export interface Use {
  readonly member: string;
  readonly isPrimary: boolean;
  readonly index: string;
  readonly accesses: number;
}

/** The counters of the indexes that are to be hidden or dropped, on the members that answer. */
export async function readUse(
  members: readonly LiveMember[],
  changes: readonly IndexChange[],
): Promise<readonly Use[]> {
  const removed = changes.filter(({ action }) => action === 'Hide' || action === 'Drop');
  const [first] = removed;
  if (first === undefined) return [];
  const read = async ({ name: member, client }: LiveMember): Promise<readonly Use[]> => {
    const { isPrimary } = await serverState(askOf(client));
    const { indexes } = await readIndexes(client, systemClock, [first.collection], null);
    return indexes
      .filter((index) => removed.some(({ name }) => name === index.name))
      .map(({ name, accesses }) => ({ member, isPrimary, index: name, accesses }));
  };
  const answers = members.map((member) => bounded(systemClock, read(member), READ_LIMIT).catch(() => []));
  return (await Promise.all(answers)).flat();
}

/** The counters that have risen, with their increase. */
export const useBetween = (before: readonly Use[], after: readonly Use[]): readonly Use[] =>
  after.flatMap((use) => {
    const earlier = before.find(({ member, index }) => use.member === member && use.index === index);
    const accesses = use.accesses - (earlier ?? use).accesses;
    return accesses > 0 ? { ...use, accesses } : [];
  });

/** A warning for each live use on a member that was not sampled, or of an index that no sample used on the copy. */
export const untestedUse = (
  live: readonly Use[],
  copy: readonly Use[],
  primaryOnly: boolean,
): readonly string[] =>
  live.flatMap(({ member, isPrimary, index, accesses }) => {
    const used = `${member}: index ${index} was used ${formatCount(accesses, 'time')}`;
    if (primaryOnly && !isPrimary)
      return `${used} by reads that were not sampled; add --secondaries to test them`;
    return copy.some((use) => use.index === index && use.accesses > 0)
      ? []
      : `${used}, but by no sample on the copy, so those queries may be untested`;
  });
