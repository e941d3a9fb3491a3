/** Two BackupStorages in real directories, with the agent's storage commands. */
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { runStorageCommand } from '../../../../../../test/support/storageCommands.ts';
import type { Informer } from '../../../../../engine/informer.ts';
import type { StorageCommand, StorageResult } from '../../../../../protocol/storageCommands.ts';
import { BACKUP_FINALIZER } from '../../../core/names.ts';
import { BackupIndex, type StorageObject } from '../catalog/objects.ts';
import { deletionGuard } from './deletionGuard.ts';
import { compareStorages } from './samePlace.ts';
import { Storages } from './storages.ts';

const FOLDER = 'default/shop';
const SEGMENT = `${FOLDER}/oplog/shop/2001090901/0000_1000000000.0000000001.1_1000000010.0000000001.1_ab_1_1.bson.zst.age`;
const PRUNE = { kind: 'pruneOplog', before: 2e12, chunksBefore: 0 };
const DELETIONS = [PRUNE, { kind: 'purge' }, { kind: 'deleteBackup', backup: '2026-01-01T00:00:00Z' }];
const NOT_FOUND: StorageResult = { ok: true, found: [], marker: { present: false, mounted: false } };
const DENIED: StorageResult = { ok: false, code: 'StorageAccessDenied', message: 'denied' };

let root: string;
const at = (...parts: readonly string[]) => join(root, ...parts);
function put(...parts: readonly string[]): void {
  mkdirSync(dirname(at(...parts)), { recursive: true });
  writeFileSync(at(...parts), 'x');
}
function link(target: string, path: string): void {
  mkdirSync(dirname(at(path)), { recursive: true });
  symlinkSync(at(target), at(path));
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'belay-places-'));
  put('main', SEGMENT);
  put('main/.belay-storage-main');
});
afterEach(() => rmSync(root, { recursive: true }));

const object = (kind: string, name: string, spec: object, status: object) => ({
  kind,
  metadata: {
    namespace: 'default',
    name,
    uid: kind + name,
    deletionTimestamp: null,
    finalizers: [BACKUP_FINALIZER],
  },
  spec,
  status,
});

/** `faults` replace the answers to the marker commands, in their order. */
function installation({
  destinations = ['main', 'copy'],
  withBackups = ['main', 'copy'],
  mainPhase = 'Ready',
  place = 'Different',
  faults = [] as (StorageResult | null)[],
} = {}) {
  put('copy/.belay-storage-copy');
  const storage = (name: string, status: object) =>
    object(
      'BackupStorage',
      name,
      { type: 'Filesystem', path: at(name) },
      { identity: { marker: `.belay-storage-${name}`, location: at(name) }, ...status },
    ) as unknown as StorageObject;
  const named = {
    main: storage('main', { phase: mainPhase }),
    copy: storage('copy', { phase: 'Ready', comparisons: [{ storage: 'main', place }] }),
  };
  const [first, ...copies] = destinations.map((storage) => ({ storage }));
  const objects = [
    ...Object.values(named),
    object('MongoDB', 'shop', { backup: { ...first, copies } }, {}),
    ...withBackups.map((storage) =>
      object(
        'Backup',
        storage,
        { mongodbResourceRef: { name: 'shop' } },
        {
          storage,
          state: 'Succeeded',
          pbmName: `of-${storage}`,
          snapshot: { id: `id-${storage}` },
          prefix: FOLDER,
          source: { hosts: ['a'] },
        },
      ),
    ),
  ];
  const all = (kind: string) => objects.filter((each) => each.kind === kind);
  const get = ({ kind, name }: { kind: string; name: string }) =>
    all(kind).find(({ metadata }) => metadata.name === name);
  const informer = { all, get, onChange: () => {} } as unknown as Informer;
  const sent: StorageCommand[] = [];
  const host = { connected: true, facts: { name: 'a' } };
  const agents = {
    hosts: () => [host],
    host: () => host,
    storage: async (_: string, command: StorageCommand) => {
      if (command.kind !== 'marker') sent.push(command);
      const result = await runStorageCommand(command, 60_000);
      return (command.kind === 'marker' && faults.shift()) || result;
    },
  };
  const storages = new Storages(
    {} as never,
    {} as never,
    agents as never,
    undefined,
    deletionGuard(informer, new BackupIndex(informer)),
  );
  return {
    sent,
    run: async (name: keyof typeof named, command: object) =>
      storages.run({ ...command, storage: await storages.resolveIn(named[name], FOLDER) } as StorageCommand, [
        'a',
      ]),
    compare: async () =>
      (await compareStorages(storages, named.copy, [{ object: named.main, hosts: ['a'] }])).comparisons[0]
        ?.place,
  };
}

const hasOplog = (name = 'main') => existsSync(at(name, SEGMENT));

test.for(['', 'default', FOLDER])(
  'a link at "%s" that no check has seen stops the deletions through both names',
  async (path) => {
    link(join('main', path), join('copy', path));
    const { run } = installation();
    for (const name of ['main', 'copy'] as const)
      for (const command of DELETIONS) expect((await run(name, command)).ok).toBe(command.kind === 'purge');
    expect([hasOplog(), globSync(at('main/**/.belay-storage-test-*'))]).toEqual([true, []]);
  },
);

test('no combination of hidden files and refusals lets a deletion through, or ends the refusal', async () => {
  link('main', 'copy');
  for (let code = 0; code < 3 ** 4; code++) {
    const faults = () =>
      [0, 1, 2, 3].map((step) => [null, NOT_FOUND, DENIED][Math.floor(code / 3 ** step) % 3] ?? null);
    expect(await installation({ faults: faults() }).run('copy', PRUNE)).toMatchObject({ ok: false });
    expect(await installation({ faults: faults(), place: 'Same' }).compare()).toBe('Same');
  }
  expect(hasOplog()).toBe(true);
});

test.for([{}, { faults: [NOT_FOUND, NOT_FOUND] }, { faults: [NOT_FOUND], place: 'Same' }])(
  'while the main storage fails its check, its oplog is safe with %j',
  async (options) => {
    link('main', 'copy');
    await installation({ mainPhase: 'Failed', ...options }).run('copy', PRUNE);
    expect(hasOplog()).toBe(true);
  },
);

test("a real copy's retention continues while the main storage is gone", async () => {
  put('copy', SEGMENT);
  rmSync(at('main'), { recursive: true });
  await installation({ mainPhase: 'Failed' }).run('copy', PRUNE);
  expect(hasOplog('copy')).toBe(false);
});

test.for(['elsewhere', 'main/inner', `main/${FOLDER}/inner`])(
  'a copy of all files and markers in %s is another place',
  async (path) => {
    cpSync(at('main'), at('files'), { recursive: true });
    cpSync(at('files'), at(path), { recursive: true });
    link(path, 'copy');
    const { run, compare } = installation({ place: 'Same' });
    expect(await compare()).toBe('Different');
    for (const command of DELETIONS) await run('main', command);
    expect([hasOplog(), hasOplog('copy')]).toEqual([false, true]);
  },
);

test('a name that the database has left deletes its own backups, and leaves the oplog to the main storage', async () => {
  link('main', 'copy');
  const { run } = installation({ destinations: ['main'] });
  for (const command of DELETIONS) expect(await run('copy', command)).toMatchObject({ ok: true });
  expect(hasOplog()).toBe(true);
  await run('main', PRUNE);
  expect(hasOplog()).toBe(false);
});

test.for([PRUNE, { kind: 'purge' }])(
  'a refused copy without backups does not stop $kind',
  async (command) => {
    link('main', 'copy');
    await installation({ withBackups: ['main'], place: 'Same' }).run('main', command);
    expect(hasOplog()).toBe(false);
  },
);

test("a deletion through a name that the database has left protects the other name's snapshots", async () => {
  link('main', 'copy');
  const { run, sent } = installation({ destinations: ['main'] });
  for (const backup of ['of-main', 'of-copy'])
    await run('copy', { kind: 'deleteBackup', backup, resticIds: { own: [], needed: [] } });
  expect(sent).toMatchObject([{ backup: 'of-copy', resticIds: { needed: ['id-main'] } }]);
});
