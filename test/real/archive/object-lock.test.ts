/** An agent's storage commands on locked buckets of MinIO, with the permissions that the manual lists. It starts no MongoDB. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { inBatches, listFiles } from '../../../src/backup/storage/files.ts';
import { withStorage } from '../../../src/backup/stored/run.ts';
import { DAY, MINUTE } from '../../../src/base/units.ts';
import type { S3Storage } from '../../../src/protocol/storage.ts';
import { nextSecond } from '../../support/bank.ts';
import { startCountingProxy } from '../../support/countingProxy.ts';
import { permissionsIn, startMinio, type TestMinio } from '../../support/minio.ts';
import { range } from '../../support/restores.ts';
import { runStorageCommand } from '../../support/storageCommands.ts';

const WRITER = permissionsIn('storages', 'second-storage');
const KEYS = ['a/1', 'a/2', 'b/1'];
let writer: Awaited<ReturnType<TestMinio['keysWith']>>;
let minio: TestMinio;
let buckets = 0;

beforeAll(async () => {
  minio = await startMinio();
  writer = await minio.keysWith(WRITER);
});
afterAll(() => minio?.close());

async function filledBucket(mode: 'GOVERNANCE' | 'COMPLIANCE', days: number): Promise<string> {
  const Bucket = `bucket${buckets++}`;
  await minio.lockBucket(Bucket, mode, days);
  await withStorage(minio.storage(Bucket), AbortSignal.timeout(MINUTE), (files) =>
    inBatches(KEYS, (key) => files.write(key, key)),
  );
  return Bucket;
}

const extend = (storage: S3Storage) =>
  runStorageCommand({ kind: 'extendLocks', storage, folders: ['a', 'b'] }, MINUTE);

const locksIn = (Bucket: string) =>
  inBatches(KEYS, async (Key) => {
    const head = await minio.admin.headObject({ Bucket, Key });
    return `${head.ObjectLockMode} ${Math.round((Number(head.ObjectLockRetainUntilDate) - Date.now()) / DAY)}`;
  });

test.for([
  ['COMPLIANCE', 10, 'COMPLIANCE', 'COMPLIANCE 37', true],
  ['COMPLIANCE', 60, 'COMPLIANCE', 'COMPLIANCE 60', true],
  ['GOVERNANCE', 10, 'GOVERNANCE', 'GOVERNANCE 37', true],
  ['GOVERNANCE', 60, 'GOVERNANCE', 'GOVERNANCE 60', true],
  ['GOVERNANCE', 10, 'COMPLIANCE', 'GOVERNANCE 37', false],
  ['GOVERNANCE', 60, 'COMPLIANCE', 'GOVERNANCE 60', false],
  ['GOVERNANCE', 10, 'COMPLIANCE', 'COMPLIANCE 37', true],
  ['GOVERNANCE', 60, 'COMPLIANCE', 'COMPLIANCE 37', true],
  ['COMPLIANCE', 10, 'GOVERNANCE', 'COMPLIANCE 37', true],
] as const)('from %s for %i days to %s for 37: %s, with bypass %s', async ([from, days, to, lock, ok]) => {
  const bucket = await filledBucket(from, days);
  await minio.lockBucket(bucket, to, 37);
  const { endpointUrl, refuseHeader, close } = await startCountingProxy(minio);
  onTestFinished(close);
  // MinIO grants a bypass to compliance mode without the permission for it.
  if (!ok) refuseHeader('x-amz-bypass-governance-retention');
  expect(await extend({ ...minio.storage(bucket, writer), endpointUrl })).toMatchObject({
    ok,
    lockedUntil: expect.any(Number),
  });
  expect(await locksIn(bucket)).toEqual([lock, lock, lock]);
});

test('a file that cannot be locked is named, and does not stop the others', async () => {
  const bucket = await filledBucket('COMPLIANCE', 10);
  await minio.lockBucket(bucket, 'COMPLIANCE', 37);
  const storage = minio.storage(
    bucket,
    await minio.keysWith(WRITER, { Action: ['s3:PutObjectRetention'], Resource: ['arn:aws:s3:::*/a/1'] }),
  );
  expect(await extend(storage)).toEqual({
    ok: false,
    code: 'StorageAccessDenied',
    message: expect.stringMatching(/cannot lock a\/1: AccessDenied.*s3:PutObjectRetention/),
  });
  expect(await locksIn(bucket)).toEqual(['COMPLIANCE 10', 'COMPLIANCE 37', 'COMPLIANCE 37']);
  expect(await runStorageCommand({ kind: 'protection', storage }, MINUTE)).toHaveProperty('protection', {
    versioning: 'Enabled',
    lock: { mode: 'COMPLIANCE', days: 37 },
    keysCanDelete: false,
  });
});

test('asOf shows what an ordinary listing showed then, over several pages and after an extension', async () => {
  const bucket = await filledBucket('COMPLIANCE', 10);
  const now = minio.storage(bucket);
  const contentsOf = (storage: S3Storage) =>
    withStorage(storage, AbortSignal.timeout(5 * MINUTE), async (files) => {
      const listed = await listFiles(files, '');
      return (
        await inBatches(listed, async ({ key, size }) => `${key} ${size} ${await files.read(key)}`)
      ).sort();
    });
  const change = (keys: readonly string[], text: string, isKept: (index: number) => boolean) =>
    withStorage(now, AbortSignal.timeout(5 * MINUTE), async (files) => {
      await inBatches(keys, (key) => files.write(key, text));
      await inBatches(
        keys.filter((_, i) => !isKept(i)),
        (key) => files.remove(key),
      );
    });
  const keys = range(520).map((i) => `a/é +%&${i}`);
  await change(keys, 'first', (i) => i % 50 === 0);
  await change(keys.slice(0, 5), 'second', (i) => i !== 2);
  const [before, asOf] = [await contentsOf(now), await nextSecond()];
  await nextSecond();
  await extend(now);
  await change([...KEYS, ...keys.slice(0, 9), 'c/new'], 'later', (i) => i % 2 === 0);

  const reader = minio.storage(bucket, await minio.keysWith(permissionsIn('bucket-recovery')));
  expect(before).toHaveLength(17);
  expect(await contentsOf({ ...reader, asOf, readOnly: true })).toEqual(before);
});

test('keys that cannot read versions are told the permissions', async () => {
  const reader = minio.storage(await filledBucket('COMPLIANCE', 10), await minio.keysWith(['s3:GetObject']));
  const storage = { ...reader, asOf: await nextSecond(), readOnly: true };
  for (const kind of ['check', 'list', 'record'] as const)
    expect(await runStorageCommand({ kind, storage }, MINUTE)).toMatchObject({
      code: 'StorageAccessDenied',
      message: expect.stringContaining('allow s3:ListBucketVersions and s3:GetObjectVersion'),
    });
});
