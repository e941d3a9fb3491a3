/** A logical restore whose result equals the source: PBM replays a corrected copy of the oplog, then the result is repaired and checked. */

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { dumpsOf, refuseOversized, repairDumpIndex, scanDump } from '../../../../backup/pbm/dump/dumps.ts';
import { removeDuplicates } from '../../../../backup/pbm/dump/duplicates.ts';
import { requireMetadata } from '../../../../backup/pbm/layout.ts';
import { readManifest } from '../../../../backup/pbm/manifest.ts';
import { joined, removeCopy, writeCopy } from '../../../../backup/pbm/replay/copy.ts';
import type { Corrections } from '../../../../backup/pbm/replay/corrections.ts';
import {
  causeOfRefusal,
  correctedEntries,
  endOf,
  inspectRestore,
  isRefusal,
  isSelected,
  NotRestorable,
  ownOplogFiles,
  type RestoreTarget,
} from '../../../../backup/pbm/replay/inspect.ts';
import { OplogSample } from '../../../../backup/replay/sample.ts';
import { checkSample } from '../../../../backup/replay/sampleCheck.ts';
import { asBelayError } from '../../../../base/error.ts';
import { inLanes } from '../../../../base/lanes.ts';
import { withoutDocuments } from '../../../../base/redact.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { causeOfOutput } from '../../../../model/kinds/restoreCause.ts';
import { REPLAY_FAILED, UNRELATED } from '../../../../protocol/restoreCause.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { disablePasswords, disablesUsers } from '../../../core/database/disabledPasswords.ts';
import { returnLogins, withholdLogins } from '../../../core/database/withheldAccess.ts';
import type { JobResult } from '../queue/queue.ts';
import type { TransferJob } from './cli.ts';
import { aliasOf } from './collections.ts';
import { type JobContext, retryBriefly } from './context.ts';
import { applyDeferredWrites, repairCatalog } from './repair.ts';
import { completeRestore, withholdWriteConcern } from './settings.ts';
import { admitStagedAccounts, dropStaging, EVERYTHING_SELECTED, emptyStaging } from './stagedAccounts.ts';
import { runTransfer } from './transfer.ts';

type RestoreJob = Extract<TransferJob, { kind: 'restore' }>;

/** The database stays down meanwhile. */
const DIAGNOSIS_LIMIT: Millis = MINUTE;

interface InspectedSet {
  readonly corrections: Corrections;
  readonly sample: OplogSample;
}

interface Inspection {
  readonly target: RestoreTarget;
  /** By the source's replica set name. Empty if the checks are skipped, or the backup has no catalog. */
  readonly sets: ReadonlyMap<string, InspectedSet>;
}

export async function runCheckedRestore(context: JobContext, job: RestoreJob): Promise<JobResult> {
  if (job.physical) return withPbmCause(await runTransfer(context, job));
  // Inside the backup, so that a copy left by a lost host is deleted with it.
  const directory = `${job.backup}/belay-restore-${createHash('sha256').update(context.entry().request.id).digest('hex').slice(0, 16)}/`;
  try {
    const inspection = context.entry().sentAfter === undefined ? await inspect(context, job) : undefined;
    if (inspection) await prepare(context, inspection, directory);
    if (inspection && context.entry().cancel) return { state: 'cancelled', message: '' };
    const { time: _, ...untimed } = job;
    const transfer = {
      ...(context.entry().corrected ? untimed : job),
      backup: usesAlias(context) ? aliasOf(job.backup) : job.backup,
      orderedInserts: inspection !== undefined && hasCappedData(inspection),
    };
    const restore = (): Promise<JobResult> => runTransfer(context, transfer);
    const result = await (context.entry().stagesAccounts
      ? restore()
      : withLoginsDisabled(context, job, restore));
    if (result.state === 'failed')
      return { ...withPbmCause(result), ...(await diagnose(context, job, result.message)) };
    return result.state === 'succeeded' && !job.skipChecks ? await repair(context, job, inspection) : result;
  } finally {
    if (!context.signal.aborted) await cleanUp(context, job, directory).catch(() => {});
  }
}

const withPbmCause = (result: JobResult): JobResult =>
  result.state === 'failed' ? { ...result, cause: causeOfOutput(withoutDocuments(result.message)) } : result;

/** PBM reports a damaged dump, an oversized document and a broken connection alike, so the dumps that it names are read. */
async function diagnose(
  { access, progress }: JobContext,
  { backup, namespaces }: RestoreJob,
  failure: string,
): Promise<Pick<JobResult, 'message' | 'cause'> | null> {
  if (!/demultiplexing|corruption found in archive/.test(failure)) return null;
  const ended = new AbortController();
  const reading = access.withStorage(async (files) => {
    const meta = await requireMetadata(files, backup);
    for (const { name: set } of meta.replsets) {
      const source = { files, meta, namespaces, set, progress };
      for (const dump of await dumpsOf(source))
        if (failure.includes(dump.namespace))
          await scanDump(source, dump, 'looking for the cause of the failure in', (document) => {
            ended.signal.throwIfAborted();
            refuseOversized(dump, document);
          });
    }
  });
  const error = await bounded(systemClock, reading, DIAGNOSIS_LIMIT).catch((cause: unknown) => cause);
  ended.abort();
  return isRefusal(error)
    ? { message: `${error.message}; PBM reported: ${failure}`, cause: causeOfRefusal(error) }
    : null;
}

const usesCopy = ({ entry }: JobContext): boolean => Boolean(entry().corrected || entry().joined);

const usesAlias = (context: JobContext): boolean =>
  usesCopy(context) || context.entry().stagesAccounts === true;

/** The accounts are staged only in a replica set, so the job's own member knows the primary. */
const onOwnPrimary = (context: JobContext, work: (client: MongoClient) => Promise<void>): Promise<void> =>
  retrying(context, () => work(context.cluster.primary()));

const retrying = <T>(context: JobContext, work: () => Promise<T>): Promise<T> =>
  retryBriefly(context, work, (error) => !isRefusal(error));

const inspect = (
  context: JobContext,
  { backup, time, namespaces, skipChecks, admittedUsers }: RestoreJob,
): Promise<Inspection> =>
  retrying(context, () =>
    context.access.withStorage(async (files) => {
      context.progress('reading the oplog');
      const meta = await requireMetadata(files, backup);
      const { sentAfter, stagesAccounts = false } = context.entry();
      const mayStage =
        sentAfter === undefined ? admittedUsers !== undefined && !meta.nss?.length : stagesAccounts;
      const target = { meta, time, namespaces, stagesAccounts: mayStage };
      const sets = new Map<string, InspectedSet>();
      for (const { name } of skipChecks ? [] : meta.replsets) {
        const sample = new OplogSample((db, collection) => isSelected(target, db, collection));
        const corrections = await inspectRestore(files, target, name, { sample });
        if (corrections !== null) sets.set(name, { corrections, sample });
      }
      return { target, sets };
    }),
  );

const hasCappedData = ({ target, sets }: Inspection): boolean =>
  [...sets.values()].some(({ corrections }) =>
    [...corrections.catalog.collections.values()].some(
      ({ db, name, options, dump }) => options.has('capped') && dump?.bytes && isSelected(target, db, name),
    ),
  );

async function prepare(context: JobContext, { target, sets }: Inspection, directory: string): Promise<void> {
  const { name, replsets } = target.meta;
  const needed = [...sets.values()].some((set) => set.corrections.needed);
  // Without a catalog or with skipped checks, the oplog is not corrected, so PBM would replay the changes of users.
  const stagesAccounts = target.stagesAccounts === true && sets.size === replsets.length;
  context.save({ stagesAccounts });
  if (stagesAccounts) await onOwnPrimary(context, emptyStaging);
  await retrying(context, () =>
    context.access.withStorage(async (files) => {
      for (const set of sets.keys()) await repairDumpIndex(files, name, set);
      if (!(await readManifest(files, name))?.deduplicated)
        for (const set of sets.keys())
          await removeDuplicates({ files, ...target, set, progress: context.progress });
      const withheld =
        sets.size > 0 && !target.namespaces?.length && (await withholdWriteConcern(files, target.meta, true));
      // PBM fails on a write to the balancer's settings if it has not restored their collection.
      const corrected = sets.size === replsets.length && (needed || (withheld && replsets.length > 1));
      const own = await Promise.all(
        replsets.map(async ({ name: set }) => ({ set, chain: await ownOplogFiles(files, name, set) })),
      );
      context.save({ corrected, joined: !corrected && own.some(({ chain }) => chain.length > 1) });
      for (const { set, chain } of usesCopy(context) ? own : []) {
        context.progress(`writing a ${corrected ? 'corrected ' : ''}copy of the oplog`);
        const entries = corrected ? correctedEntries(files, target, set) : joined(files, chain);
        await writeCopy(files, `${directory}${set}/`, entries);
      }
      if (usesAlias(context))
        await context.collections.addAlias(name, endOf(corrected ? target : { meta: target.meta }), {
          ...(usesCopy(context) && { directory }),
          ...(stagesAccounts && { namespaces: EVERYTHING_SELECTED }),
        });
    }),
  ).catch((error: unknown) => {
    if (isRefusal(error)) throw error;
    const fix = context.entry().joined
      ? 'cannot join the oplog files of the backup, which PBM may otherwise replay out of order; make the storage writable, with room for a copy of them'
      : 'cannot write the corrected oplog or dump; make the storage writable, with room for it, or create a restore with --skip-checks (spec.skipChecks), which may fail or leave documents, indexes and collection options that differ from the source';
    throw new Error(`${fix}: ${asBelayError(error).message}`);
  });
}

async function cleanUp(
  context: JobContext,
  { backup, skipChecks, namespaces }: RestoreJob,
  directory: string,
): Promise<void> {
  if (usesAlias(context)) await context.collections.removeAliases();
  await context.access.withStorage(async (files) => {
    if (usesCopy(context)) await removeCopy(files, directory);
    if (!skipChecks && !namespaces?.length)
      await withholdWriteConcern(files, await requireMetadata(files, backup), false);
  });
}

async function checkDocuments(client: MongoClient, { corrections, sample }: InspectedSet): Promise<void> {
  const difference = await checkSample(client, sample, corrections.catalog.collections);
  if (difference !== null)
    throw new NotRestorable(
      `${difference}; PBM did not replay the oplog correctly, so restore with another release of PBM`,
      UNRELATED,
    );
}

async function admitAccounts(context: JobContext, job: RestoreJob): Promise<void> {
  const { admittedUsers = [] } = job;
  if (!context.entry().accountsAdmitted)
    await onOwnPrimary(context, (client) => admitStagedAccounts(client, admittedUsers, job));
  context.save({ accountsAdmitted: true });
  await onOwnPrimary(context, dropStaging);
}

/** Never throws, because PBM has ended and the outcome is known. */
async function repair(context: JobContext, job: RestoreJob, inspection?: Inspection): Promise<JobResult> {
  try {
    const { target, sets } = inspection ?? (await inspect(context, job));
    const targets = new Map(Object.entries(job.remap ?? {}).map(([to, from]) => [from, to]));
    const onEachPrimary = (
      work: (client: MongoClient, set: InspectedSet, name: string) => Promise<void>,
    ): Promise<void> =>
      inLanes(sets, sets.size, ([name, set]) =>
        retrying(context, () =>
          context.access.withPrimary(targets.get(name) ?? name, (client) => work(client, set, name)),
        ),
      );
    if (!context.entry().deferredApplied) {
      await onEachPrimary((client, _, name) => applyDeferredWrites(context, client, target, name, sets));
      context.save({ deferredApplied: true });
    }
    context.progress('comparing collections and indexes');
    await onEachPrimary((client, { corrections }) =>
      repairCatalog(client, target, corrections, context.progress),
    );
    if (!context.entry().documentsChecked) {
      context.progress('comparing documents with the oplog');
      await onEachPrimary(checkDocuments);
      context.save({ documentsChecked: true });
    }
    // The users are compared next. Without these checks, the end of the write block admits them.
    if (context.entry().stagesAccounts) await admitAccounts(context, job);
    else if (job.admittedUsers) await onEachPrimary(returnLogins);
    const restored = [...sets].map(
      ([name, { corrections }]) =>
        [name, { name: targets.get(name) ?? name, changes: corrections.settings }] as const,
    );
    const settings = await retrying(context, () => completeRestore(context, target, new Map(restored), job));
    return { state: 'succeeded', message: '', ...(settings && { settings }) };
  } catch (error) {
    const cause =
      error instanceof NotRestorable ? (error.restoreCause ?? REPLAY_FAILED) : causeOfRefusal(error);
    return { state: 'failed', message: checkFailure(error), cause };
  }
}

export const checkFailure = (error: unknown): string =>
  error instanceof NotRestorable
    ? `the restored data does not match the source: ${error.message}`
    : `PBM restored the data, but Belay could not finish checking it: ${asBelayError(error).message}`;

const SWEEP_INTERVAL: Millis = 20;

/**
 * For a restore whose accounts cannot be staged. PBM loads the backup's users into `pbmRUsers` with the data, copies them to
 * `system.users` afterwards, and then replays their changes. They would have replaced passwords, and could read during the replay.
 */
async function withLoginsDisabled<T>(
  { access, collections, signal }: JobContext,
  job: RestoreJob,
  restore: () => Promise<T>,
): Promise<T> {
  const { admittedUsers } = job;
  if (!disablesUsers(job) && admittedUsers === undefined) return restore();
  let running = true;
  const sweep = async (client: MongoClient): Promise<void> => {
    for (let last = false; !last; await sleep(SWEEP_INTERVAL)) {
      last = !running;
      for (const collection of ['pbmRUsers', 'system.users']) {
        if (admittedUsers) await withholdLogins(client, admittedUsers, collection);
        await disablePasswords(client, job, collection);
      }
    }
  };
  // An election must not end the watch, nor fail the restore.
  const persist = async (work: () => Promise<unknown>): Promise<void> => {
    while (running && !signal.aborted) await work().catch(() => sleep(SECOND));
  };
  const watching = persist(async () => {
    const sets = new Set((await collections.nodes()).map(({ replicaSet }) => replicaSet));
    await Promise.all([
      sleep(SWEEP_INTERVAL),
      ...[...sets].map((set) => persist(() => access.withPrimary(set, sweep))),
    ]);
  });
  try {
    return await restore();
  } finally {
    running = false;
    await watching;
  }
}
