/** Recovers a database from the earlier versions in a locked bucket of MinIO, with the permissions that the manual lists. */
import { copyFile, link, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { hourOf, segmentKey } from '../../../src/backup/archive/layout.ts';
import { inBatches, listFiles } from '../../../src/backup/storage/files.ts';
import { s3Files } from '../../../src/backup/storage/s3.ts';
import { HOUR, SECOND } from '../../../src/base/units.ts';
import { timestampAt } from '../../../src/collections/oplog/timestamp.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { applyS3Storage, Backups, untilStatus } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { startCountingProxy } from '../../support/countingProxy.ts';
import { Database } from '../../support/database.ts';
import { permissionsIn, startMinio } from '../../support/minio.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { installRclone } from '../../support/remoteStorages.ts';
import { contents, insert, ONE_MEMBER, range } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION } from '../../support/snapshots.ts';

const DAYS = Number(process.env['BELAY_BUCKET_DAYS'] ?? 1);
const bucket = 'locked';
const positionAt = (time: number) => ({ ts: timestampAt(time), term: 1n });

/** Gives each 10 s a merged segment, by linking MinIO's own file of a deleted object. Uploads would take hours. */
async function addMergedSegments(directory: string, template: string, end: number): Promise<void> {
  for (const hour of range(24 * DAYS)) {
    // A file has a limited number of links.
    const source = `${template}.${hour}`;
    await copyFile(template, source);
    await inBatches(range(360), async (index) => {
      const time = end - hour * HOUR - index * 10 * SECOND;
      const segment = {
        timeline: 0,
        start: positionAt(time),
        end: positionAt(time + 10 * SECOND),
        plainBytes: 1,
      };
      const object = join(directory, segmentKey('shop', segment, 'abcdef', 1));
      await mkdir(object, { recursive: true });
      await link(source, join(object, 'xl.meta'));
    });
  }
}

test(
  `an emptied bucket with ${DAYS} days of versions gives the database back`,
  async () => {
    const rclone = await installRclone();
    const minio = await startMinio();
    const proxy = await startCountingProxy(minio);
    let stack = await startWithoutPbm();
    onTestFinished(async () => void (await Promise.all([stack.stop(), proxy.close(), minio.close()])));
    const service = { bucket, endpointUrl: proxy.endpointUrl, caPem: minio.caPem };
    await minio.lockBucket(bucket, 'COMPLIANCE', 37);
    const writer = await minio.keysWith(permissionsIn('storages', 'second-storage'));
    await applyS3Storage(stack, { ...service, ...writer }, 'locked', { extendLocks: true, ...ENCRYPTION });
    const spec = { ...ONE_MEMBER, version: MONGODB, maintenance: { interruption: 'Allowed' } };
    const db = await Database.create(stack, 'shop', { ...spec, ...windowPolicy('locked') });
    const name = await nextBackup(db);
    const { prefix = '' } = await new Backups(db).finished(name);
    await insert(db, 'shop.orders', range(100));
    await untilSaved(db, name, await nextSecond().then(nextSecond));
    expect(await untilStatus(stack, 'backupstorages', 'locked', () => true)).toMatchObject({
      warnings: [],
      protection: { keysCanDelete: false, protectedUntil: expect.any(String) },
    });
    await stack.stop();

    const files = s3Files(minio.storage(bucket, writer), new AbortController().signal);
    await files.write('merged', 'x').then(() => files.remove('merged'));
    const asOf = await nextSecond();
    await nextSecond();
    await inBatches(await listFiles(files, ''), ({ key }) => files.remove(key));
    const end = Date.now() - HOUR;
    await addMergedSegments(
      join(minio.data, bucket, prefix),
      join(minio.data, bucket, 'merged/xl.meta'),
      end,
    );
    const Prefix = `${prefix}/${hourOf('shop', positionAt(end - HOUR))}`;
    const { Versions, DeleteMarkers } = await minio.admin.listObjectVersions({ Bucket: bucket, Prefix });
    expect([Versions?.length, DeleteMarkers?.length]).toEqual([360, 360]);

    stack = await startWithoutPbm(['local'], rclone);
    proxy.requests.length = 0;
    const reader = await minio.keysWith(permissionsIn('bucket-recovery'));
    await applyS3Storage(stack, { ...service, ...reader }, 'before', { asOf, readOnly: true, ...ENCRYPTION });
    const recover = () => stack.belay(['restore', 'recover', 'shop', '--storage', 'before']);
    let result = await recover();
    while (result.err.includes('the listing continues where it stopped')) result = await recover();
    expect(result.code, result.err).toBe(0);
    expect(await contents(new Database(stack, 'shop', {}))).toEqual({ 'shop.orders': range(100) });
    const prefixes = proxy.requests.flatMap(({ line }) => /[?&]prefix=([^&]*)/.exec(line)?.[1] ?? []);
    expect(prefixes.filter((each) => [Prefix, prefix, `${prefix}/restic`].includes(each))).toEqual([Prefix]);
  },
  HOUR,
);
