/** The agent's snapshots of a data directory with links and mount points, and their comparison with the catalog. The tests build on each other. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire, syncBuiltinESMExports } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { partsOf } from '../../../src/agent/core/host/dataTree.ts';
import { proveSnapshot } from '../../../src/agent/features/snapshotRestore/proof/job.ts';
import { inspect, restoreFiles } from '../../../src/agent/features/snapshotRestore/snapshotFiles.ts';
import { withMongod } from '../../../src/agent/jobs/scratchMongod.ts';
import { runRestic } from '../../../src/backup/snapshots/cli.ts';
import { findIncomplete } from '../../../src/backup/snapshots/earlierSnapshots.ts';
import { secret } from '../../../src/base/secret.ts';
import { GIB } from '../../../src/base/units.ts';
import { linkOut, moveOut, otherDisk } from '../../support/linkedData.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { OnlineSet, type Taken } from '../../support/onlineSnapshots.ts';
import { resticBuild } from '../../support/restic.ts';
import { recoveryContext } from '../../support/snapshotSource.ts';
import { canMountXfs, XfsDisk } from '../../support/xfs.ts';

/** The member with a directory for each database, and one for its indexes. */
const MEMBER = 1;
const TWO_PASSES = { online: undefined };
const password = secret('password');
const { signal } = new AbortController();
const disk = otherDisk();
let db: OnlineSet;
let data: string;
let last: Taken;
let xfs: XfsDisk | undefined;

const restic = async () => ({
  build: await resticBuild(),
  storage: db.storage,
  password,
  workDirectory: `${db.set.dir}/own-restic`,
});
const newContext = async () => recoveryContext(db.set.dir, MONGODB, await resticBuild());
const sourceOf = (snapshot: string) => ({
  storage: db.storage,
  password,
  name: last.snapshot.name,
  snapshot,
  replicaSet: db.set.setName,
  restoreTo: last.snapshot.lastWrite.seconds * 1000,
});
const storedIds = () => globSync('*', { cwd: `${db.storage.path}/restic/snapshots` });
const leftovers = () => execFileSync('find', [disk, db.set.dir, '-name', 'belay.snapshot-*']).toString();

async function whileStopped(change: () => unknown): Promise<void> {
  await db.set.kill(db.set.member(MEMBER));
  change();
  await db.set.startMember(db.set.member(MEMBER));
  await db.set.untilHealthy();
  await expect.poll(() => db.scatter().then(() => true), { timeout: 120_000 }).toBe(true);
}

async function expectBothMethods(): Promise<void> {
  await takeWithBothMethods();
  // restic reads the member's own files only if a local copy would leave less than a tenth of the volume free.
  const fs: typeof import('node:fs') = createRequire(import.meta.url)('node:fs');
  const space = { ...fs.statfsSync(data), bsize: GIB, blocks: 200, bavail: 15 };
  const crowded = vi.spyOn(fs, 'statfsSync').mockReturnValue(space);
  syncBuiltinESMExports();
  try {
    await takeWithBothMethods();
    expect(last.snapshot.spoolBytes).toBeGreaterThan(0);
  } finally {
    crowded.mockRestore();
    syncBuiltinESMExports();
  }
}

async function takeWithBothMethods(): Promise<void> {
  const online = await db.take(MEMBER);
  expect([online.snapshot.online, online.rejections]).toEqual([true, []]);
  await db.expectExact(online);
  last = { ...(await db.take(MEMBER, {}, TWO_PASSES)), hashes: online.hashes };
  expect(last.snapshot.method).toBe('twoPass');
  await db.expectExact(last);
  expect(leftovers()).toBe('');
}

/** As the releases up to 0.8.0 took it. */
async function takeWithLinks(): Promise<string> {
  await db.command(MEMBER, { fsync: 1, lock: true });
  const excluded = ['diagnostic.data', '*Preplog*', '*Tmplog*'].map((name) => `--exclude=${name}`);
  const messages = await runRestic(await restic(), ['backup', data, ...excluded], { signal });
  await db.command(MEMBER, { fsyncUnlock: 1 });
  return String(messages.at(-1)?.['snapshot_id']);
}

async function listedProblem(id: string) {
  const known = new Map();
  await findIncomplete(await restic(), [id], known, { signal });
  return known.get(id);
}

beforeAll(async () => {
  db = await OnlineSet.start();
  data = db.dataPath(MEMBER);
  await db.rows.createIndex({ n: 1 });
  await db.client
    .db('crm')
    .collection('idle')
    .insertOne({}, { writeConcern: { w: 2 } });
});
afterAll(async () => {
  xfs?.unmount();
  await db?.stop();
  rmSync(disk, { recursive: true, force: true });
});

test('a snapshot fails if the file of a collection is missing or empty, and leaves nothing behind', async () => {
  last = await db.take(MEMBER);
  const [file = ''] = globSync(`${data}/crm/collection/*.wt`);
  // mongod would crash on its own file. The number of the clone's files stays the same.
  const cloned = `${db.set.member(MEMBER).directory}/snapshot-links${file}`;
  const replaceWith = (name: string) => ({
    inPause: async () => {
      rmSync(cloned);
      writeFileSync(name, '');
    },
  });
  await expect(db.take(MEMBER, replaceWith(`${cloned}.other`))).rejects.toThrow(
    /incomplete: it lacks .*collection crm\.idle/,
  );
  await expect(db.take(MEMBER, replaceWith(cloned))).rejects.toThrow(
    /incomplete: .*collection crm\.idle\) has only 0/,
  );
  expect(storedIds()).toEqual([last.snapshot.id]);
});

test('a snapshot from which that file is removed afterwards fails its proof, however little the proof may download', async () => {
  const before = storedIds();
  await runRestic(await restic(), ['rewrite', last.snapshot.id, `--exclude=${data}/crm/collection/*`], {
    signal,
  });
  const source = sourceOf(storedIds().find((id) => !before.includes(id))!);
  for (const maxBytes of [0, GIB])
    expect(await proveSnapshot(await newContext(), { kind: 'proof', source, maxBytes })).toMatchObject({
      state: 'Failed',
      message: expect.stringContaining('incomplete: it lacks crm/collection/'),
    });
});

test('collections and indexes that come, go and shrink during snapshots fail none', async () => {
  let isRunning = true;
  const churn = async () => {
    const of = (n: number) => db.client.db(`churn${n % 3}`).collection(`c${n}`);
    for (let n = 0; isRunning; n++) {
      await of(n).insertMany(
        Array.from({ length: 50 }, () => ({ n, text: String(Math.random()).repeat(500) })),
      );
      await of(n).createIndexes([{ key: { n: 1 } }], { commitQuorum: 1 });
      // The member must be able to catch up.
      await sleep(300);
      if (n >= 2)
        await of(n - 1)
          .deleteMany({})
          .then(() => of(n - 2).drop());
    }
  };
  const churning = churn();
  try {
    for (const fields of [{}, TWO_PASSES]) last = await db.take(MEMBER, {}, fields);
  } finally {
    isRunning = false;
    await churning;
  }
});

test('a link that leads to no file of the database is neither followed nor restored, also from an earlier snapshot', async () => {
  mkdirSync(`${disk}/notes`);
  writeFileSync(`${disk}/notes/todo.txt`, 'keep');
  for (const [name, target] of Object.entries({
    notes: `${disk}/notes`,
    loop: '.',
    other: db.dataPath(0),
    gone: '/nowhere',
  }))
    symlinkSync(target, `${data}/${name}`);
  const [earlier, current] = [await takeWithLinks(), (await db.take(MEMBER, {}, TWO_PASSES)).snapshot.id];
  expect(await listedProblem(earlier)).toBeNull();
  const context = await newContext();
  const contents = await inspect(context, sourceOf(earlier));
  expect(contents.links).toHaveLength(4);
  await restoreFiles(context, sourceOf(earlier), contents);
  expect(await partsOf(`${context.directory}/data`)).toEqual([]);
  const { links, files } = await inspect(context, sourceOf(current));
  expect([links, [...files.keys()].filter((name) => /^(notes|loop|other)/.test(name))]).toEqual([[], []]);
  symlinkSync(`${disk}/notes`, `${context.directory}/data/notes`);
  await expect(withMongod(context, {}, async () => {})).rejects.toThrow(`notes is a link to ${disk}/notes`);
  await expect(restoreFiles(context, sourceOf(earlier), contents)).rejects.toThrow('opens no files outside');
  rmSync(context.directory, { recursive: true });
  expect(readFileSync(`${disk}/notes/todo.txt`, 'utf8')).toBe('keep');
});

test('a linked database, its linked indexes and a linked journal are stored as plain files', async () => {
  await whileStopped(() => ['bulk', 'bulk/index', 'journal'].map((name) => linkOut(`${data}/${name}`, disk)));
  await expectBothMethods();
});

test('an earlier snapshot that has only those links is incomplete, and no restore touches their targets', async () => {
  const id = await takeWithLinks();
  const problem = 'the snapshot is incomplete: it has only a symbolic link in place of journal';
  expect(await listedProblem(id)).toContain(problem);
  const context = await newContext();
  await expect(inspect(context, sourceOf(id))).rejects.toThrow(problem);
  await restoreFiles(context, sourceOf(id), await inspect(context, sourceOf(id), true));
  expect(await partsOf(`${context.directory}/data`)).toEqual([]);
  rmSync(context.directory, { recursive: true });
});

test('a data directory that is itself a link is stored as plain files', async () => {
  await whileStopped(() => linkOut(data, disk));
  await expectBothMethods();
});

test.skipIf(!canMountXfs)(
  'reflinks clone the files behind chains of links, also if the volume is a link',
  async () => {
    xfs = new XfsDisk(`${db.set.dir}/xfs`);
    const moveToXfs = (path: string) => linkOut(realpathSync(path), `${db.set.dir}/xfs`);
    const parts = ['bulk/index', 'bulk', 'journal', ''].map((name) => `${data}/${name}`);
    await whileStopped(() => [...parts, db.set.member(MEMBER).directory].map(moveToXfs));
    const { hashes } = await db.take(MEMBER);
    db.usesReflinks = true;
    const taken = await db.take(MEMBER).finally(() => (db.usesReflinks = false));
    expect([taken.snapshot.method, taken.rejections, leftovers()]).toEqual(['reflink', [], '']);
    await db.expectExact({ ...taken, hashes });
  },
);

test.skipIf(process.getuid?.() !== 0)(
  'a mounted directory is stored too, but a link to a single file is refused',
  async () => {
    await whileStopped(() => {
      const target = moveOut(`${data}/crm`, disk);
      for (const directory of [`${data}/crm`, `${target}/lost+found`]) mkdirSync(directory);
      execFileSync('mount', ['--bind', target, `${data}/crm`]);
    });
    onTestFinished(async () => {
      await db.set.kill(db.set.member(MEMBER));
      execFileSync('umount', [`${data}/crm`]);
    });
    await expectBothMethods();
    const [file = ''] = globSync(`${data}/crm/collection/*.wt`);
    await whileStopped(() => linkOut(file, disk));
    await expect(db.take(MEMBER)).rejects.toThrow(/is a symbolic link to the file .* move the file back/);
  },
);
