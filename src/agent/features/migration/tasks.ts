/** The two tasks of a migration's job: copying until the cutover, and watching the source afterwards. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { BelayError, hasCode } from '../../../base/error.ts';
import { type Bytes, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { isSelected } from '../../../migration/catalog/databases.ts';
import { activitySince, addWrites, markWrites } from '../../../migration/feed/activity.ts';
import { openFeed } from '../../../migration/feed/feed.ts';
import type { Feed, WriteMark } from '../../../migration/feed/types.ts';
import { finishWithoutSource } from '../../../migration/finish.ts';
import { runMigration } from '../../../migration/run.ts';
import type { MigrationJob, MigrationReport } from '../../../protocol/migration.ts';
import { LISTED_NAMES } from '../../../protocol/migrationProgress.ts';
import type { CutoverRequest } from './cutoverRequest.ts';
import {
  type Claim,
  claimTarget,
  confirmWriteBlock,
  hasCopy,
  openTarget,
  prepareTarget,
  readSeal,
  type Seal,
  saveSeal,
  sealTarget,
} from './gate.ts';
import type { Target } from './target.ts';

/** A target has one copy, so its checkpoint needs no other name. */
const CHECKPOINT = 'migration';
const CHECK_INTERVAL: Millis = 5 * SECOND;
const SAVE_INTERVAL: Millis = MINUTE;

export interface TaskContext {
  readonly job: MigrationJob;
  readonly member: string;
  readonly target: Target;
  /** The client is closed when the job ends. */
  readonly connectSource: () => Promise<MongoClient>;
  readonly bytesPerSecond: () => Bytes | undefined;
  readonly cutover: CutoverRequest;
  readonly report: (change: Partial<MigrationReport>) => void;
  readonly signal: AbortSignal;
}

const newSeal = (mark: WriteMark | null, incomplete: readonly string[] = []): Seal => ({
  cutover: {
    at: Date.now(),
    forced: mark === null,
    incomplete: incomplete.slice(0, LISTED_NAMES),
    lateWrites: [],
    hasGap: false,
  },
  mark,
});

const feedOf = ({ job }: TaskContext, client: MongoClient, mark: WriteMark | null): Promise<Feed> =>
  openFeed({ client, includes: (database) => isSelected(job, database) }, mark?.position.kind);

export async function copyTask(context: TaskContext): Promise<void> {
  const { target, report } = context;
  const seal = (await readSeal(target.client)) ?? (await copyAndSeal(context));
  await openTarget(target);
  report({ opened: seal.cutover });
}

async function copyAndSeal(context: TaskContext): Promise<Seal> {
  const { job, target, cutover, report, signal } = context;
  const claim = await claimTarget(target);
  await prepareTarget(claim, job);
  report({ closed: true });
  const mark = await copyUntilCutover(context, claim, await context.connectSource());
  await confirmWriteBlock(claim.client);
  signal.throwIfAborted();
  if (!cutover.commit())
    throw new BelayError('MigrationInterrupted', 'a cutover was given up after its last round');
  report({ closed: false });
  const seal = newSeal(mark);
  await sealTarget(claim, seal);
  return seal;
}

async function copyUntilCutover(context: TaskContext, claim: Claim, source: MongoClient): Promise<WriteMark> {
  const { job, cutover } = context;
  const unblocked = new AbortController();
  // The copy itself notices every other failure.
  const check = (): Promise<void> =>
    confirmWriteBlock(claim.client).catch((error: unknown) => {
      if (hasCode(error, 'WritesUnblocked')) unblocked.abort(error);
    });
  const timer = setInterval(check, CHECK_INTERVAL).unref();
  // A run that began with the cutover would trust the last round of an earlier run, whatever was written since.
  let hasStarted = false;
  const { mark } = await runMigration({
    id: CHECKPOINT,
    runner: context.member,
    source,
    target: claim.client,
    databases: { include: job.include, exclude: job.exclude },
    goal: () => ({
      phase: hasStarted && cutover.isActive ? 'cutover' : 'follow',
      bytesPerSecond: context.bytesPerSecond(),
    }),
    report: (progress) => {
      hasStarted ||= progress.stage !== 'starting';
      cutover.observe(progress);
      context.report({ progress });
    },
    signal: AbortSignal.any([context.signal, unblocked.signal]),
  }).finally(() => clearInterval(timer));
  return mark;
}

/** For a forced cutover, and for data that a restore has replaced since the cutover. */
async function sealWithoutSource({ target, signal }: TaskContext): Promise<Seal> {
  if (!(await hasCopy(target.client))) {
    const seal = newSeal(null);
    await saveSeal(target.client, seal);
    return seal;
  }
  const claim = await claimTarget(target);
  const seal = newSeal(null, await finishWithoutSource(claim.client, CHECKPOINT, signal));
  await sealTarget(claim, seal);
  return seal;
}

/** Runs until it fails or is aborted. The count is saved with its mark, so no write is counted twice. */
export async function watchTask(context: TaskContext): Promise<void> {
  const { target, report, signal } = context;
  let seal = (await readSeal(target.client)) ?? (await sealWithoutSource(context));
  await openTarget(target);
  report({ opened: seal.cutover });
  const feed = await feedOf(context, await context.connectSource(), seal.mark);
  let savedAt = -SAVE_INTERVAL;
  for (;;) {
    const next = await withLateWrites(feed, seal);
    signal.throwIfAborted();
    if (next.cutover !== seal.cutover || performance.now() - savedAt >= SAVE_INTERVAL) {
      await saveSeal(target.client, next);
      savedAt = performance.now();
    }
    seal = next;
    report({ opened: seal.cutover, watching: true });
    await sleep(CHECK_INTERVAL, undefined, { signal });
  }
}

async function withLateWrites(feed: Feed, { cutover, mark }: Seal): Promise<Seal> {
  if (mark === null) return { cutover, mark: await markWrites(feed) };
  try {
    const { writes, mark: next } = await activitySince(feed, mark);
    if (writes.length === 0) return { cutover, mark: next };
    return { cutover: { ...cutover, lateWrites: addWrites(cutover.lateWrites, writes) }, mark: next };
  } catch (error) {
    if (!hasCode(error, 'SourceHistoryLost')) throw error;
    return { cutover: { ...cutover, hasGap: true }, mark: await markWrites(feed) };
  }
}
