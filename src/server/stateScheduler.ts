/** Takes the scheduled state backups, in the control plane that holds the schedule's lease. */

import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { StateSchedule } from '../api/state.ts';
import { asBelayError } from '../base/error.ts';
import { REVOCATION_KIND } from '../base/revocations.ts';
import { CLOCK_TOLERANCE } from '../base/uncertainTimes.ts';
import { MINUTE, type Millis } from '../base/units.ts';
import type { Engine } from '../engine/engine.ts';
import { keyOf } from '../engine/informer.ts';
import type { TaskRun } from '../engine/tasks.ts';
import { keyId } from '../security/seal.ts';
import type { ApiDeps } from './deps.ts';
import { stateFolder } from './features/state/folder.ts';
import { dueAt, SCHEDULE_KEY, SCHEDULE_KIND, type StoredSchedule } from './features/state/schedule.ts';
import { backUpState, withTemporaryFile } from './stateBackup.ts';

interface Deps extends Pick<ApiDeps, 'store' | 'secrets' | 'masterKey' | 'clock' | 'log'> {
  readonly engine: Pick<Engine, 'tasks' | 'informer'>;
  readonly installation: string;
  readonly storeUrl: string;
  readonly dataDir: string;
}

/** Adds the tasks that back up the control plane's state, and each revocation at once. Call it before the engine opens. */
export function scheduleStateBackups(deps: Deps): void {
  const { tasks, informer } = deps.engine;
  tasks.add({ name: 'state backup', kind: SCHEDULE_KIND, run: (run) => backUpIfDue(deps, run) });
  const wake = tasks.add({
    name: 'revocations',
    kind: SCHEDULE_KIND,
    run: (run) => copyRevocations(deps, run),
  });
  informer.onChange(({ after }) => {
    if (after?.kind === REVOCATION_KIND) for (const schedule of informer.all(SCHEDULE_KIND)) wake(schedule);
  });
}

/** The next state backup has the records too, and reports a storage that keeps failing. */
async function copyRevocations(
  deps: Deps,
  { object, signal }: TaskRun<typeof SCHEDULE_KIND>,
): Promise<Millis | null> {
  const { engine, installation, masterKey: key, clock, log } = deps;
  const records = engine.informer.all(REVOCATION_KIND).map(({ spec }) => spec);
  if (records.length === 0) return null;
  try {
    const { uploadRevocations } = await import('./features/state/files.ts');
    await uploadRevocations(await stateFolder(deps, object.spec), { installation, records, key }, signal);
    return null;
  } catch (error) {
    if (signal.aborted) return null;
    log.warn('cannot copy the revocations', {
      storage: object.spec.storage,
      error: asBelayError(error).message,
    });
    return clock.now() + MINUTE;
  }
}

async function backUpIfDue(
  deps: Deps,
  { object, fence, signal }: TaskRun<typeof SCHEDULE_KIND>,
): Promise<Millis | null> {
  const { store, clock, log } = deps;
  const { uid } = object.metadata;
  const schedule = await store.get(keyOf(object));
  if (schedule?.metadata.uid !== uid) return null;
  const attempt = { request: schedule.spec.request, keyId: keyId(deps.masterKey) };
  const due = dueAt(schedule, attempt.keyId);
  // An attempt that was made while the clock was ahead does not put off the next.
  const attemptedAt = Date.parse(schedule.status?.failure?.at ?? schedule.status?.last?.at ?? '');
  if (due > clock.now() && attemptedAt <= clock.now() + CLOCK_TOLERANCE) return due;
  let value: StoredSchedule['status'];
  try {
    value = { ...attempt, last: await backUp(deps, schedule, signal) };
  } catch (error) {
    if (signal.aborted) return null;
    const { message: cause, fix } = asBelayError(error);
    const message = fix === undefined ? cause : `${cause}; ${fix}`;
    log.warn('state backup failed', { error: message });
    value = { ...schedule.status, ...attempt, failure: { message, at: new Date(clock.now()).toISOString() } };
  }
  await store.commit({ fence, status: [{ key: keyOf(schedule), uid, value }] });
  return clock.now();
}

async function backUp(
  deps: Deps,
  { metadata, spec }: StoredSchedule,
  signal: AbortSignal,
): Promise<StateSchedule['last']> {
  const { masterKey: key } = deps;
  const { backupName, uploadBackup } = await import('./features/state/files.ts');
  const folder = await stateFolder(deps, spec);
  const at = deps.clock.now();
  const name = backupName(deps.installation, at, key);
  const scratch = resolve(
    deps.dataDir,
    `.state-upload${metadata.name === SCHEDULE_KEY.name ? '' : `-${metadata.name}`}`,
  );
  // A crash leaves its copy behind.
  await rm(scratch, { recursive: true, force: true });
  const sizeBytes = await withTemporaryFile(scratch, async (file) => {
    await backUpState(deps.storeUrl, file, { duringRestores: true });
    return uploadBackup(folder, { file, name, key, keepDays: spec.keepDays }, signal);
  });
  return { name, at: new Date(at).toISOString(), sizeBytes };
}
