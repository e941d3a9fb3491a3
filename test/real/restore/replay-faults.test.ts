/** A release of PBM that replays the oplog wrongly, and reports success. */
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Moment, Workload } from '../../../src/selftest/workload.ts';
import { scratch } from '../../support/agent/scratch.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { EQUAL, restoreAndCompare, untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { type Fault, faultyPbm } from '../../support/faultyPbm.ts';
import { pbmBuild, pbmEnvironment } from '../../support/pbm.ts';
import { insert, ONE_MEMBER, PITR_ON_DISK } from '../../support/restores.ts';
import { Stack } from '../../support/stack.ts';

const bin = scratch();
let stack: Stack;
let db: Database;
let setFault: ReturnType<typeof faultyPbm>;
let backup: string;
let moment: Moment;

beforeAll(async () => {
  setFault = faultyPbm(await pbmBuild(), bin.path);
  const PATH = [bin.path, process.env['PATH']].join(delimiter);
  stack = await Stack.start({ env: { ...(await pbmEnvironment()), PATH } });
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: join(stack.dir, 'backups') }),
  );
  db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    ...PITR_ON_DISK,
  });
  backup = (await new Backups(db).untilSummary(({ pitr }) => pitr === 'Running')).lastSuccessful!.name;
  moment = await db.withClient(async (client) => {
    const items = client.db('shop').collection<{ _id: number | string; n: number }>('items');
    await items.createIndex({ n: 1 });
    for (let n = 1; n <= 200; n++) {
      await items.insertOne({ _id: n, n });
      await items.updateOne({ _id: 'counter' }, { $inc: { n: 1 } }, { upsert: true });
    }
    return new Workload(client, 0).moment();
  }, 'backup');
  await insert(db, 'shop.later', [1]);
  await untilSaved(db, backup, moment.time);
});
afterAll(async () => {
  await stack?.stop();
  bin.remove();
});

function restoreWith(fault: Fault): ReturnType<typeof restoreAndCompare> {
  setFault(fault, join(stack.dir, 'backups'));
  return restoreAndCompare(db, { backup, pointInTime: moment.time }, moment.state);
}

test('a restore fails and the live data stays if PBM reorders the oplog', async () => {
  expect(await restoreWith('reorder')).toEqual({
    refusal: expect.stringMatching('a document of shop.items .* has other values than in the source'),
    differences: [],
  });
  await db.ready();
});

test('the same restore succeeds without a fault', async () => {
  expect(await restoreWith('none')).toEqual(EQUAL);
});
