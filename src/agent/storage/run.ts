/** Runs a storage command on this host. */

import { randomUUID } from 'node:crypto';
import { HOUR, MINUTE, type Millis } from '../../base/units.ts';
import {
  type PbmStorage,
  type StorageCommand,
  type StorageResult,
  storageLocation,
} from '../../protocol/pbm.ts';
import { bounded, systemClock } from '../clock.ts';
import { Redactor } from '../pbm/redact.ts';
import { deleteBackups, listBackups } from './backups.ts';
import { directoryFiles, type StorageFiles } from './files.ts';
import { verifyBackup } from './verify.ts';

const DENIED: readonly unknown[] = [401, 403, 'EACCES', 'EPERM', 'EROFS'];

const VERIFY_LIMIT: Millis = 12 * HOUR;
/** How long a finished check waits to be collected. */
const RESULT_KEPT: Millis = 10 * MINUTE;
const verifications = new Map<string, Promise<StorageResult>>();

export const openStorage = async (storage: PbmStorage, signal: AbortSignal): Promise<StorageFiles> =>
  storage.type === 's3'
    ? (await import('./s3.ts')).s3Files(storage, signal)
    : directoryFiles(storage.path, signal);

/** Verifying may take longer than a command can. It continues in the background, and the same command collects the result. */
export async function runStorageCommand(
  command: StorageCommand,
  timeoutMillis: Millis,
  fenced?: AbortSignal,
): Promise<StorageResult> {
  if (command.kind !== 'verify') return run(command, timeoutMillis, fenced);
  const key = JSON.stringify(command);
  const forget = (): unknown => verifications.get(key) === running && verifications.delete(key);
  const running: Promise<StorageResult> =
    verifications.get(key) ??
    run(command, VERIFY_LIMIT).finally(() => setTimeout(forget, RESULT_KEPT).unref());
  verifications.set(key, running);
  const result = await bounded(systemClock, running, timeoutMillis * 0.8).catch(() => null);
  if (result !== null) forget();
  return (
    result ?? {
      ok: false,
      code: 'StorageUnavailable',
      pending: true,
      message: `still reading backup ${command.backup} and its oplog`,
    }
  );
}

async function run(
  command: StorageCommand,
  timeoutMillis: Millis,
  fenced?: AbortSignal,
): Promise<StorageResult> {
  const { storage } = command;
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, ...(fenced ? [fenced] : [])]);
  let files: StorageFiles | undefined;
  try {
    files = await openStorage(storage, signal);
    // A call to an unresponsive network mount cannot be aborted.
    return await bounded(systemClock, dispatch(files, command), timeoutMillis);
  } catch (error) {
    const { name, message, code, $metadata } = error as NodeJS.ErrnoException & {
      $metadata?: { httpStatusCode?: number };
    };
    const status = $metadata?.httpStatusCode;
    const reason = status === undefined ? message || code : `${name} (HTTP ${status}): ${message}`;
    return {
      ok: false,
      code: DENIED.includes(status ?? code) ? 'StorageAccessDenied' : 'StorageUnavailable',
      message: new Redactor().add(storage).message(`${storageLocation(storage)}: ${reason}`),
    };
  } finally {
    ended.abort();
    files?.close?.();
  }
}

async function dispatch(files: StorageFiles, command: StorageCommand): Promise<StorageResult> {
  if (command.kind === 'verify') return verifyBackup(files, command);
  if (command.kind === 'list') return { ok: true, found: await listBackups(files) };
  if (command.kind === 'check') await check(files);
  else await deleteBackups(files, command.kind === 'purge' ? undefined : command.backup);
  return { ok: true, found: [] };
}

async function check(files: StorageFiles): Promise<void> {
  const key = `.belay-check-${randomUUID()}`;
  // Listing comes first, because some services create a missing bucket on the first write.
  await files.list(`${key}/`)[Symbol.asyncIterator]().next();
  try {
    await files.write(key, key);
    if (String(await files.read(key)) !== key) throw new Error('a test file could not be read back');
  } finally {
    await files.remove(key);
  }
}
