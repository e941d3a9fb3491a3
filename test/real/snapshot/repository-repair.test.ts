/** The repair and deletion of a repository with damaged files or a full disk, on real restic. */

import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type Restic, runRestic } from '../../../src/backup/snapshots/cli.ts';
import { writeSnapshotMetadata } from '../../../src/backup/snapshots/metadata.ts';
import {
  damagedSnapshots,
  prune,
  repairRepository,
  runReading,
  runUnlocked,
} from '../../../src/backup/snapshots/repository.ts';
import { directoryFiles, listFiles } from '../../../src/backup/storage/files.ts';
import { withStorage } from '../../../src/backup/storage/open.ts';
import { deleteBackups } from '../../../src/backup/stored/backups.ts';
import { secret } from '../../../src/base/secret.ts';
import { HOUR, MIB, MINUTE } from '../../../src/base/units.ts';
import type { StorageResult } from '../../../src/protocol/storageCommands.ts';
import { canMount } from '../../support/mounts.ts';
import { startGateway } from '../../support/refusingGateway.ts';
import { resticBuild } from '../../support/restic.ts';
import { startS3 } from '../../support/s3.ts';
import { storageCommands } from '../../support/storageCommands.ts';

const root = fs.mkdtempSync(join(tmpdir(), 'belay-repair-'));
const [data, folder] = [join(root, 'data'), join(root, 'folder')];
const run = { signal: new AbortController().signal };
const ids: Record<string, string> = {};
let restic: Restic;

const filesIn = (directory: string, top = folder): string[] =>
  fs.globSync(`${top}/restic/${directory}/*`).sort();
const damage = (path: string): void => fs.writeFileSync(path, randomBytes(150));

async function backUp(name: string, target = restic, size = MIB): Promise<string> {
  fs.writeFileSync(join(data, 'collection.wt'), randomBytes(size));
  const messages = await runUnlocked(target, ['backup', '--force', `--tag=${name}`, data], run);
  return String(messages.at(-1)?.['snapshot_id']);
}

const remove = (backup: string, { storage, password, build } = restic): Promise<StorageResult> =>
  storageCommands({ restic: async () => build, scratch: root }).run(
    { kind: 'deleteBackup', storage, snapshots: { password }, backup },
    HOUR,
  );

beforeAll(async () => {
  fs.mkdirSync(data);
  const storage = { type: 'filesystem', path: folder } as const;
  restic = {
    build: await resticBuild(),
    storage,
    password: secret('password'),
    workDirectory: join(root, 'work'),
  };
  await runRestic(restic, ['init'], run);
  for (const name of ['snapshot-a', 'snapshot-b']) {
    ids[name] = await backUp(name);
    await writeSnapshotMetadata(directoryFiles(folder, run.signal), {
      ...{ name, id: ids[name], path: data, lastWrite: { seconds: 1, increment: 1, term: 1 } },
      ...{ mongodbVersion: '8.0.23', fcv: '8.0', replicaSet: 'shop', member: 'shop-0' },
      source: { uid: 'uid', name: 'shop', type: 'ReplicaSet', fileLayout: {} },
      ...{ restoredBytes: MIB, addedBytes: MIB, lockedMillis: 1, startedAt: 1, finishedAt: 2 },
    });
  }
  fs.cpSync(folder, join(root, 'intact'), { recursive: true });
});
beforeEach(() => {
  for (const path of [folder, restic.workDirectory]) fs.rmSync(path, { recursive: true, force: true });
  fs.cpSync(join(root, 'intact'), folder, { recursive: true });
});
afterAll(() => fs.rmSync(root, { recursive: true, force: true }));

test('an unreadable lock is removed once no process can hold it, and a live lock stays', async () => {
  const input = Promise.withResolvers<void>();
  async function* waiting(): AsyncGenerator<Buffer> {
    yield Buffer.from('data');
    await input.promise;
  }
  const running = runRestic(restic, ['backup', '--stdin'], { ...run, input: waiting() });
  await expect.poll(() => filesIn('locks').filter((path) => !path.includes('-tmp-'))).toHaveLength(1);
  // restic looks for other locks again shortly after it has written its own.
  await runRestic(restic, ['cat', 'config', '--no-lock'], run);
  const live = filesIn('locks');
  const [old = '', recent = ''] = ['a', 'b'].map((digit) => `${folder}/restic/locks/${digit.repeat(64)}`);
  for (const path of [old, recent]) damage(path);
  fs.utimesSync(old, new Date(), new Date(Date.now() - 2 * HOUR));
  const messages: string[] = [];
  const onWait = (message: string): void => {
    messages.push(message);
    expect(filesIn('locks')).toEqual([...live, recent].sort());
    const now = performance.now.bind(performance);
    const later = vi.spyOn(performance, 'now').mockImplementation(() => now() + 7 * MINUTE);
    onTestFinished(() => later.mockRestore());
  };
  await runUnlocked(restic, ['backup', data], { ...run, onWait });
  expect(messages).toEqual([expect.stringContaining(`restic/locks/${'b'.repeat(64)} cannot be read`)]);
  expect(filesIn('locks')).toEqual(live);
  input.resolve();
  await running;
});

test.each([
  ['damaged', damage],
  ['missing', fs.rmSync],
])('a restore rebuilds a %s index', async (_, spoil) => {
  for (const path of filesIn('index')) spoil(path);
  const target = fs.mkdtempSync(join(root, 'restored-'));
  await runReading(
    restic,
    ['restore', `${ids['snapshot-a']}:${data}`, `--target=${target}`, '--no-lock'],
    run,
  );
  expect(fs.statSync(join(target, 'collection.wt')).size).toBe(MIB);
});

test('a restore rebuilds an index that lists the directories but not the data', async () => {
  const packs = filesIn('data/*').filter((path) => fs.statSync(path).size > MIB / 2);
  const contents = packs.map((path) => fs.readFileSync(path));
  for (const path of packs) fs.rmSync(path);
  await runUnlocked(restic, ['repair', 'index'], run);
  for (const [index, path] of packs.entries()) fs.writeFileSync(path, contents[index]!);
  const target = fs.mkdtempSync(join(root, 'restored-'));
  const restore = ['restore', `${ids['snapshot-a']}:${data}`, `--target=${target}`, '--no-lock'];
  await expect(runRestic(restic, restore, run)).rejects.toThrow('Unknown blob');
  await runReading(restic, restore, run);
  expect(fs.statSync(join(target, 'collection.wt')).size).toBe(MIB);
});

test('a prune repacks although the bucket answers 503 for three seconds', async () => {
  const s3 = await startS3();
  onTestFinished(s3.close);
  let busyUntil: number | undefined;
  let isPruning = false;
  const isBusy = ({ method, url = '' }: IncomingMessage): boolean => {
    if (isPruning && method === 'PUT' && url.includes('/data/')) busyUntil ??= Date.now() + 3000;
    return Date.now() < (busyUntil ?? 0);
  };
  const gateway = await startGateway(s3.endpointUrl, isBusy, [503, 'SlowDown']);
  onTestFinished(gateway.close);
  const bucket = { ...restic, storage: { ...s3.storage(), endpointUrl: gateway.endpointUrl } };
  await runRestic(bucket, ['init'], run);
  // Both snapshots need this file, which shares a pack with one that only the first needs.
  fs.writeFileSync(join(data, 'shared.wt'), randomBytes(3 * MIB));
  onTestFinished(() => fs.rmSync(join(data, 'shared.wt')));
  const first = await backUp('first', bucket, 6 * MIB);
  const second = await backUp('second', bucket, 1);
  await runRestic(bucket, ['forget', first], run);
  isPruning = true;
  expect(await prune(bucket, [second], run)).toBeNull();
  expect(busyUntil).toBeDefined();
  const packs = await withStorage(s3.storage(), run.signal, (files) => listFiles(files, 'restic/data/'));
  expect(packs.reduce((total, { size }) => total + size, 0)).toBeLessThan(4 * MIB);
});

test('a prune keeps a block whose second copy is in a missing pack', async () => {
  const largePacks = (): string[] => filesIn('data/*').filter((path) => fs.statSync(path).size > 2 * MIB);
  const addFile = (name: string, size: number): void => {
    fs.writeFileSync(join(data, name), randomBytes(size));
    onTestFinished(() => fs.rmSync(join(data, name)));
  };
  addFile('shared.wt', 3 * MIB);
  const earlierIndex = filesIn('index');
  const first = await backUp('first', restic, 6 * MIB);
  const [lostPack = ''] = largePacks();
  await runRestic(restic, ['forget', first], run);
  // Without the first snapshot's index, the second stores the file again, in a pack that the prune will rewrite.
  const [firstIndex = ''] = filesIn('index').filter((path) => !earlierIndex.includes(path));
  fs.renameSync(firstIndex, `${firstIndex}.aside`);
  addFile('added.wt', MIB);
  const second = await backUp('second', restic, 8 * MIB);
  fs.renameSync(`${firstIndex}.aside`, firstIndex);
  const needed = await backUp('needed', restic, 1);
  await runRestic(restic, ['forget', second], run);
  fs.rmSync(lostPack);

  expect(await prune(restic, [needed], run)).toBeNull();
  await runRestic(restic, ['check', '--read-data'], run);
  expect(largePacks().map((path) => Math.round(fs.statSync(path).size / MIB))).toEqual([4]);
});

test('a damaged key is set aside if there is another, and named if not', async () => {
  const [key = ''] = filesIn('keys');
  const strays = Array.from({ length: 40 }, () => `${folder}/restic/keys/${randomBytes(32).toString('hex')}`);
  strays.forEach(damage);
  // restic tries the keys in the order of the directory.
  await repairRepository(restic, false, run);
  await runRestic(restic, ['cat', 'config', '--no-lock'], run);
  for (const path of strays) fs.rmSync(path, { force: true });
  damage(key);
  await expect(repairRepository(restic, false, run)).rejects.toThrow(
    `${key.slice(folder.length + 1)} is damaged`,
  );
});

test("a snapshot's damaged file marks only that one, and its data stays until it is deleted", async () => {
  damage(`${folder}/restic/snapshots/${ids['snapshot-a']}`);
  expect(await damagedSnapshots(restic, run)).toEqual([ids['snapshot-a']?.slice(0, 8)]);
  const packs = filesIn('data/*');
  expect(await remove('snapshot-b')).toMatchObject({
    ok: true,
    shortfall: expect.stringContaining('no space was freed'),
  });
  expect([filesIn('data/*'), filesIn('snapshots').length]).toEqual([packs, 1]);
  expect(await remove('snapshot-a')).toMatchObject({ ok: true });
  expect([filesIn('data/*'), filesIn('snapshots')]).toEqual([[], []]);
});

test('changed bytes are found by reading the data, and the next snapshot replaces them', async () => {
  const earlier = filesIn('data/*');
  const id = await backUp('snapshot-c', restic, 3 * MIB);
  const pack = filesIn('data/*').find((path) => !earlier.includes(path) && fs.statSync(path).size > MIB / 2)!;
  fs.chmodSync(pack, 0o600);
  fs.writeFileSync(pack, fs.readFileSync(pack).fill(0, 1_000, 1_100));

  expect(await repairRepository(restic, false, run)).toBe(false);
  expect(await repairRepository(restic, true, run)).toBe(true);
  expect(await damagedSnapshots(restic, run)).toEqual([id.slice(0, 8)]);
  await runRestic(restic, ['backup', '--force', data], run);
  expect(await repairRepository(restic, true, run)).toBe(false);

  await deleteBackups(directoryFiles(folder, run.signal));
  expect(fs.globSync(`${folder}/*`)).toEqual([]);
});

test.runIf(canMount())(
  'a snapshot that filled the disk can be deleted, or the error says what to do',
  async () => {
    const point = fs.mkdtempSync(join(root, 'disk-'));
    const script = 'mount -n -t tmpfs -o size=24m none "$0" && echo && exec cat';
    const holder = spawn('unshare', ['--mount', '--propagation=private', 'sh', '-c', script, point]);
    onTestFinished(() => void holder.kill());
    await new Promise((resolve) => holder.stdout.once('data', resolve));
    const disk = `/proc/${holder.pid}/root${point}`;
    const fill = (): unknown => execFileSync('sh', ['-c', 'cat /dev/zero >> "$0/other" 2>&- || true', disk]);
    const small = { ...restic, storage: { type: 'filesystem', path: disk } as const };
    await runRestic(small, ['init'], run);
    await backUp('snapshot-failed', small, 16 * MIB);
    // What a snapshot leaves that fails before its end.
    for (const path of [...filesIn('snapshots', disk), ...filesIn('index', disk)]) fs.rmSync(path);
    fill();
    expect(await remove('snapshot-failed', small)).toMatchObject({ ok: true });
    expect(filesIn('data/*', disk)).toEqual([]);
    fs.rmSync(`${disk}/restic/reserve`);
    fill();
    expect(await remove('snapshot-other', small)).toMatchObject({
      message: expect.stringContaining('free a few MiB on the storage'),
    });
  },
);
