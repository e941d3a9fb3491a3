/** The control plane is lost while PBM restores a logical backup, with writes blocked. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  contents,
  insert,
  ONE_MEMBER,
  restoreDocument,
  startWithDisk,
  untilRestore,
} from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';
import { killControlPlane, restoreControlPlane, takeStateBackup } from '../../support/stateRestores.ts';

let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await startWithDisk();
  db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    version: MONGODB_7,
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  await insert(db, 'shop.marks', [1]);
  await backUp(db, 'first');
});
afterAll(() => stack?.stop());

test.each(['before', 'during'])(
  'with a state from %s the restore, the running client can write again',
  (when) =>
    db.withClient(async (client) => {
      const write = (_id: number) =>
        client.db('shop').collection<{ _id: number }>('marks').insertOne({ _id });
      await write(2);
      const earlierState = await takeStateBackup(stack, `${when}-earlier`);
      await stack.apply(restoreDocument(db, when, { backup: 'first' }));
      await untilRestore(
        stack,
        when,
        ({ stage, pbmName }) => stage === 'restoreData' && pbmName !== undefined,
      );
      await killControlPlane(stack);

      await restoreControlPlane(stack, when === 'before' ? earlierState : await takeStateBackup(stack, when));
      await db.change({});
      await write(3);
      expect(await contents(db)).toEqual({ 'shop.marks': [1, 3] });
    }),
);
