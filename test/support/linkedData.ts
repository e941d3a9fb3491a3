/** Moves parts of a data directory to another disk, as an administrator does when a disk fills up. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { MemberStatus } from '../../src/model/kinds/mongodbStatus.ts';
import type { Database } from './database.ts';
import { dataDirectoryOf } from './hosts.ts';
import { kill } from './stack.ts';

/** A directory on another file system than the tests' own. */
export const otherDisk = (): string => mkdtempSync('/dev/shm/belay-disk-');

/** Returns the new place of the file or directory. No mongod may be writing to it. */
export function moveOut(path: string, disk: string): string {
  const target = join(mkdtempSync(join(disk, 'part-')), 'files');
  execFileSync('cp', ['--archive', '--sparse=always', path, target]);
  rmSync(path, { recursive: true });
  return target;
}

export function linkOut(path: string, disk: string): string {
  const target = moveOut(path, disk);
  symlinkSync(target, path);
  return target;
}

/** Lets `change` work on the data directory of a frozen member, and kills the member. Returns when its next process runs. */
export async function whileStopped<T>(
  db: Database,
  member: MemberStatus,
  change: (dataPath: string) => T,
): Promise<T> {
  const pid = db.pidOf(member)!;
  const dataPath = dataDirectoryOf(pid);
  kill(pid, 'SIGSTOP');
  try {
    return change(dataPath);
  } finally {
    kill(pid);
    await db.stack.until(() => (db.pidOf(member) ?? pid) !== pid, `a new process of ${member.name}`);
  }
}
