/** Finds the reads that depend on an index and were not sampled, because they went to a secondary. */
import { formatCount, type Millis, SECOND } from '../../../../base/units.ts';
import type { IndexChange } from '../../../../model/kinds/rehearsal.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { readIndexes } from '../../monitor/indexUsage.ts';
import { askOf, serverState } from '../../profiler/profiler.ts';
import type { SampledMember } from './sample.ts';

const READ_LIMIT: Millis = 5 * SECOND;

interface Use {
  readonly member: string;
  readonly index: string;
  readonly accesses: number;
}

/** The counters of the indexes that are to be hidden or dropped, on the secondaries that answer. */
export async function useOnSecondaries(
  members: readonly SampledMember[],
  changes: readonly IndexChange[],
): Promise<readonly Use[]> {
  const removed = changes.filter(({ action }) => action === 'Hide' || action === 'Drop');
  const [first] = removed;
  if (first === undefined) return [];
  const read = async ({ name: member, client }: SampledMember): Promise<readonly Use[]> => {
    if ((await serverState(askOf(client))).isPrimary) return [];
    const { indexes } = await readIndexes(client, systemClock, [first.collection], null);
    return indexes
      .filter((index) => removed.some(({ name }) => name === index.name))
      .map(({ name, accesses }) => ({ member, index: name, accesses }));
  };
  const answers = members.map((member) => bounded(systemClock, read(member), READ_LIMIT).catch(() => []));
  return (await Promise.all(answers)).flat();
}

/** A warning for each counter that has risen. */
export const unsampledUse = (before: readonly Use[], after: readonly Use[]): readonly string[] =>
  after.flatMap(({ member, index, accesses }) => {
    const earlier = before.find((use) => use.member === member && use.index === index);
    const uses = accesses - (earlier?.accesses ?? accesses);
    return uses > 0
      ? `${member}: index ${index} was used ${formatCount(uses, 'time')} by reads that were not sampled; add --secondaries to test them`
      : [];
  });
