/** Follows a physical restore. mongod is down, so its progress is read from the storage. */
import { setTimeout as sleep } from 'node:timers/promises';
import { requireMetadata } from '../../../../backup/pbm/layout.ts';
import { stateOf } from '../../../../backup/pbm/metadata.ts';
import { endOf, storedEntries } from '../../../../backup/pbm/replay/inspect.ts';
import { SettingsChanges } from '../../../../backup/pbm/replay/settingsChanges.ts';
import { forEachCommitted } from '../../../../backup/pbm/replay/transactions.ts';
import { withStorage } from '../../../../backup/storage/open.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { operationOf } from '../../../../collections/oplog/operation.ts';
import type { BackupJob } from '../../../../protocol/backups.ts';
import type { StorageTarget } from '../../../../protocol/storage.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import type { JobResult } from '../queue/queue.ts';
import type { JobContext, Polled } from './context.ts';
import { readStoredRecord, setsOf, settingsAfter } from './settings.ts';
import { storageConfig } from './storageConfig.ts';

const INTERVAL: Millis = 2 * SECOND;
/** PBM writes a heartbeat every two minutes. */
const HEARTBEAT_LIMIT: Millis = 5 * MINUTE;
/** pbm-agent also exits after a success, shortly before or after the storage shows it. */
const EXIT_GRACE: Millis = 30 * SECOND;

/** PBM does not replay changes of the cluster's settings. The job reports their values, and the control plane sets them. */
export async function recordTargetSettings(
  context: JobContext,
  { backup, time, skipChecks }: Extract<BackupJob, { kind: 'restore' }>,
): Promise<void> {
  if (time === undefined || skipChecks) return;
  context.progress('reading the oplog');
  await context.access.withStorage(async (files) => {
    const record = await readStoredRecord(files, backup);
    if (record === null) return;
    const meta = await requireMetadata(files, backup);
    const changes = new SettingsChanges();
    await forEachCommitted(storedEntries(files, { meta, time }, setsOf(meta)[0] ?? ''), (entry, ts) => {
      if (ts > endOf({ meta }) && entry.text('op') !== 'n') changes.add(operationOf(entry), false);
    });
    context.save({
      request: { ...context.entry().request, settings: await settingsAfter(files, meta, record, changes) },
    });
  });
}

interface Description {
  readonly status?: string;
  readonly error?: string;
  readonly replsets?: readonly { readonly nodes?: readonly { readonly error?: string }[] }[] | null;
}

/**
 * After `partlyDone`, every replica set has the backup's files, and the members that failed need an initial sync. The oplog
 * may be missing, because PBM can replay it on the primary alone.
 */
export function resultOf({ status = '', error, replsets }: Description, time: Millis | undefined): JobResult {
  const failed = replsets?.flatMap(({ nodes = [] }) => nodes).find((node) => node.error);
  return {
    state: status === 'partlyDone' && time === undefined ? 'succeeded' : stateOf(status),
    message: error || failed?.error || status,
  };
}

/**
 * PBM tries to connect to a mongod that has exited for 5 to 25 minutes, and may then report only a timeout. It is not
 * interrupted, because the other members can still succeed.
 */
const withMongodFailure = (message: string, failure: string | null): string =>
  failure === null
    ? message
    : `PBM's temporary mongod failed (${failure}), which PBM notices within 25 minutes; PBM reported: ${message}`;

/** `describe-restore` keeps reporting the last stage of a restore whose agents have died. */
export function physicalRestoreCheck(
  context: JobContext,
  storage: StorageTarget,
  time: Millis | undefined,
): () => Promise<Polled<JobResult>> {
  let lastBeat: string | null = null;
  return async () => {
    const { opid = '', request } = context.entry();
    const { name = '' } = request;
    await sleep(INTERVAL);
    const early = await context.collections.progress('restore', opid).catch(() => undefined);
    if (early?.status === 'error') return { value: { state: 'failed', message: early.error ?? '' } };
    const output = await context.process.cli(['describe-restore', name, '--config'], {
      storage: storageConfig(storage, (await context.process.build()).version),
    });
    const description: Description = JSON.parse(output);
    const { status } = description;
    if (!status) throw new Error('the storage has no record of the restore');
    const value = resultOf(description, time);
    const explained = (message: string): string => withMongodFailure(message, context.process.mongodFailure);
    if (value.state === 'failed') return { value: { ...value, message: explained(value.message) } };
    if (value.state !== 'running') return { value };
    if (!context.process.alive)
      return { waiting: explained(`pbm-agent ended at stage ${status}`), limit: EXIT_GRACE };
    const previous = lastBeat;
    lastBeat = await withStorage(storage, context.signal, async (files) =>
      String(await bounded(systemClock, files.read(`.pbm.restore/${name}/cluster.hb`), MINUTE)),
    );
    // A wait without a limit restarts the timer.
    return lastBeat === previous
      ? { waiting: explained(`at stage ${status} since PBM's last heartbeat`), limit: HEARTBEAT_LIMIT }
      : { waiting: explained(status) };
  };
}
