/** Each host has a directory of its own, or shares one, at the storage's path. The agent's storage commands run on them. */

import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { runStorageCommand } from '../../../../../../test/support/storageCommands.ts';
import type { StoredObject } from '../../../../../engine/store.ts';
import type { StorageTarget } from '../../../../../protocol/storage.ts';
import type { StorageCommand, StorageResult } from '../../../../../protocol/storageCommands.ts';
import type { StorageIdentity } from '../../../../plan/protection/backup/types.ts';
import { backupsAmong, type StorageUser } from '../catalog/objects.ts';
import { type Survey, surveyStorage } from './storageIdentity.ts';

const PATH = '/mnt/backups';
const BACKUP = '2026-01-01T00:00:00Z';

let directory: string;
/** By host, the disk that it has at the path. */
let disks: Record<string, string>;
let readOnly: boolean;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'belay-identity-'));
  disks = { a: 'local', b: 'shared', c: 'shared' };
  readOnly = false;
});
afterEach(() => rmSync(directory, { recursive: true }));

const filesOn = (disk: string): readonly string[] => readdirSync(join(directory, disk));
const object = <Kind extends string>(kind: Kind, name: string, fields: object) =>
  ({ kind, metadata: { namespace: 'default', name, uid: name }, ...fields }) as unknown as StoredObject<Kind>;
const database = (name: string, hosts: readonly string[]): StorageUser =>
  object('MongoDB', name, { status: { members: hosts.map((hostName) => ({ hostName })) } });

/** Writes a backup's metadata to a disk. `hosts` is absent for an imported backup. */
function backupOn(disk: string, name: string, hosts?: readonly string[], pbmName = BACKUP): StorageUser {
  const ts = { T: 1, I: 1 };
  const meta = { name: pbmName, type: 'logical', status: 'done', last_write_ts: ts, hb: ts, replsets: [] };
  const times = {
    start_ts: 1,
    last_transition_ts: 1,
    size: 1,
    compression: 's2',
    mongodb_version: '8.0.0',
    fcv: '8.0',
  };
  mkdirSync(join(directory, disk, name), { recursive: true });
  writeFileSync(join(directory, disk, name, `${pbmName}.pbm.json`), JSON.stringify({ ...meta, ...times }));
  return object('Backup', `${name}-1`, {
    spec: { mongodbResourceRef: { name } },
    status: { state: 'Succeeded', prefix: name, pbmName, source: { hosts } },
  });
}

async function runOn(host: string, command: StorageCommand): Promise<StorageResult> {
  if (readOnly && command.kind === 'marker' && command.action !== 'read')
    return { ok: false, code: 'StorageAccessDenied', message: 'read-only file system' };
  const local = (path: string): string => path.replace(PATH, join(directory, disks[host] ?? ''));
  const { path, marker } = command.storage as Extract<StorageTarget, { type: 'filesystem' }>;
  const storage = {
    type: 'filesystem',
    path: local(path),
    ...(marker && { marker: local(marker) }),
  } as const;
  const result = await runStorageCommand({ ...command, storage }, 60_000);
  // All of these directories are on one file system.
  return result.ok && result.marker
    ? { ...result, marker: { ...result.marker, mounted: result.marker.present && disks[host] === 'nfs' } }
    : result;
}

const survey = (users: readonly StorageUser[], identity?: StorageIdentity, name = 'disk'): Promise<Survey> =>
  surveyStorage({
    storages: { runOn, resolve: async (_, __, folder) => ({ type: 'filesystem', path: join(PATH, folder) }) },
    object: object('BackupStorage', name, {
      spec: { type: 'Filesystem', path: PATH },
      status: { identity },
    }),
    root: { type: 'filesystem', path: PATH },
    users,
    backups: backupsAmong(users),
    hosts: Object.keys(disks),
  });

const ORDERS = database('orders', ['a', 'b', 'c']);

test('a new storage is the directory that most hosts share', async () => {
  const { identity, ...hosts } = await survey([ORDERS]);
  expect(hosts).toMatchObject({ seeing: ['b', 'c'], lacking: ['a'] });
  expect([filesOn('shared'), filesOn('local')]).toEqual([[identity?.marker], []]);
  expect(await survey([ORDERS], identity)).toMatchObject({ identity, lacking: ['a'] });
});

test('in a tie a mount wins, and no local directory replaces it later', async () => {
  disks = { a: 'local', b: 'nfs' };
  const { identity, seeing } = await survey([ORDERS]);
  expect(seeing).toEqual(['b']);
  disks = { a: 'local', b: 'local' };
  expect(await survey([ORDERS], identity)).toMatchObject({ identity, seeing: [], lacking: ['a', 'b'] });
  expect(filesOn('local')).toEqual([]);
});

test('an existing storage gets its marker from a host that sees its backups', async () => {
  disks = { a: 'local', b: 'local', c: 'shared' };
  const users = [ORDERS, backupOn('shared', 'orders', ['a', 'b', 'c'])];
  expect(await survey(users)).toMatchObject({ seeing: ['c'], identity: { confirmed: true } });
});

test('while no host sees the backups, none gets the marker', async () => {
  const users = [ORDERS, backupOn('shared', 'orders', ['a', 'b', 'c'])];
  disks = { a: 'local' };
  const { identity, seeing } = await survey(users);
  expect([seeing, readdirSync(directory)]).toEqual([[], ['shared']]);
  disks = { a: 'shared' };
  expect(await survey(users, identity)).toMatchObject({ identity, seeing: ['a'] });
});

test('imported backups move the marker of a new BackupStorage to where they are', async () => {
  disks = { a: 'local' };
  const { identity } = await survey([]);
  disks = { a: 'local', b: 'shared' };
  expect(await survey([backupOn('shared', 'orders')], identity)).toMatchObject({
    seeing: ['b'],
    lacking: ['a'],
  });
});

test('databases that each back up to the local disk of their one host keep working', async () => {
  disks = { a: 'one', b: 'two', c: 'three' };
  const users = [backupOn('one', 'orders', ['a']), backupOn('two', 'users', ['b'])];
  expect(await survey(users)).toMatchObject({ seeing: ['a', 'b'], lacking: ['c'] });
});

test('a backup that a host without the mount once kept locally earns it no marker', async () => {
  const users = [ORDERS, backupOn('shared', 'orders', ['a', 'b', 'c'])];
  users.push(backupOn('local', 'orders', ['a', 'b', 'c'], '2026-01-02T00:00:00Z'));
  const { identity, lacking } = await survey(users);
  expect([lacking, (await survey(users, identity)).lacking]).toEqual([['a'], ['a']]);
});

test('two BackupStorages share a path', async () => {
  const [first, second] = await Promise.all([survey([ORDERS]), survey([ORDERS], undefined, 'other')]);
  expect(filesOn('shared').toSorted()).toEqual([first.identity?.marker, second.identity?.marker]);
});

test('a read-only storage keeps its marker, and gets none', async () => {
  const users = [ORDERS, backupOn('shared', 'orders', ['b'])];
  const { identity } = await survey(users);
  readOnly = true;
  expect(await survey(users, identity)).toMatchObject({ seeing: ['b', 'c'] });
  await expect(survey(users, undefined, 'other')).rejects.toMatchObject({ code: 'StorageAccessDenied' });
});

test('a bucket gets its marker again when no host sees it, and not while one does', async () => {
  const root = { type: 's3', bucket: 'b', region: 'r', prefix: '', forcePathStyle: true } as const;
  const inBucket = (identity?: StorageIdentity): Promise<Survey> =>
    surveyStorage({
      storages: {
        runOn: (host, command) => runOn(host, { ...command, storage: { type: 'filesystem', path: PATH } }),
        resolve: async () => root,
      },
      object: object('BackupStorage', 's3', { spec: { ...root, type: 'S3' }, status: { identity } }),
      root,
      users: [ORDERS],
      backups: [],
      hosts: Object.keys(disks),
    });
  const identity = { ...((await inBucket()).identity ?? expect.unreachable()), confirmed: true };
  expect(await inBucket(identity)).toMatchObject({ seeing: ['b', 'c'], lacking: ['a'] });
  disks = { a: 'emptied', b: 'emptied' };
  expect(await inBucket(identity)).toMatchObject({ identity, seeing: ['a', 'b'] });
});

test.each<Partial<StorageCommand>>([
  { kind: 'check' },
  { kind: 'list' },
  { kind: 'verify', backup: BACKUP },
  { kind: 'deleteBackup', backup: BACKUP },
  { kind: 'purge' },
])('a host without the marker refuses $kind', async (command) => {
  backupOn('local', 'orders');
  const storage = { type: 'filesystem', path: `${PATH}/orders`, marker: `${PATH}/.belay-storage-x` };
  expect(await runOn('a', { ...command, storage } as StorageCommand)).toMatchObject({
    code: 'StorageNotMounted',
  });
  expect(filesOn('local/orders')).toEqual([`${BACKUP}.pbm.json`]);
});

test.each(['', 'altered', null])('a marker with the contents %j is written again', async (contents) => {
  const users = [ORDERS, backupOn('shared', 'orders', ['b'])];
  const { identity } = await survey(users);
  const file = join(directory, 'shared', identity?.marker ?? '');
  const original = readFileSync(file);
  if (contents === null) rmSync(file);
  else writeFileSync(file, contents);
  expect(await survey(users, identity)).toMatchObject({ identity, seeing: ['b', 'c'] });
  expect(readFileSync(file)).toEqual(original);
});
