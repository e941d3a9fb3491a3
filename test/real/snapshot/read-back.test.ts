// @module-tag nightly
/** Reading back, repairs and prunes on real restic and a real bucket, with damaged files and behind a gateway that lies. */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { BSON, Long, Timestamp } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { SegmentDraft } from '../../../src/backup/archive/frames.ts';
import { ArchiveKeys } from '../../../src/backup/archive/keys.ts';
import { ArchiveWriter } from '../../../src/backup/archive/writer.ts';
import { type Restic, runRestic } from '../../../src/backup/snapshots/cli.ts';
import { writeSnapshotMetadata } from '../../../src/backup/snapshots/metadata.ts';
import { prepareRepository, runReading } from '../../../src/backup/snapshots/repository.ts';
import { listFiles, type StorageFiles } from '../../../src/backup/storage/files.ts';
import { s3Files } from '../../../src/backup/storage/s3.ts';
import { secret } from '../../../src/base/secret.ts';
import { GIB, HOUR, MIB } from '../../../src/base/units.ts';
import { succeeded } from '../../../src/mongodb/effects/protection/backup/storage/storages.ts';
import { directoryNameOf } from '../../../src/protocol/backupDirectory.ts';
import type { KeyFiles } from '../../../src/protocol/readBack.ts';
import { storageLocation } from '../../../src/protocol/storage.ts';
import type { StorageCommand } from '../../../src/protocol/storageCommands.ts';
import { startLyingGateway } from '../../support/lyingGateway.ts';
import { resticBuild } from '../../support/restic.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { storageCommands } from '../../support/storageCommands.ts';

const root = fs.mkdtempSync(join(tmpdir(), 'belay-read-back-'));
const data = join(root, 'data');
const run = { signal: new AbortController().signal };
const password = secret('password');
const contents = { a: randomBytes(2 * MIB), b: randomBytes(MIB) };
const ids = { a: '', b: '' };
const intact = new Map<string, Buffer>();
let s3: TestS3;
let gateway: Awaited<ReturnType<typeof startLyingGateway>>;
let restic: Restic;
/** Without the gateway. */
let files: StorageFiles;
let keyFiles = {};
/** The pack with the data of snapshot a. */
let pack: string;

const commands = storageCommands({ restic: async () => restic.build, scratch: root });
const send = (command: object) =>
  commands
    .run({ storage: restic.storage, snapshots: { password }, ...command } as StorageCommand, HOUR)
    .then(succeeded);
const readBack = async (fields = {}) =>
  (
    await send({
      kind: 'readBack',
      after: '',
      maxBytes: GIB,
      minShare: 0,
      again: [],
      oplogTimes: [],
      keyFiles,
      ...fields,
    })
  ).readBack!;
const listing = async () => (await send({ kind: 'list' })).found[0]!;
const ownCopies = () => ({ [directoryNameOf(storageLocation(restic.storage))]: keyFiles });
const deleteB = () =>
  send({ kind: 'deleteBackup', backup: 'snapshot-b', resticIds: { own: [ids.b], needed: [ids.a] } });
const keyWith = (part: string): string => [...intact.keys()].find((key) => key.includes(part))!;

/** The usable snapshots, and the ranges of the archive in seconds. */
async function offered(): Promise<string> {
  const { backups, archiveRanges } = await listing();
  const names = backups.flatMap(({ name, problem }) => (problem ? [] : name.slice(-1))).sort();
  return [
    ...names,
    ...(archiveRanges?.['shop'] ?? []).map(({ start, end }) => `${start / 1000}-${end / 1000}`),
  ].join(' ');
}
const ALL = 'a b 10-13';

async function backUp(name: 'a' | 'b', tag: string = name): Promise<string> {
  fs.writeFileSync(join(data, 'collection.wt'), contents[name]);
  const messages = await runRestic(
    restic,
    ['backup', '--force', '--no-cache', `--tag=snapshot-${tag}`, data],
    run,
  );
  return String(messages.at(-1)?.['snapshot_id']);
}

async function expectRestores(name: 'a' | 'b', id = ids[name], copies?: KeyFiles): Promise<void> {
  const target = fs.mkdtempSync(join(root, 'restored-'));
  await runReading(
    restic,
    ['restore', `${id}:${data}`, `--target=${target}`, '--no-lock', '--no-cache'],
    run,
    copies,
  );
  expect(fs.readFileSync(join(target, 'collection.wt')).equals(contents[name])).toBe(true);
}

async function useDirectory(prefix: string): Promise<void> {
  const storage = { ...s3.storage(prefix), endpointUrl: gateway.endpointUrl };
  restic = { build: await resticBuild(), storage, password, workDirectory: join(root, prefix) };
  files = s3Files(s3.storage(prefix), run.signal);
}

beforeAll(async () => {
  fs.mkdirSync(data);
  s3 = await startS3();
  gateway = await startLyingGateway(s3.endpointUrl);
  await useDirectory('intact');
  await prepareRepository(restic, { readData: false }, run);
  for (const name of ['a', 'b'] as const) {
    ids[name] = await backUp(name);
    await writeSnapshotMetadata(files, {
      ...{
        name: `snapshot-${name}`,
        id: ids[name],
        path: data,
        lastWrite: { seconds: 10, increment: 1, term: 1 },
      },
      ...{ mongodbVersion: '8.0.23', fcv: '8.0', replicaSet: 'shop', member: 'shop-0' },
      source: { uid: 'uid', name: 'shop', type: 'ReplicaSet', fileLayout: {}, continuous: true },
      ...{ restoredBytes: MIB, addedBytes: MIB, lockedMillis: 1, startedAt: 1, finishedAt: 2 },
    });
  }
  const writer = new ArchiveWriter(new ArchiveKeys('shop', password));
  const at = (t: number) => ({ ts: new Timestamp({ t, i: 1 }).toBigInt(), term: 1n });
  for (const t of [11, 12, 13]) {
    const draft = new SegmentDraft(1, at(t - 1), new Set());
    const entries = Buffer.from(BSON.serialize({ op: 'n', ts: new Timestamp({ t, i: 1 }), t: Long.ONE }));
    await draft.add({ start: at(t - 1), end: at(t), entries });
    await writer.add(files, draft);
  }
  for (const { key } of await listFiles(files, '')) intact.set(key, (await files.read(key))!);
  pack = [...intact].find(([, { length }]) => length > 2 * MIB)![0];
  ({ keyFiles } = await readBack());
});
beforeEach(async () => {
  await useDirectory(randomBytes(4).toString('hex'));
  for (const [key, bytes] of intact) await files.write(key, bytes);
});
afterAll(async () => {
  gateway?.close();
  await s3?.close();
  fs.rmSync(root, { recursive: true, force: true });
});

test('the turns of a round keep their limit, and read every file once', async () => {
  const read: string[] = [];
  const note = (key: string): boolean =>
    !key.includes('list-type') && read.push(key.replace(/^\w+\//, '')) < 0;
  await gateway.lying(['altered'], note, async () => {
    const first = await readBack({ maxBytes: 2.5 * MIB });
    const second = await readBack({ maxBytes: 2.5 * MIB, after: first.after });
    expect(first.readBytes).toBeLessThanOrEqual(2.5 * MIB);
    expect(second).toMatchObject({
      readBytes: first.totalBytes - first.readBytes,
      remainingBytes: 0,
      faults: [],
    });
  });
  // The key files are read at each turn.
  expect(read.sort()).toEqual([...intact.keys(), ...Object.keys(keyFiles)].sort());
});

const WAYS = {
  altered: (key: string) => {
    const bytes = Buffer.from(intact.get(key)!);
    bytes[key.endsWith('.json') ? bytes.indexOf('"seconds": 1') + 12 : bytes.length >> 1]! ^= 1;
    return files.write(key, bytes);
  },
  cut: (key: string) => files.write(key, intact.get(key)!.subarray(0, -20)),
  removed: (key: string) => files.remove(key),
};
const KINDS: [kind: string, key: () => string, offered: string][] = [
  ['config', () => 'restic/config', ALL],
  ['restic key', () => keyWith('restic/keys/'), ALL],
  ['archive key', () => keyWith('/key-'), ALL],
  ['index', () => keyWith('/index/'), ALL],
  ['pack', () => pack, 'b 10-13'],
  ['snapshot file', () => keyWith(ids.a), 'b 10-13'],
  ['metadata', () => 'snapshot-a.snapshot.json', 'b 10-13'],
  ['segment', () => keyWith('/0001_0000000011'), 'a b 10-11 12-13'],
];

test.each(
  KINDS.flatMap(([kind, ...rest]) =>
    Object.entries(WAYS).map(([way, spoil]) => [kind, way, spoil, ...rest] as const),
  ),
)(
  'one %s is %s: a round repairs it, or it is reported until it is back',
  async (_kind, _way, spoil, key, expected) => {
    await spoil(key());
    await readBack();
    expect(await offered()).toBe(expected);
    if (expected === ALL) return void (await runRestic(restic, ['check', '--no-lock'], run));
    await files.write(key(), intact.get(key())!);
    expect((await readBack({ maxBytes: 0 })).faults).toEqual([]);
    expect(await offered()).toBe(ALL);
  },
);

test('the next snapshot does without a bad block, and the pack goes only once nothing needs it', async () => {
  await WAYS.altered(pack);
  expect((await readBack()).faults).toMatchObject([{ key: pack, kind: 'setAside' }]);
  await deleteB();
  expect(await files.size(pack)).toBeGreaterThan(0);
  await prepareRepository(restic, { readData: false }, run);
  await expectRestores('a', await backUp('a', 'again'));
  await deleteB();
  expect([await files.read(pack), await listFiles(files, 'restic/suspect/')]).toEqual([null, []]);
  await expectRestores('a');
});

test.each(['altered', 'cut'] as const)('a repair under %s reads of a pack destroys nothing', async (lie) => {
  await gateway.lying(
    [lie],
    (key) => key.endsWith(pack),
    async () => {
      await readBack();
      await prepareRepository(restic, { readData: lie === 'altered' }, run).catch(() => {});
      await deleteB().catch(() => {});
    },
  );
  expect((await files.read(pack))?.equals(intact.get(pack)!)).toBe(true);
  await expectRestores('a');
  expect(await offered()).toBe('a 10-13');
});

test('a prune keeps the data of a snapshot that the listings leave out', async () => {
  await gateway.lying(['omitted'], (key) => key.includes(ids.a) || key.includes('snapshot-a'), deleteB);
  await expectRestores('a');
});

test.each(['/data/', '/index/'])(
  'a repair and a prune destroy nothing while the listings leave out %s',
  async (part) => {
    await gateway.lying(
      ['omitted'],
      (key) => key.includes(part),
      async () => {
        await listing();
        await deleteB().catch(() => {});
      },
    );
    expect(await offered()).toBe('a 10-13');
    await expectRestores('a');
  },
);

test('the empty and cut packs of an interrupted upload damage no snapshot, and are pruned', async () => {
  const strays = ['e', 'f'].map((digit) => `restic/data/${digit}${digit}/${digit.repeat(64)}`);
  for (const [index, key] of strays.entries()) await files.write(key, randomBytes(1_000 * index));
  await readBack();
  expect(await offered()).toBe(ALL);
  await deleteB();
  expect(await Promise.all(strays.map((key) => files.read(key)))).toEqual([null, null]);
});

test('a deletion names the process that holds a lock', async () => {
  let pid = 0;
  await runRestic(restic, ['dump', ids.a, '/'], {
    ...run,
    onSpawn: (spawned) => {
      pid = spawned;
    },
    output: async (stream) => {
      await once(stream, 'readable');
      await expect(deleteB().finally(() => stream.resume())).rejects.toThrow(
        `by PID ${pid} on ${hostname()};`,
      );
    },
  });
});

test('the clean-up of an unused directory stops at the metadata of a backup', async () => {
  await send({ kind: 'purge', onlyWithoutBackups: true });
  expect(await listFiles(files, '')).toHaveLength(intact.size);
});

test.each(KINDS.slice(0, 3))('a listing writes a cut %s back from its copy', async (_, key) => {
  await WAYS.cut(key());
  const { found, opened = {} } = await send({ kind: 'list', keyCopies: ownCopies() });
  expect(found[0]?.backups.map(({ problem }) => problem)).toEqual([undefined, undefined]);
  expect(Object.values(opened)).toMatchObject([{ written: [key()] }]);
  expect(await files.read(key())).toEqual(intact.get(key()));
});

test.each(KINDS.slice(0, 2))(
  'without a copy, a listing offers no snapshot behind a cut %s',
  async (_, key) => {
    expect(await offered()).toBe(ALL);
    await WAYS.cut(key());
    expect((await listing()).backups.map(({ problem }) => problem)).toEqual(
      Array(2).fill(expect.stringContaining(`${key()} is damaged, and Belay has no copy`)),
    );
  },
);

test.each(KINDS.slice(0, 2))(
  'a read-only storage with a cut %s is restored with the copy',
  async (_, key) => {
    await WAYS.cut(key());
    restic = { ...restic, storage: { ...restic.storage, readOnly: true } };
    const [backup] = (await send({ kind: 'list', keyCopies: ownCopies() })).found[0]!.backups;
    expect([backup?.problem, backup?.checkFailure]).toEqual([
      undefined,
      expect.stringContaining('cannot be written'),
    ]);
    await expectRestores('a', ids.a, keyFiles);
    expect(await files.read(key())).not.toEqual(intact.get(key()));
  },
);

test('a missing key is not blamed on the password', async () => {
  await files.remove(keyWith('restic/keys/'));
  expect((await listing()).backups[0]?.problem).toBe('restic/keys/ has no key file');
});

test.each(['with', 'without'])(
  'a storage that seems empty gets no new repository, %s copies',
  async (copies) => {
    const known = copies === 'with' ? { keyFiles } : { hasRepository: true };
    const preparing = gateway.lying(
      ['omitted', 'notFound'],
      () => true,
      () => prepareRepository(restic, { readData: false, ...known }, run),
    );
    await expect(preparing).rejects.toThrow('repository does not exist');
    await expectRestores('a');
  },
);

test('a storage that was emptied gets its repository back', async () => {
  for (const key of intact.keys()) await files.remove(key);
  await prepareRepository(restic, { readData: false, keyFiles }, run);
  await expectRestores('b', await backUp('b'));
});

test.each(['/index/', '/data/', '/snapshots/'])(
  'a refusal of %s is named, and changes no file',
  async (part) => {
    await gateway.lying(
      ['denied'],
      (key) => key.includes(part),
      async () => {
        const { faults } = await readBack();
        expect(faults[0]).toMatchObject({ kind: 'unread', message: expect.stringContaining('HTTP 403') });
        await listing();
        for (const { problem, checkFailure } of (await listing()).backups)
          expect([problem, checkFailure]).toEqual([undefined, expect.stringMatching(/Access ?Denied/)]);
      },
    );
    const exceptIndex = (keys: string[]): string[] =>
      keys.filter((key) => part === '/index/' || !key.includes('/index/'));
    expect(exceptIndex((await listFiles(files, '')).map(({ key }) => key))).toEqual(
      exceptIndex([...intact.keys()]),
    );
  },
);

test('a copy of the archive key that was read wrong never replaces the key', async () => {
  const key = keyWith('/key-');
  const standby = new ArchiveKeys('shop', password);
  await standby.keepCopy({ ...files, read: async () => intact.get(key)!.subarray(1) }, key.slice(-12, -4));
  expect(await standby.putBack(files, [])).toEqual([]);
  expect(await files.read(key)).toEqual(intact.get(key));
});
