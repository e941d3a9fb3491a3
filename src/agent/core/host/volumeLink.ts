/**
 * Puts a link to another directory in the place of a volume, `volumes/ID`.
 *
 * The link is prepared as `volumes/ID.next`. The complete files then get their final name, a directory at `volumes/ID` becomes
 * `volumes/ID.old`, and the link takes its place. After a crash, `settleLink` keeps the old place if it still has the volume.
 */

import { existsSync, lstatSync, readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { attempt } from '../../../base/attempt.ts';
import { renameDurablySync } from '../../../system/durable.ts';
import { syncFolder } from '../../../system/files.ts';
import { OWNER_FILE } from '../layout.ts';

const nextLink = (folder: string): string => `${folder}.next`;
export const oldPlace = (folder: string): string => `${folder}.old`;
/** These entries of `volumes` belong to a move, and are no volumes. */
export const isPartOfMove = (name: string): boolean => /\.(next|old)$/.test(name);

/** Where a move puts the volume. The name tells it from a user's own link, whose files Belay does not delete. */
export const placeIn = (directory: string, folder: string): string =>
  join(directory, `belay-${basename(folder)}`);

export const linkTarget = (path: string): string | null => attempt(() => readlinkSync(path), null);

/** The directory to which Belay has moved the volume; null if it has not. */
export function movedTo(folder: string): string | null {
  const target = linkTarget(folder);
  return target !== null && target === placeIn(dirname(target), folder) ? target : null;
}

export const hasVolume = (folder: string): boolean => existsSync(join(folder, OWNER_FILE));

/** Comes first, so that the switch needs no space on the old disk. */
export function prepareLink(folder: string, target: string): void {
  dropLink(folder);
  symlinkSync(target, nextLink(folder));
  syncFolder(dirname(folder));
}

/** Must precede a start on the old files, because it keeps an outdated copy from ever taking their place. */
function dropLink(folder: string): void {
  rmSync(nextLink(folder), { force: true });
  syncFolder(dirname(folder));
}

/** `files` is the volume itself, or a complete and flushed copy. No process may be using either. */
export function switchLink(folder: string, files: string, target: string): void {
  renameDurablySync(files, target);
  if (lstatSync(folder, { throwIfNoEntry: false })?.isDirectory())
    renameDurablySync(folder, oldPlace(folder));
  renameDurablySync(nextLink(folder), folder);
}

/** Completes or reverts a move that is not running, and says where the volume is. It is `missing` while its disk is. */
export function settleLink(folder: string, target: string): 'old' | 'new' | 'missing' {
  if (linkTarget(folder) === target) return 'new';
  if (!hasVolume(folder) && linkTarget(nextLink(folder)) === target && hasVolume(target)) {
    renameDurablySync(nextLink(folder), folder);
    return 'new';
  }
  if (!existsSync(folder) && hasVolume(oldPlace(folder))) renameDurablySync(oldPlace(folder), folder);
  if (!hasVolume(folder)) return 'missing';
  dropLink(folder);
  return 'old';
}
