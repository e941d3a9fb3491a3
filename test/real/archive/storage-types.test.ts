/** Azure, GCS and SFTP: first their files, and then one database that moves from each to the next. */
import { randomBytes } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { get } from 'node:http';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { StorageFiles } from '../../../src/backup/storage/files.ts';
import { withStorage } from '../../../src/backup/stored/run.ts';
import { secret } from '../../../src/base/secret.ts';
import { MIB, MINUTE } from '../../../src/base/units.ts';
import { windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import {
  installRclone,
  REMOTE_TYPES,
  type RemoteType,
  startRemote,
  type TestRemote,
} from '../../support/remoteStorages.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { contents, ONE_MEMBER, restore, timeBetweenMarks } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword } from '../../support/snapshots.ts';
import { commandOf, kill, Stack } from '../../support/stack.ts';
import { runStorageCommand } from '../../support/storageCommands.ts';

const remotes = {} as Record<RemoteType, TestRemote>;
let env: Record<string, string>;

beforeAll(async () => {
  env = { ...(await installRclone()), ...(await resticEnvironment()) };
  await Promise.all(
    REMOTE_TYPES.map(async (type) => {
      remotes[type] = await startRemote(type);
    }),
  );
}, 20 * MINUTE);
afterAll(() => Promise.all(Object.values(remotes).map((remote) => remote.close())));

const using = <T>(type: RemoteType, folder: string, work: (files: StorageFiles) => Promise<T>): Promise<T> =>
  withStorage(remotes[type].storage(folder), AbortSignal.timeout(2 * MINUTE), work);

async function keysOf(files: StorageFiles, directory = '', shallow = false): Promise<readonly string[]> {
  const keys: string[] = [];
  for await (const { key } of files.list(directory, { shallow })) keys.push(key);
  return keys.sort();
}

const check = (type: RemoteType, changes: object): ReturnType<typeof runStorageCommand> =>
  runStorageCommand({ kind: 'check', storage: { ...remotes[type].storage(''), ...changes } }, MINUTE);

const rclones = (): readonly number[] =>
  readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8')
    .split(' ')
    .map(Number)
    .filter((pid) => commandOf(pid)[1] === 'rcd');

describe.each(REMOTE_TYPES)('files on %s', (type) => {
  test("are written, replaced and removed, and another host's changes show at once", () =>
    using(type, 'plain', (reader) =>
      using(type, 'plain', async (writer) => {
        const odd = 'a/b c/ü "%41?#[+].json';
        expect([await keysOf(reader), await reader.read(odd)]).toEqual([[], null]);
        for (const text of ['one', 'two', '']) {
          await writer.write(odd, text);
          expect([String(await reader.read(odd)), await reader.size(odd)]).toEqual([text, text.length]);
        }
        const large = randomBytes(20 * MIB);
        await writer.write('a/large', ReadableStream.from([large]));
        expect((await reader.read('a/large'))?.equals(large)).toBe(true);
        expect(await keysOf(reader)).toEqual([odd, 'a/large']);
        expect(await keysOf(reader, 'a/', true)).toEqual(['a/b c/', 'a/large']);
        for (const key of [odd, odd, 'a/large']) await writer.remove(key);
        expect([await keysOf(reader, '', true), await reader.read(odd)]).toEqual([[], null]);
        await expect(reader.read('../other')).rejects.toThrow('outside the storage');
      }),
    ));

  test('stay as they were if the source of an upload fails', () =>
    using(type, 'failing', async (files) => {
      const failure = new Error('the source failed');
      async function* failing(size: number): AsyncGenerator<Buffer> {
        yield Buffer.alloc(size);
        await sleep(300);
        throw failure;
      }
      await files.write('file', 'before');
      for (const size of [0, 1000, 17 * MIB])
        await expect(files.write('file', failing(size))).rejects.toBe(failure);
      await sleep(1000);
      expect([await keysOf(files), await files.size('file')]).toEqual([['file'], 6]);
    }));

  test('need the right credential and address', async () => {
    expect(await check(type, {})).toMatchObject({ ok: true });
    const credential = secret(remotes[type].wrongCredential);
    const denied = await check(type, { credential });
    expect(denied).toMatchObject({ code: 'StorageAccessDenied' });
    // A file that cannot be read must not count as missing.
    await withStorage(
      { ...remotes[type].storage(''), credential },
      AbortSignal.timeout(MINUTE),
      async (files) => {
        await expect(files.read('file')).rejects.toThrow();
        await expect(files.remove('file')).rejects.toThrow();
        await expect(files.write('file', Buffer.alloc(20 * MIB))).rejects.toMatchObject({ code: 'EACCES' });
      },
    );
    const [changes, text] =
      type === 'SFTP'
        ? [{ hostKeys: [`ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`] }, 'key mismatch']
        : [{ bucket: 'absent' }, 'does not exist'];
    expect(await check(type, changes)).toMatchObject({ message: expect.stringContaining(text) });
  });
});

test('files are served only to this process, and a killed rclone is an error', async () => {
  await expect.poll(rclones, { timeout: MINUTE }).toEqual([]);
  await using('Azure', '', async (files) => {
    const [pid] = rclones();
    const command = commandOf(pid!).join(' ');
    expect(command).not.toContain(remotes.Azure.credential);
    const socketPath = /unix:\/\/(\S+)/.exec(command)![1]!;
    expect(statSync(dirname(socketPath)).mode & 0o777).toBe(0o700);
    expect(
      await new Promise((resolve) => get({ socketPath }, (answer) => resolve(answer.resume().statusCode))),
    ).toBe(401);
    kill(pid!);
    await expect
      .poll(() => statSync(socketPath, { throwIfNoEntry: false }), { timeout: MINUTE })
      .toBeUndefined();
    await expect(files.read('file')).rejects.toThrow('rclone was killed');
  });
});

describe('a database', () => {
  let stack: Stack;
  let db: Database;

  beforeAll(async () => {
    stack = await Stack.start({ agents: ['local'], env });
    await applyPassword(stack);
    db = await Database.create(stack, 'shop', {
      ...ONE_MEMBER,
      version: MONGODB_7,
      maintenance: { interruption: 'Allowed' },
    });
  });
  afterAll(() => stack?.stop());

  test.each(REMOTE_TYPES)('takes a snapshot, restores a time and deletes a snapshot on %s', async (type) => {
    const { name, spec, key, credential } = remotes[type];
    const [backups, began] = [new Backups(db), Date.now()];
    await stack.apply({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name },
      stringData: { [key]: credential },
    });
    await stack.apply(documentOf('BackupStorage', name, spec));
    await db.withClient((client) => client.db('shop').collection('marks').deleteMany({}));
    await db.change(windowPolicy(name, { proof: { enabled: false } }));
    const backup = await nextBackup(db, began);
    const { storage, prefix = '', snapshot, pbmName } = await backups.finished(backup);
    expect(storage).toBe(name);
    const pointInTime = await timeBetweenMarks(db, backup);
    await restore(db, name, { backup, pointInTime });
    expect(await contents(db)).toEqual({ 'shop.marks': [1] });

    await nextBackup(db, Date.parse(pointInTime));
    const own = async (): Promise<readonly string[]> =>
      (await using(type, prefix, keysOf)).filter(
        (file) => file.endsWith(snapshot!.id) || file.startsWith(pbmName!),
      );
    expect(await own()).toEqual([`restic/snapshots/${snapshot?.id}`, `${pbmName}.snapshot.json`]);
    await backups.delete(backup, { acceptLoss: 'restorable-times' });
    expect(await own()).toEqual([]);
    await backups.condition('Configured');
  });
});
