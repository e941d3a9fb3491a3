/**
 * The jobs that take back selected writes while the application runs, and that undo such a revert. The undo is the same work on
 * the changes that the revert has recorded, so later writes win there too.
 */
import { BSON, type MongoClient, MongoServerError } from 'mongodb';
import { parsePosition, timestampOf } from '../../../../base/oplogPosition.ts';
import { fieldNames } from '../../../../base/records.ts';
import { formatList } from '../../../../base/units.ts';
import { liveIndexes } from '../../../../collections/liveCatalog.ts';
import { TTL } from '../../../../collections/options.ts';
import { describeRevert } from '../../../../model/display/revert.ts';
import { databaseOf } from '../../../../model/kinds/restoreNames.ts';
import type { RevertResult, RevertTotals } from '../../../../model/kinds/revert.ts';
import type { RevertedJob, RevertJob } from '../../../../protocol/recovery.ts';
import type { RevertExample } from '../../../../protocol/revert.ts';
import type { RecoveryContext } from '../../../jobs/context.ts';
import { recoveryKey } from '../../../jobs/store.ts';
import { CopyGuard } from '../collections/guard.ts';
import { drop, find, type Live, mayPass, permanentFailure, retried } from '../collections/live.ts';
import { expand, isSelected } from '../collections/selection.ts';
import type { ResolvedSource } from '../continuation.ts';
import { type RecoveredNamespaces, withNamespaces } from '../namespaces.ts';
import { saved } from '../savedOplog.ts';
import { conflictsName, journalName, NO_TOTALS, takeBack, UNDO_ROWS } from './apply.ts';
import { Capture } from './capture.ts';
import { type Change, readChanges } from './changeLog.ts';
import { requireRevertible } from './collections.ts';
import { deletedDocuments, droppedCollections, recreate } from './dropped.ts';
import { Tally } from './tally.ts';
import { WriteReader } from './writes.ts';

export interface RevertRun {
  readonly context: RecoveryContext;
  /** Names the job's journal and its conflicts. */
  readonly key: string;
  readonly live: Live;
  /** Gets the examples of a preview, which must not reach a report. */
  readonly keepExamples: (examples: readonly RevertExample[]) => void;
}

/** How a revert gets its data and its oplog. */
export interface RevertSources {
  readonly recover: typeof withNamespaces;
  readonly entries: typeof saved;
}

interface Outcome {
  readonly message: string;
  readonly revert: RevertResult;
}

/** The changes of a job, which each attempt finds in the same order. */
interface Found {
  /** The names or patterns of the collections that have changes. */
  readonly namespaces: readonly string[];
  readonly changesIn: (database: string, live: MongoClient) => AsyncIterable<Change>;
  /** Checks the running database before the first write. */
  readonly prepare: (live: MongoClient) => Promise<void>;
}

async function applyAll(
  { context, key, live }: RevertRun,
  { namespaces, changesIn, prepare }: Found,
  skipChecks: boolean,
): Promise<RevertResult> {
  const { members, signal } = context;
  const guard = members && new CopyGuard({ context, members, skipChecks });
  const inDatabase = <T>(work: (client: MongoClient) => Promise<T>): Promise<T> =>
    retried(live, signal, work);
  await inDatabase(async (client) => {
    await prepare(client);
    await guard?.watchAll(client);
  });
  const documents: RevertTotals = { ...NO_TOTALS };
  const conflictsIn: string[] = [];
  for (const database of new Set(namespaces.map(databaseOf))) {
    const show = (message: string): void => context.progress('swap', 0, 0, message);
    let done = 0;
    context.measures.add(() => done);
    const committed = async (count: number, bytes: number): Promise<void> => {
      done = count;
      show(`taking back the writes in ${database} (${count} done)`);
      await guard?.pace(bytes, show);
    };
    show(`taking back the writes in ${database}`);
    const totals = await inDatabase((client) =>
      takeBack({ client, database, job: key, signal, committed }, changesIn(database, client)),
    );
    for (const name of fieldNames(totals)) documents[name] += totals[name];
    if (totals.conflicts > 0) conflictsIn.push(`${database}.${conflictsName(key)}`);
  }
  return { documents, ...(conflictsIn.length > 0 && { conflictsIn }) };
}

const filterOf = ({ revert }: RevertJob): BSON.Document | undefined =>
  revert.filter === undefined ? undefined : BSON.EJSON.parse(revert.filter, { relaxed: false });

async function warnOfTtls(context: RecoveryContext, live: MongoClient, namespace: string): Promise<void> {
  const { stored, options } = await requireRevertible(live, namespace);
  const indexes = await liveIndexes(live.db(databaseOf(namespace)), stored);
  if ([options, ...indexes.values()].some((fields) => fields.has(TTL)))
    context.warn(`the TTL of ${namespace} deletes each returned document that has expired`);
}

interface Search {
  readonly context: RecoveryContext;
  readonly job: RevertJob;
  readonly recovered: RecoveredNamespaces;
  readonly tally: Tally;
  readonly entries: typeof saved;
}

/** Replays the selected period, if the job has one. */
async function replayPeriod({ context, job, recovered, tally, entries }: Search): Promise<Capture> {
  const { namespaces, revert } = job;
  const capture = new Capture({
    scratch: recovered.client,
    fields: revert.fields,
    filter: filterOf(job),
    found: (change) => tally.add(change),
    keepsChanges: !revert.preview,
  });
  const reader = new WriteReader(namespaces, revert);
  const until = parsePosition(revert.until ?? '');
  if (until === undefined) return capture;
  const source: ResolvedSource = job.source;
  const range = { ...until, last: { ...recovered.last }, needsMore: () => reader.isInTransaction };
  context.measures.add(() => Number(range.last.ts % 2n ** 48n));
  const limit = timestampOf(until);
  for await (const entry of entries(context, source.continued?.source ?? source, range))
    for (const event of reader.eventsOf(entry, entry.uint64('ts') < limit)) await capture.add(event);
  if (reader.isInTransaction)
    throw permanentFailure('the saved oplog ends inside a selected transaction; try again in a minute');
  await capture.flush();
  return capture;
}

async function findWrites(search: Search): Promise<Found> {
  const { context, job, recovered, tally } = search;
  const capture = await replayPeriod(search);
  // A mistyped name must not look like a collection without such writes.
  if (tally.selected.collections.length === 0) await expand(recovered, job.namespaces);
  return {
    namespaces: capture.namespaces,
    changesIn: (database) => capture.changesIn(database),
    prepare: async (live) => {
      for (const namespace of capture.namespaces) await warnOfTtls(context, live, namespace);
    },
  };
}

/** The replay stops for each collection at its own drop, so each returns with its last writes. */
async function findDropped(search: Search): Promise<Found> {
  const { context, job, recovered, tally } = search;
  const capture = await replayPeriod(search);
  const scratch = recovered.client;
  const namespaces = await droppedCollections(recovered, job.namespaces, context.warn);
  let counted = 0;
  context.measures.add(() => counted);
  for await (const change of deletedDocuments(scratch, namespaces, filterOf(job))) {
    tally.add(change);
    counted++;
  }
  return {
    namespaces,
    changesIn: (database) =>
      deletedDocuments(
        scratch,
        namespaces.filter((namespace) => databaseOf(namespace) === database),
        filterOf(job),
      ),
    prepare: async (live) => {
      for (const namespace of namespaces) {
        await recreate(live, namespace, await capture.definitionOf(namespace), context.warn);
        await warnOfTtls(context, live, namespace);
      }
    },
  };
}

/** A refusal by a server would meet every attempt. */
function asPermanent(error: unknown): never {
  throw error instanceof MongoServerError && !mayPass(error) ? permanentFailure(error.message) : error;
}

export function revertWrites(
  run: RevertRun,
  job: RevertJob,
  { recover, entries }: RevertSources = { recover: withNamespaces, entries: saved },
): Promise<Outcome> {
  const work = async (recovered: RecoveredNamespaces): Promise<Outcome> => {
    const tally = new Tally();
    run.context.progress('oplog', 0, 0, 'replaying the selected writes');
    const found = await (job.revert.dropped ? findDropped : findWrites)({
      context: run.context,
      job,
      recovered,
      tally,
      entries,
    });
    if (job.revert.preview) run.keepExamples(tally.examples);
    const applied = job.revert.preview ? {} : await applyAll(run, found, job.skipChecks === true);
    const revert = { selected: tally.selected, ...applied };
    return { message: describeRevert(revert), revert };
  };
  return recover(run.context, job, job.namespaces, (recovered) => work(recovered).catch(asPermanent));
}

/** The database's own users can write to the journal, so it may name only the revert's collections in that database. */
async function* recordedChanges(
  client: MongoClient,
  database: string,
  { by, namespaces }: RevertedJob,
): AsyncGenerator<Change> {
  const journal = journalName(recoveryKey(by));
  for await (const change of readChanges(client.db(database), journal, UNDO_ROWS)) {
    if (databaseOf(change.namespace) !== database || !isSelected(namespaces, change.namespace))
      throw permanentFailure(`${database}.${journal} has been edited, so the revert cannot be undone`);
    yield change;
  }
}

/** Undoes a revert, or drops the journals that its undo needs. */
export async function endRevert(run: RevertRun, job: RevertedJob): Promise<Outcome> {
  const journal = journalName(recoveryKey(job.by));
  const databases = [...new Set(job.namespaces.map(databaseOf))];
  const recorded = await retried(run.live, run.context.signal, async (client) => {
    const found: string[] = [];
    for (const database of databases) {
      if (job.action === 'drop') await drop(client.db(database), journal);
      else if (await find(client.db(database), journal)) found.push(`${database}.*`);
    }
    return found;
  });
  if (job.action === 'drop') return { message: `dropped ${journal}`, revert: {} };
  if (recorded.length === 0)
    throw permanentFailure(
      `the revert changed nothing, or ${journal} was dropped from ${formatList(databases)}`,
    );
  const found: Found = {
    namespaces: recorded,
    changesIn: (database, client) => recordedChanges(client, database, job),
    prepare: async () => {},
  };
  const revert = await applyAll(run, found, job.skipChecks === true).catch(asPermanent);
  return { message: describeRevert(revert), revert };
}
