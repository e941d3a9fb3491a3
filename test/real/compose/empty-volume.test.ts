/** A container with an empty volume, whose backups are on S3. Its application keeps running throughout. The tests build on each other. */
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { listFiles, type StorageFiles } from '../../../src/backup/storage/files.ts';
import { s3Files } from '../../../src/backup/storage/s3.ts';
import { type Engine, HOST_ADDRESS, noEngine, startEngine } from '../../support/compose/engine.ts';
import { Example } from '../../support/compose/example.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';

describe.skipIf(noEngine)('an empty volume', () => {
  let engine: Engine;
  let example: Example;
  let s3: TestS3;
  let bucket: StorageFiles;

  beforeAll(async () => {
    [engine, s3] = [await startEngine(), await startS3({ names: [HOST_ADDRESS] })];
    bucket = s3Files(s3.storage(), new AbortController().signal);
    example = new Example(engine);
    await example.run('./prepare.sh');
    example.edit('belay.yaml', '"8.0"', `"${MONGODB_7}"`);
    example.edit('belay.yaml', /^( +)backup:/m, '$1dataSource: {storage: backups, optional: true}\n$&');
    // As the example's comments say.
    example.edit('belay.yaml', / {2}type: Filesystem\n.*\n/, '');
    example.edit('belay.yaml', /# (?=type: S3|bucket|endpointUrl|credentialsSecretRef)/g, '');
    example.edit('belay.yaml', 'belay-backups', s3.bucket);
    const endpoint = `${await engine.forward(s3.endpointUrl)}\n  caBundle: ${JSON.stringify(s3.caPem)}`;
    example.edit('belay.yaml', 'https://s3.example.com', endpoint);
    for (const key of ['accessKeyId', 'secretAccessKey'] as const) {
      writeFileSync(example.file(`secrets/s3.${key}`), s3[key], { mode: 0o644 });
      example.edit('compose.yaml', 'backup-password]', `s3.${key}, backup-password]`);
      example.edit('compose.yaml', /$/, `  s3.${key}:\n    file: secrets/s3.${key}\n`);
    }
    await example.run('docker compose up --wait');
    await example.untilWriting();
  });
  afterAll(async () => {
    await s3?.close();
    await engine?.stop();
  });

  /** The health check fails, and the application has had no write acknowledged since the database stopped. */
  async function expectUnavailable(message: RegExp): Promise<void> {
    await example.untilLogged(message);
    expect((await example.attempt('docker compose exec mongo belay health')).code).not.toBe(0);
    expect(await example.record()).toBe(0);
  }

  /** The keys in the newest directory, which the last recovery began. */
  async function newestFiles(): Promise<readonly { key: string; size: number }[]> {
    const files = await listFiles(bucket, 'default/');
    const sinceOf = (key: string): string => /-(\w+)-continued\//.exec(key)?.[1] ?? '';
    const newest = files
      .map(({ key }) => sinceOf(key))
      .sort()
      .at(-1);
    return files.filter(({ key }) => sinceOf(key) === newest);
  }

  test('waits for a hanging storage, and then restores every write', async () => {
    await example.deleteVolume();
    s3.freeze(true);
    await example.run('docker compose up --detach mongo');
    await expectUnavailable(/cannot be searched for backups of shop/).finally(() => s3.freeze(false));
    await example.untilLogged(/^ready: /m);
    await example.expectAllOrders();
  });

  test('refuses a wrong password', async () => {
    await example.deleteVolume();
    const password = example.read('secrets/backup-password');
    example.edit('secrets/backup-password', password, 'a-different-password');
    expect((await example.attempt('docker compose up --wait mongo')).code).not.toBe(0);
    await expectUnavailable(/password of the BackupStorage does not open/);
    await example.run('docker compose rm --stop --force mongo');
    example.edit('secrets/backup-password', 'a-different-password', password);
  });

  test('does not return to an earlier generation when the latest has lost its snapshot', async () => {
    // The continuation would stand in for the snapshot, so it goes too.
    const keys = (await newestFiles()).flatMap(({ key }) => (key.endsWith('.snapshot.json') ? key : []));
    const metadata = await Promise.all(keys.map((key) => bucket.read(key)));
    for (const key of keys) await bucket.remove(key);
    await example.run('docker compose up --detach mongo');
    await expectUnavailable(/has later writes, but no complete snapshot.*--start-from shop-/s);
    await example.run('docker compose rm --stop --force mongo');
    for (const [index, key] of keys.entries()) await bucket.write(key, metadata[index] ?? '');
  });

  test('stays unhealthy after a failed restore, and tries again when the damage is repaired', async () => {
    const packs = (await newestFiles()).filter(({ key }) => key.includes('/restic/data/'));
    const { key, size } = packs.reduce((a, b) => (a.size > b.size ? a : b));
    const intact = (await bucket.read(key)) ?? Buffer.alloc(0);
    await bucket.write(key, Buffer.from(intact).fill(0, 0, Math.floor(size / 2)));
    await example.run('docker compose up --detach mongo');
    await expectUnavailable(/the restore of shop failed/);
    await bucket.write(key, intact);
    await example.run('docker compose restart --no-deps mongo && docker compose up --wait mongo');
    await example.expectAllOrders();
  });
});
