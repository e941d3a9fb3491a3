// @module-tag restore
/** A restore saves the last oplog itself, while PBM has yet to notice that slicing is off. */
import { expect, onTestFinished, test } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { contents, insert, ONE_MEMBER, restore, untilRestore } from '../../support/restores.ts';
import { nextBackup, snapshotPolicy, startWithPassword } from '../../support/snapshotRestores.ts';

test('the writes just before a restore can be restored, although PBM saves the oplog only every hour', async () => {
  const stack = await startWithPassword();
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    maintenance: { interruption: 'Allowed' },
    ...snapshotPolicy('disk', true, '1h'),
  });
  const backups = new Backups(db);
  const backup = await nextBackup(db);
  await backups.untilSummary(({ pitr }) => pitr === 'Running');
  await insert(db, 'shop.orders', [1]);
  const time = Math.ceil(Date.now() / 1000) * 1000;
  await stack.until(() => Date.now() > time + 1000, 'the next second');
  await insert(db, 'shop.orders', [2]);
  await restore(db, 'back', { backup });
  expect((await untilRestore(stack, 'back')).message).not.toContain('oplog');
  expect(await contents(db)).toEqual({});

  const pointInTime = new Date(time).toISOString();
  await untilSaved(db, backup, pointInTime);
  await restore(db, 'forward', { backup, pointInTime });
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});
