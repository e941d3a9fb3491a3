/** Damaged logical backups. The tests build on each other. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups, documentOf } from '../../support/backups.ts';
import { restoreAndCompare } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let file: string;
let intact: Buffer;

const refused = (text: string) => ({ refusal: expect.stringContaining(text), differences: [] });

beforeAll(async () => {
  stack = await Stack.start({ env: await pbmEnvironment() });
  await stack.apply(
    documentOf('BackupStorage', 'local', { type: 'Filesystem', path: join(stack.dir, 'backups') }),
  );
  db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    backup: { storage: 'local', schedules: PBM_SCHEDULES },
  });
  backups = new Backups(db);
  await insert(db, 'shop.orders', range(20_000));
});
afterAll(() => stack?.stop());

test('a database warns until it has a backup', async () => {
  expect(await stack.run('describe', 'mongodb', 'orders')).toContain('no usable backup');
  const { destination, pbmName } = await backups.take('first');
  await backups.untilDatabase(({ warnings }) => !warnings.join().includes('no usable backup'));
  file = `${destination}/${pbmName}/orders/shop.orders.s2`;
  intact = readFileSync(file);
});

test('a drill marks a backup with a flipped bit', async () => {
  writeFileSync(
    file,
    intact.map((byte, at) => (at === 1_000 ? byte ^ 1 : byte)),
  );
  expect(await stack.belay(['backup', 'drill', 'orders'])).toMatchObject({ code: 1 });
  expect(await backups.condition('LastBackupDrillFailed')).toContain('shop.orders.s2');
  expect(await stack.run('backup', 'list')).toMatch(/first +orders +DrillFailed/);
});

test('a truncated backup is refused before any data changes, and is shown as damaged', async () => {
  writeFileSync(file, intact.subarray(0, intact.length / 2));
  expect(await restoreAndCompare(db, { backup: 'first' }, {})).toEqual(
    refused('shop.orders.s2 is missing or damaged; no data was changed'),
  );
  await backups.condition('LastBackupDamaged');
});
