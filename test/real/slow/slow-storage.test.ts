/** S3 stops during a snapshot. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import {
  applyPassword,
  checkRepository,
  ENCRYPTION,
  SNAPSHOT,
  suspendRestic,
} from '../../support/snapshots.ts';
import { kill, Stack } from '../../support/stack.ts';

let stack: Stack;
let s3: TestS3;
let backups: Backups;

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), Stack.start({ env: await pbmEnvironment() })]);
  await applyPassword(stack);
  await applyS3Storage(stack, s3, 'main', ENCRYPTION);
  const db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    backup: { storage: 'main' },
  });
  backups = new Backups(db);
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test("a snapshot shows the storage's error, and continues when the storage is back", async () => {
  await backups.request('cut', SNAPSHOT);
  const firstPass = await suspendRestic(stack, '--force');
  await s3.stop();
  kill(firstPass, 'SIGCONT');
  await backups.until('cut', ({ message = '' }) => /retrying after a storage error: .*refused/.test(message));
  await backups.condition('StorageUnavailable');
  await s3.start();
  const { state, message, prefix } = await backups.finished('cut');
  expect(state, message).toBe('Succeeded');
  await backups.condition('Configured');
  await checkRepository(stack, s3.storage(prefix));
});
