// @module-tag real-periods
/** Snapshots of a three-member replica set on S3, with real restic and PBM. The tests build on each other. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parseOplogFiles } from '../../../src/backup/pbm/layout.ts';
import { readSnapshotMetadata } from '../../../src/backup/snapshots/metadata.ts';
import { openStorage } from '../../../src/backup/stored/run.ts';
import { MIB } from '../../../src/base/units.ts';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { applyS3Storage, Backups, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { resticBuild } from '../../support/restic.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import {
  addBlobs,
  applyPassword,
  ENCRYPTION,
  forcePassword,
  lockedMembers,
  PASSWORD,
  suspendHold,
  suspendRestic,
} from '../../support/snapshots.ts';
import { commandOf, freePorts, kill, LONG, ROOT, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: 2 * LONG, hookTimeout: 4 * LONG });

const BLOBS = 40;
const POLICY = {
  storage: 'main',
  schedules: [{ name: 'yearly', cron: '0 0 29 2 *', type: 'snapshot' }, ...PBM_SCHEDULES],
  pitr: { enabled: true, oplogSpan: '3s' },
};

let stack: Stack;
let s3: TestS3;
let database: Database;
let backups: Backups;
let base: string;
let second: BackupStatus;

beforeAll(async () => {
  [s3, stack] = await Promise.all([startS3(), Stack.start({ env: await pbmEnvironment() })]);
  await applyPassword(stack);
  await applyS3Storage(stack, s3, 'main', ENCRYPTION);
  database = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3 });
  backups = new Backups(database);
  await addBlobs(database, BLOBS);
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('with a snapshot schedule, the base of point-in-time recovery is a snapshot of a secondary', async () => {
  const before = stack.mongods();
  await database.change({ backup: POLICY });
  const { restorable, lastSuccessful } = await backups.untilSummary(
    (summary) => summary.restorable.length > 0,
  );
  base = lastSuccessful?.name ?? '';
  const { snapshot, restoreTo } = await backups.finished(base);
  expect(restorable).toEqual([{ from: restoreTo, to: expect.any(String) }]);
  expect(await database.member({ name: snapshot?.member ?? '' })).toMatchObject({ state: 'SECONDARY' });
  expect(snapshot?.addedBytes).toBeGreaterThan((BLOBS * MIB) / 2);
  expect((await s3.keys()).join()).not.toContain('.pbm.json');
  expect(stack.mongods()).toEqual(before);
});

test('the member has a maintenance lock only under fsyncLock, and majority writes continue', async () => {
  const held = async (): Promise<string> => stack.run('maintenance', 'nodes', '-o', 'json');
  await addBlobs(database, 1);
  await database.underWrites(async (writer) => {
    const created = stack.run('backup', 'create', 'orders', '--type', 'snapshot', '--name', 'second');
    const lockedPass = await suspendHold(stack);
    expect(await held()).toContain('fsyncLock for a snapshot');
    expect(await lockedMembers(database)).toBe(1);
    await writer.proceeds();
    expect(
      await backups.until('second', ({ message = '' }) => message.includes('under fsyncLock')),
    ).toMatchObject({
      progress: { totalBytes: expect.any(Number) },
    });
    kill(lockedPass, 'SIGCONT');
    const upload = await suspendRestic(stack, '--tag=');
    await stack.until(
      async () => !(await held()).includes('for a snapshot'),
      'the end of the maintenance lock',
    );
    expect(await lockedMembers(database)).toBe(0);
    kill(upload, 'SIGCONT');
    expect(await created).toContain('Succeeded');
  });
  expect(await held()).not.toContain('for a snapshot');
  expect(await lockedMembers(database)).toBe(0);
  second = await backups.finished('second');
  const first = await backups.finished(base);
  expect(await stack.run('backup', 'describe', 'second')).toMatch(/Under lock +\d/);
  expect(second.snapshot?.member).toBe(first.snapshot?.member);
  expect(second.snapshot?.addedBytes).toBeLessThan(first.snapshot?.addedBytes ?? 0);
  await backups.untilSummary(({ lastSuccessful }) => lastSuccessful?.name === 'second');
  const headers = { authorization: `Bearer ${stack.server.token}` };
  const metrics = await (await fetch(`${stack.server.url}/api/v1/metrics`, { headers })).text();
  const sample = (name: string): number =>
    Number(new RegExp(`^${name}\\{.*\\} (.+)$`, 'm').exec(metrics)?.[1]);
  expect(sample('belay_snapshot_added_bytes')).toBe(second.snapshot?.addedBytes);
  expect(sample('belay_snapshot_locked_seconds')).toBeCloseTo((second.snapshot?.lockedMillis ?? 0) / 1000);
});

test('deleting the oldest snapshot prunes the repository, and keeps the oplog that the next one needs', async () => {
  const chunks = async (): Promise<ReturnType<typeof parseOplogFiles>> => parseOplogFiles(await s3.keys());
  const [oldest] = await chunks();
  await backups.until('second', ({ restorableUntil }) => restorableUntil !== undefined);
  await backups.delete(base);
  await stack.until(async () => (await chunks())[0]?.key !== oldest?.key, 'old oplog deleted');
  await backups.untilSummary(({ restorable }) => restorable[0]?.from === second.restoreTo);
  expect((await chunks())[0]?.start_ts.t).toBeLessThan(Date.parse(second.restoreTo ?? '') / 1000);
  expect(await s3.keys(`${second.prefix}/restic/snapshots/`)).toEqual([
    `${second.prefix}/restic/snapshots/${second.snapshot?.id}`,
  ]);
});

test('the commands of the manual get the data with plain restic and mongod', async () => {
  const [, script = ''] =
    /```sh\n(restic .*?)```/s.exec(readFileSync(`${ROOT}/docs/tasks/bucket-recovery.md`, 'utf8')) ?? [];
  const files = await openStorage(s3.storage(second.prefix), AbortSignal.timeout(LONG));
  const metadata = await readSnapshotMetadata(files, second.pbmName ?? '').finally(() => files.close?.());
  const cwd = mkdtempSync(path.join(stack.dir, 'plain-'));
  writeFileSync(path.join(cwd, 'ca.pem'), s3.caPem);
  const [port] = await freePorts(1);
  const programs = [(await resticBuild()).executable, commandOf(stack.mongods()[0] ?? 0)[0] ?? ''];
  const env = {
    PATH: [...programs.map((program) => path.dirname(program)), process.env['PATH']].join(':'),
    HOME: cwd,
    RESTIC_REPOSITORY: `s3:${s3.endpointUrl}/${s3.bucket}/${second.prefix}/restic`,
    RESTIC_PASSWORD: PASSWORD,
    RESTIC_CACERT: 'ca.pem',
    AWS_ACCESS_KEY_ID: s3.accessKeyId,
    AWS_SECRET_ACCESS_KEY: s3.secretAccessKey,
    ID: metadata?.id,
    DATA_PATH: metadata?.path,
    PORT: String(port),
  };
  const shell = spawn('sh', ['-ec', script], {
    cwd,
    env,
    detached: true,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const client = new MongoClient(`mongodb://127.0.0.1:${port}`, { serverSelectionTimeoutMS: LONG });
  try {
    const count = client.db('live').collection('blobs').countDocuments();
    expect(await Promise.race([count, once(shell, 'exit')])).toBe(BLOBS + 1);
  } finally {
    if (shell.pid !== undefined) kill(-shell.pid);
    await client.close();
  }
});

test('the password is in no log, journal entry or status', async () => {
  const logs = readdirSync(stack.dir).filter((file) => file.endsWith('.log'));
  const shown = [
    ...logs.map((file) => readFileSync(path.join(stack.dir, file), 'utf8')),
    JSON.stringify([await database.journal(), await database.status(), second]),
  ].join();
  expect(shown).toContain('lockSnapshot');
  expect(shown).not.toContain(PASSWORD);
});

test('a kept snapshot outlives its database, and takes the repository with it even without the password', async () => {
  await stack.server.api.request('DELETE', objectPath('mongodb', 'default', 'orders'), {
    query: { keepBackups: 'true' },
  });
  await stack.untilGone('orders');
  await expect(
    stack.server.api.request('DELETE', objectPath('secrets', 'default', 'snapshot-password')),
  ).rejects.toThrow('holds the password of snapshot second');
  await expect(applyPassword(stack, 'another password')).rejects.toThrow('does not open');
  await forcePassword(stack, 'other');
  expect((await backups.until('second', ({ problem }) => problem !== undefined)).problem).toEqual({
    reason: 'Damaged',
    message: expect.stringContaining('password'),
  });
  await backups.delete('second');
  await expect.poll(() => s3.keys()).toEqual([]);
  await untilStatus<{ usage?: { bytes: number } }>(
    stack,
    'backupstorages',
    'main',
    ({ usage }) => usage?.bytes === 0,
  );
});
