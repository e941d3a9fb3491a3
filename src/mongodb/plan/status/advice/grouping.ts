/** Reports a cause that several members share once. */
import { formatList } from '../../../../base/units.ts';
import type { Remedy } from '../../../../model/remedies/remedy.ts';
import type { BlockReason, Subject } from '../../core/decisions.ts';

/** A block with its remedies. */
export interface Blockage extends Subject {
  readonly by: BlockReason;
  readonly detail: string;
  readonly remedies: readonly Remedy[];
}

/** Each group takes the place of its first problem. */
export function grouped<T extends Blockage>(problems: readonly T[]): readonly T[] {
  const groups = new Map<string, [T, ...T[]]>();
  for (const problem of problems) {
    const key = JSON.stringify([problem.by, problem.replicaSet, problem.cause ?? problem.detail]);
    groups.set(key, [...(groups.get(key) ?? []), problem] as [T, ...T[]]);
  }
  return [...groups.values()].map(merged);
}

function merged<T extends Blockage>(group: readonly [T, ...T[]]): T {
  const [first] = group;
  if (group.length === 1) return first;
  const members = [...new Set(group.flatMap(({ members = [] }) => members))].sort(byIndex);
  const isShared = first.cause !== undefined && members.length > 1;
  return {
    ...first,
    members,
    detail: isShared ? `on ${formatList(members)}, ${first.cause}` : first.detail,
    remedies: group
      .flatMap(({ remedies }) => remedies)
      .filter((remedy, i, all) => all.findIndex((other) => serves(other, remedy)) === i),
  };
}

/** orders-2 comes before orders-10. */
const byIndex = (a: string, b: string): number => a.length - b.length || (a < b ? -1 : 1);

/** One member's log shows a shared cause. */
const serves = (one: Remedy, other: Remedy): boolean =>
  one.action === other.action && (one.action === 'ReadLogs' || one.description === other.description);
