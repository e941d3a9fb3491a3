/** Has agents search each restorable range of a database within a period. */

import type { DestructiveWrites } from '../../../api/oplogSearch.ts';
import { belay } from '../../../base/commandLine.ts';
import { asBelayError, malformed, notFound, refused } from '../../../base/error.ts';
import type { Period as UncertainPeriod } from '../../../base/uncertainTimes.ts';
import { formatMoment, HOUR, type Millis, SECOND } from '../../../base/units.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { ObjectKey, StoredObject } from '../../../engine/store.ts';
import { readProblemOf } from '../../../model/kinds/storageTypes.ts';
import { storageKeyOf, storageNamesOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { storageHosts } from '../../../mongodb/effects/protection/backup/storage/storageHosts.ts';
import { succeeded } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import {
  gapWarnings,
  type SearchRange,
  searchRanges,
  snapshotToExtend,
  uncertainPeriodsIn,
  uncertainPeriodWarning,
  uncoveredParts,
} from '../../../mongodb/plan/protection/backup/catalog/searchRanges.ts';
import { type Candidate, reachOf } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import type { SearchQuery, SearchResult } from '../../../protocol/oplogSearch.ts';
import type { ApiDeps } from '../../deps.ts';
import { awaitUpload } from '../../objects/uploadRequest.ts';

const DEFAULT_PERIOD: Millis = HOUR;
/** A request begins no further range after this time. */
const REQUEST_TIME: Millis = 20 * SECOND;

export type Range = SearchRange<Candidate & { readonly object: StoredObject<'Backup'> }>;
export type Filter = Pick<SearchQuery, 'collection' | 'all' | 'limit' | 'tally'>;
type Period = Pick<SearchQuery, 'since' | 'until'>;
export type Wanted = { readonly [Key in keyof Period]: Millis | undefined };

async function searchRange(
  { storages }: ApiDeps,
  database: StoredObject<'MongoDB'> | null,
  { from, snapshots }: Range,
  query: Filter & Period,
): Promise<SearchResult> {
  const [{ object, status }] = snapshots;
  const { storage: name = '', prefix = '', source, continuous = false } = status;
  const { storage, password } = await storages.resolveRepository(object.metadata.namespace, name, prefix);
  const replicaSets = source?.replicaSets.map((set) => set.name) ?? [];
  const command = {
    kind: 'searchOplog',
    storage,
    snapshots: { password },
    replicaSets,
    continuous,
    rangeStart: from,
    ...query,
  } as const;
  const current = database !== null && storageNamesOf(database).includes(name) ? [database] : [];
  const preferred = storageHosts({ users: [...current, ...snapshots.map((each) => each.object)] });
  return succeeded(await storages.run(command, preferred)).search!;
}

interface RangeResult {
  readonly range: Range;
  readonly period: Period;
  readonly result: SearchResult;
}

interface Progress {
  /** Oldest first. */
  readonly results: readonly RangeResult[];
  /** The length of the oplog that is still to be read. */
  readonly unread: Millis;
  /** The ranges whose storage does not work, with the reason. */
  readonly skipped: ReadonlyMap<Range, string>;
}

const storageOf = ({ snapshots }: Range): ObjectKey<'BackupStorage'> => storageKeyOf(snapshots[0].object);

/** Stops at the first range that is not finished. Skips a failing storage if another has a copy of the oplog. */
async function searchNewestFirst(
  deps: ApiDeps,
  database: StoredObject<'MongoDB'> | null,
  ranges: readonly Range[],
  query: Filter & Period,
  deadline: Millis,
): Promise<Progress> {
  const results: RangeResult[] = [];
  const skipped = new Map<Range, string>();
  let unread = 0;
  for (const range of ranges.toReversed()) {
    const [since, until] = [Math.max(query.since, range.from), Math.min(query.until, range.to)];
    if (since > until) continue;
    if (unread > 0 || deps.clock.now() > deadline) {
      unread += until + SECOND - since;
      continue;
    }
    const others = ranges.filter(
      (other) => storageOf(other).name !== storageOf(range).name && !skipped.has(other),
    );
    // The ranges of a database's copies begin and end at different times.
    const hasCopy = database?.spec.backup?.copies?.length
      ? others.some(({ from, to }) => from <= query.until && query.since <= to)
      : others.some(({ from, to }) => from <= since && until <= to);
    try {
      // A storage that hangs would use up the request's time.
      const problem = hasCopy && readProblemOf(await deps.store.get(storageOf(range)));
      if (problem) throw refused(problem);
      // Counts add up, so a tally leaves out the seconds that another copy has given.
      const counted = query.tally ? results.map(({ period }) => period) : [];
      for (const period of uncoveredParts({ since, until }, counted)) {
        const result = await searchRange(deps, database, range, { ...query, ...period });
        results.unshift({ range, period, result });
        if (!result.done) unread += Math.max(SECOND, period.until + SECOND - result.reached);
      }
    } catch (failure) {
      if (!hasCopy) throw failure;
      skipped.set(
        range,
        `BackupStorage ${storageOf(range).name} is not searched: ${asBelayError(failure).message}`,
      );
    }
  }
  return { results, unread, skipped };
}

function savedPeriod(ranges: readonly Range[]): Period {
  const snapshots = ranges.flatMap((range) => range.snapshots);
  return {
    since: Math.min(...snapshots.map(({ status }) => Date.parse(status.restoreTo ?? ''))),
    until: Math.max(...snapshots.map(reachOf)),
  };
}

function periodIn(ranges: readonly Range[], wanted: Wanted): Period {
  if ((wanted.until ?? Number.POSITIVE_INFINITY) < (wanted.since ?? 0))
    throw malformed('until must not be before since');
  const { since: start, until: end } = savedPeriod(ranges);
  const second = (time: Millis): Millis => time - (time % SECOND);
  const until = second(Math.min(wanted.until ?? end, end));
  const since = second(Math.max(wanted.since ?? until - DEFAULT_PERIOD, start));
  if (since <= until) return { since, until };
  throw refused(
    'no oplog is saved for that period',
    `search between ${formatMoment(start)} and ${formatMoment(end)}`,
  );
}

interface Searched {
  readonly database: StoredObject<'MongoDB'> | null;
  readonly backups: readonly Candidate[];
  readonly results: readonly RangeResult[];
  readonly uncertain: readonly UncertainPeriod[];
  /** The wanted period, widened to whole uncertain periods. */
  readonly read: Period;
  readonly hasEarlierOplog: boolean;
  readonly progress: Pick<DestructiveWrites, 'since' | 'until' | 'done' | 'percent'>;
  readonly warnings: readonly string[];
}

/** Lists the backups. If the period reaches past the saved oplog, the members first upload their newest writes. */
async function withLatestWrites(
  deps: ApiDeps,
  { namespace, name }: ObjectKey<'MongoDB'>,
  database: StoredObject<'MongoDB'> | null,
  { until = Number.POSITIVE_INFINITY }: Wanted,
): Promise<readonly Range['snapshots'][number][]> {
  const list = async (): ReturnType<typeof withLatestWrites> =>
    (await listAll(deps.store, 'Backup', { namespace }))
      .map(deps.archiveEnds.current)
      .map((object) => ({ name: object.metadata.name, status: object.status ?? {}, object }));
  const backups = await list();
  const newest = snapshotToExtend(backups, name, database?.metadata.uid);
  if (newest === undefined || until <= reachOf(newest)) return backups;
  await awaitUpload(deps, newest.object);
  return list();
}

export async function searchPeriod(
  deps: ApiDeps,
  key: ObjectKey<'MongoDB'>,
  wanted: Wanted,
  filter: Filter,
): Promise<Searched> {
  const { namespace, name } = key;
  const deadline = deps.clock.now() + REQUEST_TIME;
  const database = await deps.store.get(key);
  const backups = await withLatestWrites(deps, key, database, wanted);
  const ranges = searchRanges(backups, name, database?.metadata.uid);
  if (ranges.length === 0) {
    const { enabled, recoveryWindow } = database?.spec.backup ?? {};
    const wait = belay(namespace, 'wait', 'mongodb', name, '--for', 'condition=BackupReady');
    throw (database === null ? notFound : refused)(
      `${name} has no snapshot with a saved oplog`,
      enabled && recoveryWindow !== undefined
        ? `wait for its first snapshot with ${wait}, and search again when more oplog has been saved, within a minute`
        : `set spec.backup.recoveryWindow, which saves both. List the backups with: ${belay(namespace, 'backup', 'list', '-o', 'wide')}`,
    );
  }
  const period = periodIn(ranges, wanted);
  const uncertain = uncertainPeriodsIn(ranges, period.since, period.until);
  // The timestamps of an uncertain period can be anywhere in it.
  const since = Math.min(period.since, uncertain[0]?.from ?? period.since);
  const until = Math.max(period.until, (uncertain.at(-1)?.to ?? 0) - SECOND);
  const { results, unread, skipped } = await searchNewestFirst(
    deps,
    database,
    ranges,
    { ...filter, since, until },
    deadline,
  );
  const searched = ranges.filter((range) => !skipped.has(range));
  const warnings = [
    ...new Set(skipped.values()),
    ...gapWarnings(searched, since, until),
    ...uncertain.map(uncertainPeriodWarning),
    ...results.flatMap(({ result }) => result.warnings),
  ];
  const progress = {
    since: formatMoment(period.since),
    until: formatMoment(period.until),
    done: unread === 0,
    percent: Math.max(0, Math.floor(100 - (100 * unread) / (until + SECOND - since))),
  };
  const hasEarlierOplog = since > savedPeriod(ranges).since;
  return {
    database,
    backups,
    results,
    uncertain,
    read: { since, until },
    hasEarlierOplog,
    progress,
    warnings,
  };
}
