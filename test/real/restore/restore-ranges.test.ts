import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Moment, Workload } from '../../../src/selftest/workload.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { EQUAL, restoreAndCompare, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { installRelease } from '../../support/release.ts';
import { insert, ONE_MEMBER, range, restore, untilRestore, WITH_PITR } from '../../support/restores.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let base: string;
let moment: Moment;
let duringRestore: string;

/** The ranges, once a backup after this call has oplog. */
async function laterRanges() {
  const now = new Date().toISOString();
  const summary = await backups.untilSummary(
    ({ restorable, lastSuccessful: last }) =>
      last !== undefined && last.restoreTo > now && (restorable.at(-1)?.to ?? '') > last.restoreTo,
  );
  return summary.restorable;
}

beforeAll(async () => {
  stack = await Stack.start({ executable: await installRelease('0.2.0'), env: await pbmEnvironment() });
  await stack.apply(
    documentOf('BackupStorage', 'local', { type: 'Filesystem', path: join(stack.dir, 'backups') }),
  );
  db = await Database.create(stack, 'orders', ONE_MEMBER);
  backups = new Backups(db);
  await db.withClient(async (client) => {
    const shop = client.db('shop');
    await shop.collection('users_v2').createIndex({ email: 1 }, { unique: true });
    await shop.collection('report').createIndex({ n: 1 });
    await shop.createCollection('strict', { validator: { n: 1 } });
    await shop.createCollection('log', { capped: true, size: 1_048_576 });
    await insert(db, 'shop.log', range(2_000));
    await db.apply({ backup: { ...WITH_PITR.backup, storage: 'local' } });
    base = (await backups.untilSummary(({ lastSuccessful }) => lastSuccessful !== undefined)).lastSuccessful!
      .name;
    await shop.renameCollection('users_v2', 'users');
    await shop.collection('strict').insertOne({ n: 2 }, { bypassDocumentValidation: true });
    await shop
      .collection('log')
      .aggregate([{ $limit: 5 }, { $out: 'report' }])
      .toArray();
    moment = await new Workload(client, 0).moment();
  }, 'backup');
  await untilSaved(db, base, moment.time);
  await restore(db, 'earlier', { backup: base });
  duringRestore = new Date(
    Date.parse(String((await untilRestore(stack, 'earlier')).pbmName)) + 1_000,
  ).toISOString();
  await laterRanges();

  await stack.upgrade();
});
afterAll(() => stack?.stop());

test('a time inside an earlier restore is neither shown nor accepted', async () => {
  const { restorable } = await backups.untilSummary(
    (summary) => summary.restorable[0]?.endReason !== undefined,
  );
  expect(restorable.filter(({ from, to }) => from < duringRestore && duringRestore <= to)).toEqual([]);
  expect(await restoreAndCompare(db, { backup: base, pointInTime: duringRestore }, {})).toEqual({
    refusal: expect.stringContaining('the database was restored'),
    differences: [],
  });
});

test('a rename, $out, an invalid document and capped order are restored from the old files', async () => {
  expect(await restoreAndCompare(db, { backup: base, pointInTime: moment.time }, moment.state)).toEqual(
    EQUAL,
  );
});
