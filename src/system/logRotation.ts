/** Keeps log files from filling their disk. */
import { existsSync, renameSync, statSync, truncateSync } from 'node:fs';
import { type Bytes, MIB } from '../base/units.ts';

export const LOG_LIMIT: Bytes = 64 * MIB;
export const LOGS_KEPT = 3;

const isFull = (log: string): boolean => (statSync(log, { throwIfNoEntry: false })?.size ?? 0) >= LOG_LIMIT;

/** Renames a log that is too large, and keeps a few older ones. `reopen` makes its writer open a new file. */
export function rotateLog(log: string, reopen: () => void): void {
  if (!isFull(log)) return;
  for (let age = LOGS_KEPT; age > 1; age--) {
    if (existsSync(`${log}.${age - 1}`)) renameSync(`${log}.${age - 1}`, `${log}.${age}`);
  }
  renameSync(log, `${log}.1`);
  reopen();
}

/** Empties a file that is too large, for a writer that appends to it and cannot reopen it. */
export function truncateLog(log: string): void {
  if (isFull(log)) truncateSync(log);
}
