/** The job that restores collections into the running database under new names: either all of them, or none. */
import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import type { MongoClient } from 'mongodb';
import { succeeds } from '../../../../base/attempt.ts';
import { formatList } from '../../../../base/units.ts';
import { BUCKETS } from '../../../../collections/collectionKind.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import {
  collectionOf,
  isWholeDatabase,
  newDatabasesOf,
  newNameOf,
  type RestoreNames,
} from '../../../../model/kinds/restoreNames.ts';
import type { CollectionJob } from '../../../../protocol/recovery.ts';
import { type RecoveryContext, RecoveryFailure, withLayoutOf } from '../../../jobs/context.ts';
import { CLEANUP_TIMEOUT, MAX_WARNINGS } from '../../../jobs/limits.ts';
import { dataPathOf } from '../../../jobs/scratchMongod.ts';
import { withNamespaces } from '../namespaces.ts';
import { type Attempt, earlierAttempts, Journal, type Result } from './journal.ts';
import { creationFailure, drop, find, type Live, permanentFailure, retried } from './live.ts';
import { publish } from './publish.ts';
import { namespacesOf, readShares, type Share } from './routing.ts';
import { checkDatabaseCase, checkUnused } from './selection.ts';
import { Staging } from './staging.ts';

/** Survives a restart of the agent. */
export interface CopyRecord {
  /** `db.belay.restoring.JOB`, which begins the names of all attempts. Agents before 0.5.0 gave their copy this name. */
  readonly temporary: string;
  readonly attempt?: Attempt;
  /** Recorded when the attempt has given out its names, before its journal is dropped. */
  readonly outcome?: Outcome;
}

interface Outcome extends Result {
  /** The names that could not be given, with the reasons. Empty if there are none. */
  readonly problems: string;
}

export interface CopyTarget {
  readonly live: Live;
  readonly record: () => CopyRecord;
  readonly save: (record: CopyRecord) => void;
}

interface Run extends CopyTarget {
  readonly context: RecoveryContext;
  readonly job: CollectionJob;
  readonly names: RestoreNames;
  readonly recover: typeof withNamespaces;
  /** Counts as progress of the job. */
  readonly advance: () => void;
}

/** Drops the copies of an attempt or, if it is committed, gives them their names. */
async function settle(
  client: MongoClient,
  attempt: Attempt,
  advance: () => void,
  keepCommitted = false,
): Promise<void> {
  const journal = new Journal(client, attempt);
  if ((await journal.abandon()) !== null) {
    if (keepCommitted) return;
    await publish({ client, journal, checksDocuments: false, advance });
  }
  await journal.remove(advance);
}

async function dropReleasedCopy(client: MongoClient, { temporary }: CopyRecord): Promise<void> {
  const [db, name] = splitNamespace(temporary);
  for (const each of [name, BUCKETS + name])
    if ((await find(client.db(db), each)) !== null) await drop(client.db(db), each);
}

/**
 * Settles the attempt of a job that has failed or was cancelled. `keepCommitted` leaves a committed one to the next attempt,
 * which reports its result. Returns false if the database could not be reached, or if the work needs another call.
 */
export function endAttempt(live: Live, record: CopyRecord, { keepCommitted = false } = {}): Promise<boolean> {
  const { attempt, outcome } = record;
  const end = async (client: MongoClient): Promise<void> => {
    if (attempt === undefined) await dropReleasedCopy(client, record);
    else if (outcome !== undefined) await new Journal(client, attempt).remove(() => {});
    else await settle(client, attempt, () => {}, keepCommitted);
  };
  return succeeds(live(AbortSignal.timeout(CLEANUP_TIMEOUT), end));
}

/** Returns the result of this job's committed attempt, if there is one. Otherwise it begins an attempt and returns null. */
async function resumeOrBegin(run: Run, client: MongoClient): Promise<Result | null> {
  const { names, record, save, advance } = run;
  const databases = newDatabasesOf(names);
  const prefix = collectionOf(record().temporary);
  await checkDatabaseCase(client, databases);
  for (const attempt of await earlierAttempts(client, prefix, databases)) {
    const result = attempt.name.startsWith(prefix) ? await new Journal(client, attempt).abandon() : null;
    if (result !== null) {
      save({ ...record(), attempt });
      return result;
    }
    await settle(client, attempt, advance);
  }
  await dropReleasedCopy(client, record());
  const knownNames = names.from
    .filter((name) => !isWholeDatabase(name))
    .map((name) => newNameOf(names, name));
  await checkUnused(client, knownNames);
  const attempt = { name: `${prefix}.${randomBytes(4).toString('hex')}`, databases };
  save({ ...record(), attempt });
  await new Journal(client, attempt).open();
  return null;
}

/** The replica sets of a sharded cluster are recovered one after the other, in the same directory. */
async function copyAndCommit(run: Run, attempt: Attempt): Promise<Result> {
  const { job, names, live, recover, advance } = run;
  const { cluster, skipChecks = false } = job;
  const warnings = new Set<string>();
  // The journal keeps the warnings for an attempt that resumes this one.
  const context: RecoveryContext = {
    ...run.context,
    warn: (message) => {
      if (warnings.size < MAX_WARNINGS) warnings.add(message);
    },
  };
  const shares: readonly Share[] = cluster
    ? await recover(context, job, [], ({ client }) => readShares(client, names.from, cluster.shards))
    : [{ source: job.source, selected: names.from, tracked: new Map() }];
  const isCluster = cluster !== undefined;
  const staging = new Staging({ context, live, names, prefix: attempt.name, isCluster, skipChecks, advance });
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
  const { steps, result: staged } = staging.finish();
  const result = { ...staged, warnings: [...staged.warnings, ...warnings] };
  const newNames = steps.map(({ to }) => to);
  await retried(live, context.signal, (client) => checkUnused(client, newNames));
  if (!(await retried(live, context.signal, (client) => new Journal(client, attempt).commit(steps, result))))
    throw new RecoveryFailure('transient', 'another attempt has dropped the copies');
  return result;
}

async function runAttempt(run: Run): Promise<Outcome> {
  const { context, job, live } = run;
  // Not retried: nothing is lost yet, and the control plane may choose another member.
  const committed = await live(context.signal, (client) => resumeOrBegin(run, client));
  const attempt = run.record().attempt as Attempt;
  const result = committed ?? (await copyAndCommit(run, attempt));
  const advance = (done: number, total: number): void => {
    context.progress('copy', 0, 0, `renaming the copies (${done + 1} of ${total})`);
    run.advance();
  };
  const problems = await retried(live, context.signal, (client) =>
    publish({ client, journal: new Journal(client, attempt), checksDocuments: !job.skipChecks, advance }),
  );
  return { ...result, problems: formatList(problems) };
}

/** Returns the result in words. `recover` provides the data of the target time. */
export async function restoreCollections(
  context: RecoveryContext,
  job: CollectionJob,
  target: CopyTarget,
  recover = withNamespaces,
): Promise<string> {
  const names = { from: [job.from].flat(), to: job.to };
  let progress = 0;
  const advance = (): void => void progress++;
  context.measures.add(() => progress);
  const run = { ...target, context, job, names, recover, advance };
  const outcome: Outcome =
    target.record().outcome ??
    (await runAttempt(run).catch((error: unknown) => {
      throw creationFailure(error, job.to);
    }));
  target.save({ ...target.record(), outcome });
  const attempt = target.record().attempt as Attempt;
  await retried(target.live, context.signal, (client) => new Journal(client, attempt).remove(advance));
  for (const warning of outcome.warnings) context.warn(warning);
  if (outcome.problems !== '')
    throw permanentFailure(
      `could not restore ${outcome.problems}; any other collections and views are restored`,
    );
  return outcome.message;
}
