/** Files that are whole or not there: written aside, synced, then renamed. */

import { randomBytes } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { attempt, succeeds } from '../base/attempt.ts';
import { BelayError } from '../base/error.ts';
import { BLOCKING_DISK, directoriesAbove, renameDurablySync } from './durable.ts';
import { isOnHangingDisk, refuseHangingDisk } from './hangingDisks.ts';
import { withReserve } from './reserve.ts';

/** Only the agent's user may read it. */
export const PRIVATE = 0o600;
export const PUBLIC = 0o644;

/**
 * Replaces a file: after return it survives a power cut, and nobody ever sees half of it. Secrets get mode 0600, before
 * the first byte. Errors: `DiskFull`, `DiskHanging`, `FileNotWritten` (all later).
 */
export function atomicWrite(path: string, data: string, mode: number = PUBLIC): void {
  replace(path, data, mode, 'file and name');
}

/**
 * Replaces a file that is no record but made from others, or that means nothing after a power cut: nobody ever sees half
 * of it, the end of this process loses nothing, and no disk is waited for. Errors: as `atomicWrite`.
 */
export function derivedWrite(path: string, data: string, mode: number = PUBLIC): void {
  replace(path, data, mode, 'nothing');
}

/** By path, the texts that `backgroundWrite` has yet to write. */
const unwritten = new Map<string, { readonly data: string; readonly mode: number }>();
let writing: Promise<void> = Promise.resolve();

/**
 * Replaces a file of notes that is written again and again, without waiting for a disk that may have begun to hang. `readText` sees
 * the text at once. A failure loses it, and so may a kill of this process.
 */
export function backgroundWrite(path: string, data: string, mode: number = PUBLIC): void {
  if (!unwritten.has(path)) writing = writing.then(() => writeLatest(path));
  unwritten.set(path, { data, mode });
}

export const backgroundWritesEnded = (): Promise<void> => writing;

async function writeLatest(path: string): Promise<void> {
  const aside = `${path}.tmp`;
  for (let note = unwritten.get(path); note !== undefined; note = unwritten.get(path)) {
    const replaced = writeFile(aside, note.data, { mode: note.mode }).then(() => rename(aside, path));
    await succeeds(replaced.catch(() => rm(aside)));
    if (unwritten.get(path) === note) unwritten.delete(path);
  }
}

/** What is on the disk when it returns: `file`: after a power cut there is the old one or the new one, whole. */
export type Synced = 'file and name' | 'file' | 'nothing';

function replace(path: string, data: string, mode: number, synced: Synced): void {
  refuseHangingDisk(path);
  const write = (): void => writeAndRename(path, data, mode, synced);
  // Derived files are written before every start, so a crash loop would use up the reserve.
  if (synced === 'nothing') write();
  else withReserve(path, write);
}

function writeAndRename(path: string, data: string, mode: number, synced: Synced): void {
  const aside = `${path}.${randomBytes(4).toString('hex')}.tmp`;
  try {
    const file = openSync(aside, 'wx', mode);
    try {
      // Unlike writeSync, this fails when only a part fits on the disk.
      writeFileSync(file, data);
      if (synced !== 'nothing') fsyncSync(file);
    } finally {
      closeSync(file);
    }
    (synced === 'file and name' ? renameDurablySync : renameSync)(aside, path);
  } catch (failure) {
    removeQuietly(aside);
    throw fileError(path, failure);
  }
}

/** Skips an unchanged file, unless it is too open: Kubernetes makes files group-writable, and mongod rejects such a keyfile. */
export function derivedWriteIfChanged(path: string, data: string, mode: number = PUBLIC): void {
  if (readText(path) !== data || (statSync(path).mode & 0o777 & ~mode) !== 0) derivedWrite(path, data, mode);
}

export function writeJson(
  path: string,
  value: unknown,
  mode: number = PUBLIC,
  synced: Synced = 'file and name',
): void {
  replace(path, `${JSON.stringify(value)}\n`, mode, synced);
}

/** The file's text, or null when there is none. */
export function readText(path: string): string | null {
  try {
    return unwritten.get(path)?.data ?? readFileSync(path, 'utf8');
  } catch (failure) {
    if ((failure as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw fileError(path, failure);
  }
}

/** The parsed file, or null when there is none or it is no JSON (a damaged file must not stop all other members). */
export function readJson(path: string): unknown {
  const text = readText(path);
  if (text === null) return null;
  return attempt(() => JSON.parse(text), null);
}

/** Makes a folder and those above it; durable when it returns, unless it holds only what can be made again. */
export function makeFolder(path: string, mode = 0o700, synced: 'name' | 'nothing' = 'name'): void {
  if (existsSync(path)) return;
  refuseHangingDisk(path);
  try {
    const first = mkdirSync(path, { recursive: true, mode }) ?? path;
    if (synced === 'name') BLOCKING_DISK.flushDirectories(directoriesAbove(path, dirname(first)));
  } catch (failure) {
    throw fileError(path, failure);
  }
}

/** The last bytes of a file as text, from a line's beginning; empty when there is none. */
export function readTail(path: string, bytes: number): string {
  try {
    const { size } = statSync(path);
    const file = openSync(path, 'r');
    try {
      const start = Math.max(0, size - bytes);
      const buffer = Buffer.alloc(size - start);
      readSync(file, buffer, 0, buffer.length, start);
      const text = buffer.toString('utf8');
      return start === 0 ? text : text.slice(text.indexOf('\n') + 1);
    } finally {
      closeSync(file);
    }
  } catch {
    return '';
  }
}

export const syncFolder = (path: string): void => BLOCKING_DISK.flushDirectories([path]);

export function removeQuietly(path: string): void {
  try {
    if (!isOnHangingDisk(path)) unlinkSync(path);
  } catch {
    // Not there is what was wanted; anything else shows at the next use.
  }
}

function fileError(path: string, failure: unknown): BelayError {
  const { code, message } = failure as NodeJS.ErrnoException;
  if (code === 'ENOSPC' || code === 'EDQUOT') {
    return new BelayError('DiskFull', `no space left on the disk for ${path}`, {
      fix: 'Free space on this disk or expand it; Belay recovers automatically.',
      cause: failure,
    });
  }
  return new BelayError('FileNotWritten', message, { cause: failure });
}

/** Nothing is in the folder, or there is none. */
export function isEmpty(path: string): boolean {
  return attempt(() => statSync(path).isDirectory() && readdirSync(path).length === 0, true);
}
