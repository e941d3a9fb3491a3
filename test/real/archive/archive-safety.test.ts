/** The safety backup of a database with a recovery window, on a host that cannot install PBM. */
import { globSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import {
  contents,
  insert,
  ONE_MEMBER,
  restore,
  restoreDocument,
  untilRestore,
} from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let base: string;

beforeAll(async () => {
  stack = await startWithoutPbm();
  db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy(),
  });
  base = await nextBackup(db);
  await insert(db, 'shop.marks', [1]);
});
afterAll(() => stack?.stop());

test('prepared data that does not start is rolled back from a safety snapshot', async () => {
  await stack.apply(restoreDocument(db, 'broken', { backup: base, previousData: 'Backup' }));
  await untilRestore(stack, 'broken', ({ stage }) => stage === 'takeSafetyBackup');
  for (const file of globSync(`${stack.agentDir()}/volumes/*/kept/[0-9]*/WiredTiger.wt`))
    writeFileSync(file, 'corrupt');
  const { state, message } = await untilRestore(stack, 'broken');
  expect([state, message]).toEqual(['Failed', expect.stringContaining('rolled back to the previous data')]);
  await db.ready();
  // Unlike the system users, the application would notice a write block.
  await db.withClient((client) =>
    client.db('shop').collection<{ _id: number }>('marks').insertOne({ _id: 2 }),
  );
  expect(await contents(db)).toEqual({ 'shop.marks': [1, 2] });
});

test('a restore is undone from its safety snapshot', async () => {
  await restore(db, 'back', { backup: base, previousData: 'Backup' });
  expect((await untilRestore(stack, 'back')).message).not.toContain('not encrypted');
  expect(await contents(db)).toEqual({});
  await restore(db, 'undo', { undo: 'back' });
  expect(await contents(db)).toEqual({ 'shop.marks': [1, 2] });
});
