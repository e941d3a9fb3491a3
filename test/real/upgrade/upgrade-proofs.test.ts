// @module-tag snapshot
/** An installation of Belay 0.5.0, which had no proofs, gets its first one. */
import { expect, onTestFinished, test } from 'vitest';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { installRelease } from '../../support/release.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { insert, ONE_MEMBER } from '../../support/restores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

test('the upgrade restarts no member, and BackupReady stays True until the old snapshot is proven', async () => {
  const stack = await Stack.start({
    executable: await installRelease('0.5.0'),
    env: await resticEnvironment(),
  });
  onTestFinished(() => stack.stop());
  await applyPassword(stack);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION }),
  );
  const db = await Database.create(stack, 'shop', {
    ...ONE_MEMBER,
    maintenance: { interruption: 'Allowed' },
  });
  await insert(db, 'shop.orders', [1]);
  await db.change(windowPolicy());
  const backups = new Backups(db);
  const { lastSuccessful } = await backups.untilSummary(({ restorable }) => restorable.length > 0);
  await backups.condition('Configured');
  const pids = stack.mongods();

  await stack.upgrade();
  await backups.untilSummary(({ proof }) => proof?.message.includes('is running') === true);
  await backups.condition('Configured');
  const backupReady = async () => (await db.status()).conditions?.find(({ type }) => type === 'BackupReady');
  const before = await backupReady();
  const { proof } = await backups.untilSummary(({ proof }) => proof?.state === 'Proven');
  expect(proof?.backup).toBe(lastSuccessful?.name);
  expect([await backupReady(), stack.mongods()]).toEqual([before, pids]);
});
