/** Follows a physical restore. mongod is down, so its progress is read from the storage. */
import { setTimeout as sleep } from 'node:timers/promises';
import { stateOf } from '../../backup/pbmMetadata.ts';
import { directoryFiles } from '../../backup/storage/files.ts';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { PbmStorage } from '../../protocol/pbm.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import type { JobContext, JobResult, Polled } from './context.ts';
import { storageConfig } from './storageConfig.ts';

const INTERVAL: Millis = 2 * SECOND;
/** PBM writes a heartbeat every two minutes. */
const HEARTBEAT_LIMIT: Millis = 5 * MINUTE;
/** pbm-agent also exits after a success, shortly before or after the storage shows it. */
const EXIT_GRACE: Millis = 30 * SECOND;

/** `describe-restore` keeps reporting the last stage of a restore whose agents have died. */
export function physicalRestoreCheck(
  context: JobContext,
  storage: PbmStorage,
): () => Promise<Polled<JobResult>> {
  let lastBeat: string | null = null;
  return async () => {
    const {
      opid = '',
      request: { name = '' },
    } = context.entry();
    await sleep(INTERVAL);
    const early = await context.collections.progress('restore', opid).catch(() => undefined);
    if (early?.status === 'error') return { value: { state: 'failed', message: early.error ?? '' } };
    const output = await context.process.cli(['describe-restore', name, '--config'], {
      storage: storageConfig(storage, (await context.process.build()).version),
    });
    const { status, error } = JSON.parse(output) as { status?: string; error?: string };
    if (!status) throw new Error('the storage has no record of the restore');
    // partlyDone: every replica set has the data, and the members that failed need an initial sync.
    const state = status === 'partlyDone' ? 'succeeded' : stateOf(status);
    if (state !== 'running') return { value: { state, message: error ?? status } };
    if (!context.process.alive) return { waiting: `pbm-agent ended at stage ${status}`, limit: EXIT_GRACE };
    const previous = lastBeat;
    lastBeat = await readHeartbeat(storage, name, context.signal);
    // A wait without a limit restarts the timer.
    return lastBeat === previous
      ? { waiting: `at stage ${status} since PBM's last heartbeat`, limit: HEARTBEAT_LIMIT }
      : { waiting: status };
  };
}

async function readHeartbeat(storage: PbmStorage, name: string, signal: AbortSignal): Promise<string> {
  const files =
    storage.type === 's3'
      ? (await import('../../backup/storage/s3.ts')).s3Files(storage, signal)
      : directoryFiles(storage.path, signal);
  try {
    return String(await bounded(systemClock, files.read(`.pbm.restore/${name}/cluster.hb`), MINUTE));
  } finally {
    files.close?.();
  }
}
