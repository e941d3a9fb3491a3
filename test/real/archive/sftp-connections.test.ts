/** Counts the connections to OpenSSH through a proxy. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { runRestic } from '../../../src/backup/snapshots/cli.ts';
import { forget, prune, repairRepository, runUnlocked } from '../../../src/backup/snapshots/repository.ts';
import { inBatches, listFiles } from '../../../src/backup/storage/files.ts';
import { withStorage } from '../../../src/backup/stored/run.ts';
import { secret } from '../../../src/base/secret.ts';
import { GIB, MIB, MINUTE } from '../../../src/base/units.ts';
import type { StorageTarget } from '../../../src/protocol/storage.ts';
import { installRclone, startRemote, type TestRemote } from '../../support/remoteStorages.ts';
import { resticBuild } from '../../support/restic.ts';
import { runStorageCommand } from '../../support/storageCommands.ts';

const root = mkdtempSync(join(tmpdir(), 'belay-sftp-test-'));
let sftp: TestRemote;
let [open, peak] = [0, 0];

const proxy = createServer({ noDelay: true }, (client) => {
  peak = Math.max(peak, ++open);
  const server = connect({ port: Number(sftp.spec['port']), host: '127.0.0.1', noDelay: true });
  client.pipe(server).pipe(client);
  server.on('error', () => client.destroy());
  client.on('error', () => {});
  client.on('close', () => {
    open--;
    server.destroy();
  });
});

const storageAt = (folder: string, changes: object = {}): StorageTarget =>
  ({ ...sftp.storage(folder), port: (proxy.address() as AddressInfo).port, ...changes }) as StorageTarget;

beforeAll(async () => {
  await Promise.all([installRclone(), once(proxy.listen(0, '127.0.0.1'), 'listening')]);
  sftp = await startRemote('SFTP');
});
beforeEach(async () => {
  await expect.poll(() => open).toBe(0);
  peak = 0;
});
afterAll(async () => {
  proxy.close();
  await sftp?.close();
  rmSync(root, { recursive: true, force: true });
});

test('an open storage holds one connection, a second to flush and a third to copy files', () =>
  withStorage(storageAt('archive', { maxConnections: 2 }), AbortSignal.timeout(MINUTE), async (files) => {
    const keys = Array.from({ length: 14 }, (_, hour) => `oplog/${hour}/segment`);
    await inBatches(keys, (key) => files.write(key, randomBytes(MIB)));
    await Promise.all([listFiles(files, ''), inBatches(keys, files.read), files.write('tip', 'text')]);
    expect(peak).toBe(2);
    async function* merged(): AsyncGenerator<Buffer> {
      for (const key of keys) yield* (await files.stream(key)) ?? [];
    }
    await files.write('merged', merged());
    await inBatches(keys, files.remove);
    expect([await files.size('merged'), peak]).toEqual([14 * MIB, 3]);
  }));

test('restic and listings keep to maxConnections', async () => {
  const storage = storageAt('snapshots', { maxConnections: 2 });
  const restic = {
    build: await resticBuild(),
    storage,
    password: secret('password'),
    workDirectory: join(root, 'work'),
  };
  const run = { signal: AbortSignal.timeout(3 * MINUTE), memory: 8 * GIB };
  const [data, target] = [join(root, 'data'), join(root, 'restored')];
  mkdirSync(data);
  await runRestic(restic, ['init'], run);
  for (const name of ['first', 'second']) {
    writeFileSync(join(data, 'changing'), randomBytes(8 * MIB));
    writeFileSync(join(data, name), randomBytes(40 * MIB));
    await runUnlocked(restic, ['backup', `--tag=${name}`, '--pack-size=4', data], run);
  }
  await forget(restic, ['first'], run.signal);
  await prune(restic, [], run);
  expect(await repairRepository(restic, true, run)).toBe(false);
  await runRestic(restic, ['restore', `latest:${data}`, `--target=${target}`, '--no-lock'], run);
  expect(readFileSync(join(target, 'first')).equals(readFileSync(join(data, 'first')))).toBe(true);
  expect(await runStorageCommand({ kind: 'list', storage }, MINUTE)).toMatchObject({ ok: true });
  expect(peak).toBe(2);
});

test('the check names the field that is wrong', async () => {
  const check = (changes: object): Promise<unknown> =>
    runStorageCommand({ kind: 'check', storage: storageAt('', changes) }, MINUTE);
  const naming = (field: string): object => ({ message: expect.stringContaining(field) });
  const hostKeys = [`ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`];
  expect(await check({ hostKeys })).toMatchObject(naming('spec.hostKeys'));
  expect(await check({ credential: secret(sftp.wrongCredential) })).toMatchObject(naming('spec.user'));
  proxy.maxConnections = 1;
  await withStorage(storageAt(''), AbortSignal.timeout(MINUTE), async (files) => {
    await files.read('file');
    expect(await check({})).toMatchObject(naming('spec.maxConnections'));
  });
});
