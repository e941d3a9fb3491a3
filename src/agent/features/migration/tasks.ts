/** The two tasks of a migration's job: copying until the cutover, and watching the source afterwards. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { succeeds } from '../../../base/attempt.ts';
import { BelayError, hasCode } from '../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { isSelected } from '../../../migration/catalog/databases.ts';
import { openFeed } from '../../../migration/feed/feed.ts';
import { finishWithoutSource } from '../../../migration/finish.ts';
import { copyLastChanges, runMigration } from '../../../migration/run.ts';
import type { MigrationInput, MigrationResult } from '../../../migration/types.ts';
import type {
  CutoverRecord,
  MigrationControls,
  MigrationJob,
  MigrationReport,
} from '../../../protocol/migration.ts';
import { LISTED_NAMES } from '../../../protocol/migrationProgress.ts';
import { bounded, systemClock } from '../../../system/clock.ts';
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
import { withLateWrites } from './lateWrites.ts';
import type { Target } from './target.ts';

/** A target has one copy, so its checkpoint needs no other name. */
const CHECKPOINT = 'migration';
const CHECK_INTERVAL: Millis = 5 * SECOND;
const SAVE_INTERVAL: Millis = MINUTE;
/** A forced cutover gives the source up if it does not answer, or if the last round makes no progress, for this long. */
const FORCED_CONNECT_LIMIT: Millis = 5 * SECOND;
const FORCED_STALL_LIMIT: Millis = 20 * SECOND;

export interface TaskContext {
  readonly job: MigrationJob;
  readonly member: string;
  readonly target: Target;
  /** The client is closed when the job ends. */
  readonly connectSource: () => Promise<MongoClient>;
  readonly controls: () => MigrationControls;
  readonly cutover: CutoverRequest;
  readonly report: (change: Partial<MigrationReport>) => void;
  readonly signal: AbortSignal;
}

const newRecord = (fields: Partial<CutoverRecord>): CutoverRecord => ({
  at: Date.now(),
  forced: true,
  incomplete: [],
  lateWrites: [],
  hasGap: false,
  areAllListed: true,
  ...fields,
});

const engineInput = (
  { job, member, signal }: TaskContext,
  claim: Claim,
): Pick<MigrationInput, 'id' | 'runner' | 'target' | 'databases' | 'signal'> => ({
  id: CHECKPOINT,
  runner: member,
  target: claim.client,
  databases: { include: job.include, exclude: job.exclude },
  signal,
});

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
  const { mark, risks } = await copyUntilCutover(context, claim, await context.connectSource());
  await confirmWriteBlock(claim.client);
  signal.throwIfAborted();
  if (!cutover.commit())
    throw new BelayError('MigrationInterrupted', 'a cutover was given up after its last round');
  report({ closed: false });
  const seal = { cutover: newRecord({ forced: false, ...(risks && { risks }) }), mark };
  await sealTarget(claim, seal);
  return seal;
}

async function copyUntilCutover(
  context: TaskContext,
  claim: Claim,
  source: MongoClient,
): Promise<MigrationResult> {
  const { cutover } = context;
  const unblocked = new AbortController();
  // The copy itself notices every other failure.
  const check = (): Promise<void> =>
    confirmWriteBlock(claim.client).catch((error: unknown) => {
      if (hasCode(error, 'WritesUnblocked')) unblocked.abort(error);
    });
  const timer = setInterval(check, CHECK_INTERVAL).unref();
  // A run that began with the cutover would trust the last round of an earlier run, whatever was written since.
  let hasStarted = false;
  return runMigration({
    ...engineInput(context, claim),
    source,
    goal: () => ({
      phase: hasStarted && cutover.isActive ? 'cutover' : 'follow',
      waitsForClients: cutover.waitsForClients,
      ignoredWrites: context.controls().ignoredWrites,
      bytesPerSecond: context.controls().bytesPerSecond,
    }),
    report: (progress) => {
      hasStarted ||= progress.stage !== 'starting';
      context.report({ progress });
    },
    signal: AbortSignal.any([context.signal, unblocked.signal]),
  }).finally(() => clearInterval(timer));
}

/** Copies the changes that the source still gives, until the cutover's timeout. */
async function copyWhatIsReachable(context: TaskContext, claim: Claim): Promise<void> {
  const timedOut = new AbortController();
  await copyLastChanges({
    ...engineInput(context, claim),
    source: await bounded(systemClock, context.connectSource(), FORCED_CONNECT_LIMIT),
    goal: () => ({ phase: 'follow' }),
    report: () => void (context.cutover.isActive || timedOut.abort()),
    signal: AbortSignal.any([context.signal, timedOut.signal]),
    stallLimit: FORCED_STALL_LIMIT,
  });
}

/** For a forced cutover, and for data that a restore has replaced since the cutover. */
async function sealByForce(context: TaskContext): Promise<Seal> {
  const { target } = context;
  if (!(await hasCopy(target.client))) {
    const seal = { cutover: newRecord({}), mark: null };
    await saveSeal(target.client, seal);
    return seal;
  }
  const claim = await claimTarget(target);
  // No failure of the source may keep the database closed. The changes that were not copied are reported as late writes.
  if (context.cutover.isActive) await succeeds(copyWhatIsReachable(context, claim));
  const { incomplete, position } = await finishWithoutSource(engineInput(context, claim));
  const cutover = newRecord({ incomplete: incomplete.slice(0, LISTED_NAMES) });
  const seal = { cutover, mark: null, copiedUntil: position };
  await sealTarget(claim, seal);
  return seal;
}

/** Runs until it fails or is aborted. The count is saved with its mark, so no write is counted twice. */
export async function watchTask(context: TaskContext): Promise<void> {
  const { job, target, report, signal } = context;
  let seal = (await readSeal(target.client)) ?? (await sealByForce(context));
  await openTarget(target);
  report({ opened: seal.cutover });
  const source = { client: await context.connectSource(), includes: (db: string) => isSelected(job, db) };
  const feed = await openFeed(source, (seal.mark?.position ?? seal.copiedUntil)?.kind);
  let savedAt = -SAVE_INTERVAL;
  for (;;) {
    const next = await withLateWrites(feed, target.client, seal);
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
