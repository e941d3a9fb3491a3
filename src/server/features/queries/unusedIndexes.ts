/** Decides which indexes are unused. */

import { formatMoment, type Millis } from '../../../base/units.ts';
import { publicNamespace } from '../../../collections/collectionKind.ts';
import type { UnusedIndex } from '../../../protocol/queries.ts';
import type { IndexUsage, ShardKeys } from '../../../protocol/queryStatistics.ts';
import { collectionText, keyText } from './indexAdvice.ts';

interface Evidence {
  readonly shardKeys: ShardKeys;
  /** All members answered. */
  readonly complete: boolean;
  /** The start of the period, which ends now. */
  readonly start: Millis;
  /** When a use was last noticed on any member, present or past. */
  readonly lastUse: (index: IndexUsage) => Millis | undefined;
}

/** `indexes` are those of all members that answered. */
export function unusedIndexes(
  indexes: readonly IndexUsage[],
  { shardKeys, complete, start, lastUse }: Evidence,
): UnusedIndex[] {
  const keys = new Map(shardKeys.map(({ namespace, fields }) => [publicNamespace(namespace), fields]));
  const isNeeded = ({ unique, expires, building, namespace, key, timeSeries }: IndexUsage): boolean =>
    unique ||
    expires ||
    building ||
    timeSeries?.findsBuckets ||
    keys.get(namespace)?.every((field, at) => (timeSeries?.key ?? key)[at]?.[0] === field) === true;
  return [...Map.groupBy(indexes, ({ namespace, name }) => `${namespace}\0${name}`)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([, copies]): UnusedIndex[] => {
      const [first] = copies;
      if (first === undefined || copies.some(isNeeded)) return [];
      const usedAt = lastUse(first);
      if (usedAt !== undefined && usedAt >= start) return [];
      const { namespace, name, key, hidden } = first;
      const since = Math.max(...copies.map((copy) => copy.history?.observedSince ?? copy.since));
      const isUnused = complete && since <= start;
      const warning = warningOf(copies);
      return [
        {
          namespace,
          name,
          key: keyText(key),
          usage: isUnused ? 'unused' : 'unknown',
          since: formatMoment(since),
          ...(usedAt !== undefined && { lastUsed: formatMoment(usedAt) }),
          ...(warning !== undefined && { warning }),
          hidden,
          ...(isUnused &&
            !hidden && { command: `${collectionText(namespace)}.hideIndex(${JSON.stringify(name)})` }),
        },
      ];
    });
}

/** Other queries only become slower without their index. */
function warningOf(copies: readonly IndexUsage[]): string | undefined {
  const kinds = copies.flatMap(({ key }) => key.map(([, kind]) => kind));
  if (kinds.includes('text')) return '$text queries fail without it';
  if (kinds.includes('2d') || kinds.includes('2dsphere')) return '$near and $geoNear queries fail without it';
  return copies.some(({ history }) => history?.hinted)
    ? 'queries that name it in a hint fail without it'
    : undefined;
}
