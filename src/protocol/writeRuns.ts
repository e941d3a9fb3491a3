/** Groups destructive writes into runs: similar writes to several collections, as from one script over many tenants. */
import { MINUTE, type Millis, SECOND } from '../base/units.ts';
import { collectionOf, databaseOf } from '../model/kinds/restoreNames.ts';
import { type DestructiveWrite, mostNotable } from './oplogSearch.ts';

type Write = Pick<DestructiveWrite, 'kind' | 'namespace' | 'count' | 'recurring'> & {
  readonly sweep?: string;
};

/** Writes of one kind with the same key form a run, if they follow each other within `pause` and reach enough collections. */
interface Rule {
  readonly keyOf: (write: Write) => string | undefined;
  readonly pause: Millis;
  readonly minCollections: number;
}

/** The name of a collection without its database, and without the numbers and hexadecimal ids that tell tenants apart. */
export const namePattern = (namespace: string): string =>
  collectionOf(namespace).replace(/[\da-f-]+/gi, (part) => (/\d/.test(part) ? '*' : part));

const RULES: readonly Rule[] = [
  {
    keyOf: ({ kind, namespace }) => (kind === 'dropDatabase' ? '' : namePattern(namespace)),
    pause: 5 * MINUTE,
    minCollections: 2,
  },
  // A busy application has unrelated bursts in one database, so these must be many and close together.
  {
    keyOf: ({ kind, namespace }) => (kind === 'dropDatabase' ? undefined : databaseOf(namespace)),
    pause: 10 * SECOND,
    minCollections: 5,
  },
  { keyOf: ({ sweep }) => sweep, pause: Number.POSITIVE_INFINITY, minCollections: 2 },
];

function runsByRule<T extends Write>(writes: readonly T[], timeOf: (write: T) => Millis, rule: Rule): T[][] {
  const chains: T[][] = [];
  const latestChains = new Map<string, T[]>();
  for (const write of writes) {
    const ruleKey = rule.keyOf(write);
    if (ruleKey === undefined) continue;
    const key = `${write.kind} ${write.recurring} ${ruleKey}`;
    let chain = latestChains.get(key);
    if (chain === undefined || timeOf(write) - timeOf(chain.at(-1)!) > rule.pause) {
      chain = [];
      chains.push(chain);
      latestChains.set(key, chain);
    }
    chain.push(write);
  }
  return chains.filter(
    (chain) => new Set(chain.map(({ namespace }) => namespace)).size >= rule.minCollections,
  );
}

/**
 * Takes writes in their order, and returns a group for each run and for each other write, in the order of their starts.
 * Runs that share a write are one run.
 */
export function groupRuns<T extends Write>(
  writes: readonly T[],
  timeOf: (write: T) => Millis,
): readonly (readonly [T, ...T[]])[] {
  const parents = new Map<T, T>();
  const rootOf = (write: T): T => {
    let root = write;
    while (parents.has(root)) root = parents.get(root)!;
    if (root !== write) parents.set(write, root);
    return root;
  };
  for (const run of RULES.flatMap((rule) => runsByRule(writes, timeOf, rule))) {
    const root = rootOf(run[0]!);
    for (const other of run.map(rootOf)) if (other !== root) parents.set(other, root);
  }
  return [...Map.groupBy(writes, rootOf).values()] as [T, ...T[]][];
}

/** Like `mostNotable`, but first takes the start of each run, without which a restore would be too late. */
export function withRunStarts<T extends Write>(
  writes: readonly T[],
  timeOf: (write: T) => Millis,
  limit: number,
): T[] {
  const runs = groupRuns(writes, timeOf).filter((group) => group.length > 1 && !group[0].recurring);
  const starts = runs.map(([first]) => first);
  return [...new Set([...starts, ...mostNotable(writes, limit)])].slice(0, limit);
}
