/** The jobs that restore collections into the running database, under new names or in place: either all of them, or none. */
import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import type { MongoClient } from 'mongodb';
import { succeeds } from '../../../../base/attempt.ts';
import { formatList } from '../../../../base/units.ts';
import { NO_OMISSIONS } from '../../../../model/display/omissions.ts';
import {
  collectionOf,
  isWholeDatabase,
  newDatabasesOf,
  newNameOf,
  OLD_NAMES,
  type RestoreNames,
} from '../../../../model/kinds/restoreNames.ts';
import { omissionsSchema } from '../../../../model/kinds/restoreOmissions.ts';
import type { CollectionJob, ReplacedJob, SwapPeriod } from '../../../../protocol/recovery.ts';
import { type RecoveryContext, RecoveryFailure, withLayoutOf } from '../../../jobs/context.ts';
import { CLEANUP_TIMEOUT } from '../../../jobs/limits.ts';
import { dataPathOf } from '../../../jobs/scratchMongod.ts';
import { recoveryKey } from '../../../jobs/store.ts';
import { withNamespaces } from '../namespaces.ts';
import { CopyGuard, committedPace } from './guard.ts';
import { type Attempt, earlierAttempts, type Head, Journal, jobOf, type Result } from './journal.ts';
import { creationFailure, type Live, permanentFailure, retried } from './live.ts';
import { refuseMidSwap } from './midSwap.ts';
import { type Differences, OmissionTracker } from './omissions.ts';
import { publish } from './publish.ts';
import {
  dropReplaced,
  journalOfReplacement,
  keepRefusedWrites,
  type Prepared,
  prepareSwap,
  prepareUndo,
  replaceableNames,
} from './replacement.ts';
import { namespacesOf, readShares, type Share } from './routing.ts';
import { checkDatabaseCase, checkUnused } from './selection.ts';
import { firstNotes, Staging } from './staging.ts';

/** Survives a restart of the agent. */
export interface CopyRecord {
  /** `db.belay.restoring.JOB`, which begins the names of all attempts. */
  readonly temporary: string;
  readonly attempt?: Attempt;
  /** Recorded when the attempt has given out its names, before its journal is dropped. */
  readonly outcome?: Outcome;
}

export function firstRecord(job: CollectionJob | ReplacedJob, key: string): CopyRecord {
  const [database] = newDatabasesOf(namesOf(job));
  return { temporary: `${database}.belay.restoring.${key}` };
}

const namesOf = (job: CollectionJob | ReplacedJob): RestoreNames => ({
  from: [job.from].flat(),
  to: job.kind === 'replaced' ? OLD_NAMES : job.to,
});

interface Outcome extends Result {
  /** The names that could not be given, with the reasons. Empty if there are none. */
  readonly problems: string;
  readonly swap?: SwapPeriod;
}

export interface CopyTarget {
  readonly live: Live;
  readonly record: () => CopyRecord;
  readonly save: (record: CopyRecord) => void;
}

interface Run extends CopyTarget {
  readonly context: RecoveryContext;
  readonly job: CollectionJob | ReplacedJob;
  readonly names: RestoreNames;
  /** The databases and the selection of each of its attempts. */
  readonly scope: Omit<Attempt, 'name'>;
  readonly omissions: OmissionTracker;
  /** Counts as progress of the job. */
  readonly advance: () => void;
}

/**
 * Drops the copies of an attempt or, if it is committed, gives them their names. The swap of another job is never continued:
 * a full restore or a clone can bring back its journal long after the job has ended. Neither is a swap of 0.6.0, whose journal
 * is not in `admin`. The journal of such a swap stays, so that an undo can return the collections that it has replaced.
 */
async function settle(
  client: MongoClient,
  attempt: Attempt,
  advance: () => void,
  keepCommitted = false,
): Promise<void> {
  const journal = new Journal(client, attempt);
  const committed = await journal.abandon({ untilSwap: !keepCommitted });
  if (committed !== null) {
    if (keepCommitted) return;
    if (!committed.swaps || (attempt.replaces && attempt.isInAdmin))
      await publish({ client, journal, checksDocuments: attempt.isInAdmin === true, advance });
  }
  await journal.remove(advance);
}

/**
 * Settles the attempt of a job that has failed or was cancelled. `keepCommitted` leaves a committed one to the next attempt,
 * which reports its result. Returns false if the database could not be reached, or if the work needs another call.
 */
export function endAttempt(live: Live, record: CopyRecord, { keepCommitted = false } = {}): Promise<boolean> {
  const { attempt, outcome } = record;
  if (attempt === undefined) return Promise.resolve(true);
  const end = async (client: MongoClient): Promise<void> => {
    if (outcome !== undefined) await new Journal(client, attempt).remove(() => {});
    else await settle(client, attempt, () => {}, keepCommitted);
  };
  return succeeds(live(AbortSignal.timeout(CLEANUP_TIMEOUT), end));
}

/** Returns this job's committed attempt, if there is one. Ends all other attempts in its databases. */
async function committedAttempt(
  { scope, record, advance }: Run,
  client: MongoClient,
): Promise<Attempt | null> {
  const prefix = collectionOf(record().temporary);
  for (const attempt of await earlierAttempts(client, prefix, scope)) {
    if (attempt.name.startsWith(prefix) && (await new Journal(client, attempt).abandon()) !== null)
      return attempt;
    await settle(client, attempt, advance);
  }
  return null;
}

/** Records the attempt to continue. Returns true if it is committed, and false if it is new. */
async function resumeOrBegin(run: Run, client: MongoClient): Promise<boolean> {
  const { names, scope, record, save } = run;
  await checkDatabaseCase(client, scope.databases);
  const committed = await committedAttempt(run, client);
  if (committed !== null) {
    save({ ...record(), attempt: committed });
    return true;
  }
  const knownNames = names.from
    .filter((name) => !isWholeDatabase(name))
    .map((name) => newNameOf(names, name));
  await (scope.replaces ? replaceableNames(client, scope.replaces) : checkUnused(client, knownNames));
  const attempt = { ...scope, name: `${collectionOf(record().temporary)}.${randomBytes(4).toString('hex')}` };
  save({ ...record(), attempt });
  await new Journal(client, attempt).open();
  return false;
}

/** The replica sets of a sharded cluster are recovered one after the other, in the same directory. */
async function prepareCopies(
  run: Run,
  job: CollectionJob,
  attempt: Attempt,
): Promise<Prepared & Differences> {
  const { names, live, advance } = run;
  const { cluster, skipChecks = false, replace } = job;
  const warnings = new Set<string>();
  // The journal keeps the warnings for an attempt that resumes this one.
  const context: RecoveryContext = { ...run.context, warn: (message) => void warnings.add(message) };
  const recover: typeof withNamespaces = (own, target, namespaces, work, check) => {
    const checked: typeof work = async (recovered) => {
      if (!skipChecks) await refuseMidSwap(recovered, names.from);
      return work(recovered);
    };
    return run.omissions.recover(own, target, namespaces, checked, check);
  };
  const shares: readonly Share[] = cluster
    ? await recover(context, job, [], ({ client }) => readShares(client, names.from, cluster.shards))
    : [{ source: job.source, selected: names.from, tracked: new Map() }];
  const staging = new Staging({
    context,
    live,
    names,
    prefix: attempt.name,
    isCluster: cluster !== undefined,
    replaces: replace !== undefined,
    keepsExpiry: (replace ?? job).keepsExpiry ?? false,
    skipChecks,
    advance,
  });
  for (const share of shares) {
    await rm(dataPathOf(context), { recursive: true, force: true });
    const options = withLayoutOf(context.options, share.source);
    await recover(
      { ...context, options },
      { ...job, source: share.source },
      namespacesOf(share),
      (recovered) => staging.add(share, recovered),
      (namespaces) => staging.checkNames(share, namespaces),
    );
  }
  const { steps, result, ttls, notes } = await staging.finish();
  const shown = [...result.warnings, ...firstNotes([...warnings], 'warnings')];
  return { steps, result: { ...result, warnings: shown }, ttls, notes: [...notes, ...warnings] };
}

async function prepareAndCommit(run: Run, attempt: Attempt): Promise<void> {
  const { context, job, names } = run;
  const inDatabase = <T>(work: (client: MongoClient) => Promise<T>): Promise<T> =>
    retried(run.live, context.signal, work);
  const prepared: Prepared & Partial<Differences> =
    job.kind === 'replaced'
      ? await inDatabase((client) =>
          prepareUndo(client, recoveryKey(job.by), names.from, job.skipChecks === true),
        )
      : await prepareCopies(run, job, attempt);
  const { steps, result } = attempt.replaces
    ? await inDatabase((client) => prepareSwap(client, names.from, prepared))
    : prepared;
  const { ttls = [], notes = [] } = prepared;
  const setAside = steps.filter(({ action }) => action === 'remove').map(({ to }) => `${to} was set aside`);
  const commit = async (client: MongoClient): Promise<boolean> => {
    const journal = new Journal(client, attempt);
    // An abandoned attempt must not overwrite the record of its successor.
    const state = (await journal.head())?.state;
    if (state !== 'copying' && state !== 'committed') return false;
    const omissions = await run.omissions.record(client, { ttls, notes: [...notes, ...setAside] });
    return journal.commit(steps, { ...result, omissions });
  };
  if (!(await inDatabase(commit)))
    throw new RecoveryFailure('transient', 'another attempt has dropped the copies');
}

const keyOf = ({ record }: Run): string => jobOf({ name: collectionOf(record().temporary) });

async function outcomeOf(run: Run, head: Head | null): Promise<Outcome> {
  if (head?.result === undefined) throw new RecoveryFailure('transient', 'the journal was dropped');
  const { context, job, names, live, omissions } = run;
  const { result, problems = [], done = 0, steps = 0, swapFrom, swapUntil } = head;
  const refusedWrites =
    job.kind === 'replaced'
      ? await retried(live, context.signal, (client) =>
          keepRefusedWrites(client, recoveryKey(job.by), keyOf(run), names.from),
        )
      : [];
  const notes = [...refusedWrites, ...(head.notes ?? [])];
  const unfinished =
    done < steps ? [`${steps - done} of ${steps} collections (the swap was interrupted)`] : [];
  // The database's own users can write to the journal.
  const recorded = omissionsSchema.safeParse(result.omissions).data ?? NO_OMISSIONS;
  // The collections are restored even if the users then fail.
  context.omitted?.(recorded);
  const lastNotes = [...problems.map((problem) => `could not restore ${problem}`), ...notes];
  return {
    message: result.message,
    omissions: await omissions.finish(recorded, lastNotes),
    warnings: [...firstNotes(notes, 'collections'), ...result.warnings],
    problems: formatList([...unfinished, ...problems]),
    ...(swapFrom && swapUntil && { swap: { from: swapFrom, until: swapUntil } }),
  };
}

async function runAttempt(run: Run): Promise<Outcome> {
  const { context, job, scope, live } = run;
  const { replaces } = scope;
  // Another member may have finished the swap. A second one would replace the writes since then.
  const finished =
    replaces &&
    (await live(context.signal, async (client) =>
      (await journalOfReplacement(client, keyOf(run), replaces)).head(),
    ));
  if (finished) return outcomeOf(run, finished);
  // Not retried: nothing is lost yet, and the control plane may choose another member.
  const isCommitted = await live(context.signal, (client) => resumeOrBegin(run, client));
  const attempt = run.record().attempt as Attempt;
  if (!isCommitted) await prepareAndCommit(run, attempt);
  const show = (done: number, total: number): void => {
    const count = `(${done + 1} of ${total})`;
    if (replaces) context.progress('swap', 0, 0, `swapping the collections ${count}`);
    else context.progress('copy', 0, 0, `renaming the copies ${count}`);
  };
  const waiting = (reason: string): void => context.progress('indexes', 0, 0, reason);
  const [{ members }, { skipChecks = false }] = [context, job];
  const copying = { context, guard: members && new CopyGuard({ context, members, skipChecks }) };
  const head = await retried(live, context.signal, async (client) => {
    const journal = new Journal(client, attempt);
    const pace = await committedPace(context, client, replaces ? 'swap' : 'copy');
    await publish({
      client,
      journal,
      checksDocuments: !skipChecks,
      advance: run.advance,
      show,
      waiting,
      copying,
      pace,
    });
    return journal.head();
  });
  return outcomeOf(run, head);
}

async function restoreOnlyUsers({ context, names, omissions }: Run): Promise<string> {
  const result = await omissions.finish(NO_OMISSIONS, []);
  context.omitted?.(result);
  const { restoredUsers, missingUsers } = result.totals;
  return `restored ${restoredUsers} of the ${restoredUsers + missingUsers} missing users and roles of ${formatList(names.from)}`;
}

/** Returns the result in words. `recover` provides the data of the target time. */
export async function restoreCollections(
  context: RecoveryContext,
  job: CollectionJob | ReplacedJob,
  target: CopyTarget,
  recover = withNamespaces,
): Promise<string> {
  const names = namesOf(job);
  const replaces = job.kind === 'replaced' || job.replace !== undefined;
  const scope = {
    databases: newDatabasesOf(names),
    ...(replaces && { replaces: names.from, isInAdmin: true, discards: job.discards === true }),
  };
  let progress = 0;
  const advance = (): void => void progress++;
  context.measures.add(() => progress);
  const omissions = new OmissionTracker({ context, job, live: target.live, recover });
  const run = { ...target, context, job, names, scope, omissions, advance };
  if (job.kind !== 'replaced' && job.users?.action === 'only') return restoreOnlyUsers(run);
  if (job.kind === 'replaced' && job.action === 'drop')
    return retried(target.live, context.signal, async (client) => {
      await committedAttempt(run, client);
      return dropReplaced(client, recoveryKey(job.by), names.from, advance);
    });
  const outcome: Outcome =
    target.record().outcome ??
    (await runAttempt(run).catch((error: unknown) => {
      throw creationFailure(error, replaces ? formatList(names.from) : names.to);
    }));
  target.save({ ...target.record(), outcome });
  const { attempt } = target.record();
  if (attempt !== undefined)
    await retried(target.live, context.signal, (client) => new Journal(client, attempt).remove(advance));
  for (const warning of outcome.warnings) context.warn(warning);
  context.omitted?.(outcome.omissions ?? NO_OMISSIONS);
  if (outcome.swap) context.swapped?.(outcome.swap);
  if (outcome.problems !== '')
    throw permanentFailure(
      `could not restore ${outcome.problems}; any other collections and views are restored`,
    );
  return outcome.message;
}
