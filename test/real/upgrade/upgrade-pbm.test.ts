// @module-tag backup
/** An installation of Belay 0.7.0, which ran PBM for every database with backups, and kept the S3 keys in each. */
import { expect, onTestFinished, test } from 'vitest';
import { applyKeys, applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { collectionsWith } from '../../support/exposedKeys.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { installRelease } from '../../support/release.ts';
import { contents, insert, ONE_MEMBER, restore, WITH_PITR } from '../../support/restores.ts';
import { startS3 } from '../../support/s3.ts';
import { Stack } from '../../support/stack.ts';

test('PBM stops or loses the keys, no member restarts, and the alert lasts until the keys are new', async () => {
  const [executable, env, s3] = await Promise.all([installRelease('0.7.0'), pbmEnvironment(), startS3()]);
  onTestFinished(() => s3.close());
  const stack = await Stack.start({ executable, env });
  onTestFinished(() => stack.stop());
  await applyS3Storage(stack, s3, 's3');
  await applyS3Storage(stack, s3, 'second', { prefix: 'second' });
  const [idle, saving] = await Promise.all([
    Database.create(stack, 'idle', { ...ONE_MEMBER, backup: { storage: 's3' } }),
    Database.create(stack, 'saving', { ...ONE_MEMBER, ...WITH_PITR }),
  ]);
  const [idleBackups, savingBackups] = [new Backups(idle), new Backups(saving)];
  await insert(idle, 'shop.orders', [1]);
  await Promise.all([idleBackups.take('old'), savingBackups.take('copy', { storage: 'second' })]);
  const { restorable } = await savingBackups.untilSummary(({ restorable }) => restorable.length > 0);
  const withKeys = (db: Database): Promise<readonly string[]> =>
    collectionsWith(db, [s3.secretAccessKey], false);
  expect(await withKeys(saving)).toEqual(['pbmBackups', 'pbmCmd', 'pbmConfig']);
  const pids = stack.mongods();

  await stack.upgrade();
  await stack.until(async () => (await idleBackups.agents()).length === 0, 'no pbm-agent');
  await savingBackups.untilProblem('StorageKeysExposed');
  for (const db of [idle, saving])
    await expect.poll(() => withKeys(db), { timeout: stack.patience }).toEqual([]);
  await idleBackups.untilProblem('StorageKeysExposed');
  for (const name of ['s3', 'second'])
    await applyKeys(stack, name, s3.spareKeys.accessKeyId, s3.spareKeys.secretAccessKey);
  for (const backups of [idleBackups, savingBackups])
    await backups.untilDatabase(({ problems = [] }) =>
      problems.every(({ code }) => code !== 'StorageKeysExposed'),
    );
  const rotated = Date.now();
  const summary = await savingBackups.untilSummary(({ restorable }) =>
    restorable.some(({ to }) => Date.parse(to) > rotated + 5000),
  );
  expect([summary.restorable.map(({ from }) => from), stack.mongods()]).toEqual([
    [restorable[0]?.from],
    pids,
  ]);
  await savingBackups.delete('copy');

  await insert(idle, 'shop.orders', [2]);
  await restore(idle, 'back', { backup: 'old' });
  expect(await contents(idle)).toEqual({ 'shop.orders': [1] });
  expect(await collectionsWith(idle, [s3.secretAccessKey, s3.spareKeys.secretAccessKey])).toEqual([]);
  expect(await collectionsWith(saving, [s3.spareKeys.secretAccessKey])).toEqual([]);
}, 600_000);
