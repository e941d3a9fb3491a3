/** Damages an oplog archive in a directory. */
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { timeOf } from '../../src/collections/oplog/timestamp.ts';
import { segmentsIn, windowPolicy } from './archive.ts';
import { Backups } from './backups.ts';
import { nextSecond } from './bank.ts';
import { untilSaved } from './comparison/restores.ts';
import type { Database } from './database.ts';

/** Keeps the file's size. Returns a function that repairs it. */
export function alter(file: string, from = 0): () => void {
  const intact = readFileSync(file);
  chmodSync(file, 0o600);
  writeFileSync(file, Buffer.from(intact).fill(0, from));
  return () => writeFileSync(file, intact);
}

/** A new time that the archive is past. */
export async function archivedTime(db: Database, backup: string): Promise<string> {
  const pointInTime = await nextSecond();
  await untilSaved(db, backup, pointInTime);
  await untilSaved(db, backup, await nextSecond().then(nextSecond));
  return pointInTime;
}

export async function segmentsWith(
  db: Database,
  path: string,
  pointInTime: string,
): Promise<readonly string[]> {
  const time = Date.parse(pointInTime);
  return (await segmentsIn({ type: 'filesystem', path }, db.name))
    .filter(({ start, end }) => timeOf(start.ts) < time && time <= timeOf(end.ts))
    .map(({ key }) => `${path}/${key}`);
}

/** Runs `work` while the member neither uploads nor lists its archive, so that it cannot repair a damage. */
export async function whileArchiverRests(db: Database, work: () => Promise<void>): Promise<void> {
  await db.change(windowPolicy('disk', { archiveInterval: '10m' }));
  await nextSecond().then(nextSecond).then(nextSecond);
  await new Backups(db).condition('Configured');
  await work();
  await db.change(windowPolicy());
}
