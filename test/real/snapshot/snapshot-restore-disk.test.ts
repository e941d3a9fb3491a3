// @module-tag restore
/** Restores on small disks: a snapshot without room for two copies, and a collection that is larger than the oplog. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, cpSync, existsSync, mkdirSync, renameSync, rmSync, statfsSync } from 'node:fs';
import type { MongoClient } from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CopyGuard } from '../../../src/agent/features/snapshotRestore/collections/guard.ts';
import { MIB, MINUTE, SECOND } from '../../../src/base/units.ts';
import { systemClock } from '../../../src/system/clock.ts';
import { ON_DEMAND, startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { BackedUpSet } from '../../support/external/backupsOnly.ts';
import type { ExternalMember } from '../../support/external/replicaSet.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, range, restoreDocument, untilRestore } from '../../support/restores.ts';
import { nextBackup, spareDirectories } from '../../support/snapshotRestores.ts';
import { applyPassword, forcePassword } from '../../support/snapshots.ts';

/** A proof would take and free disk space while the test measures it. The disk has no room for an online snapshot. */
const POLICY = { backup: { ...ON_DEMAND.backup, snapshotMethod: 'Locked', proof: { enabled: false } } };

test.skipIf(process.getuid?.() !== 0)(
  'it is refused, and with discard deletes the data only after reading the snapshot',
  async () => {
    const stack = await startWithoutPbm([]);
    const disk = stack.agentDir();
    mkdirSync(disk);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=2500m,mode=700', 'tmpfs', disk]);
    onTestFinished(() => {
      execFileSync('umount', ['--lazy', disk]);
      return stack.stop();
    });
    await stack.startAgent('local');
    const db = await Database.create(stack, 'orders', {
      type: 'Standalone',
      version: MONGODB,
      maintenance: { interruption: 'Allowed' },
      ...POLICY,
    });
    await insert(db, 'shop.orders', range(100));
    await new Backups(db).take('first', { type: 'snapshot' });
    await insert(db, 'shop.orders', [100]);
    const leaveBeside = async (backup: string, bytes: number): Promise<void> => {
      const { snapshot } = await new Backups(db).finished(backup);
      const { bavail, bsize } = statfsSync(disk);
      const filler = bavail * bsize - (snapshot?.restoredBytes ?? 0) - bytes;
      execFileSync('fallocate', ['--length', String(filler), `${disk}/filler`]);
      // A new agent measures the disk and the data at once.
      await killChild(stack.agents.get('local'));
      await stack.startAgent('local');
    };
    await leaveBeside('first', 650 * MIB);

    const restore = (...args: readonly string[]) =>
      stack.belay(['restore', 'create', 'orders', '--backup', 'first', ...args]);
    await expect
      .poll(async () => (await restore('--plan')).err, { timeout: stack.patience })
      .toMatch(/needs about .*\(--previous-data discard/);
    await forcePassword(stack, 'wrong');
    expect((await restore('--previous-data', 'discard', '--yes')).out).toContain('no data was changed');
    expect(await contents(db)).toEqual({ 'shop.orders': range(101) });
    await applyPassword(stack);
    expect(await restore('--previous-data', 'discard', '--yes')).toMatchObject({ code: 0 });
    await db.ready();
    expect(await contents(db)).toEqual({ 'shop.orders': range(100) });
    expect(spareDirectories(stack)).toEqual([]);
  },
);

describe.skipIf(process.getuid?.() !== 0)('a collection that is twice as large as the oplog', () => {
  const OPLOG_MIB = 32;
  /** Each document has 1 MiB. */
  const COUNT = 2 * OPLOG_MIB;
  let orders: BackedUpSet;
  let client: MongoClient;
  /** The owner's hidden member, which majority writes do not wait for. It has a file system of its own. */
  let hidden: ExternalMember;
  let disk: string;
  let filling: NodeJS.Timeout | undefined;

  beforeAll(async () => {
    const members = [{}, { config: { hidden: true, priority: 0, votes: 0 } }];
    // Each checkpoint truncates the oplog.
    orders = await BackedUpSet.start({ members, args: ['--oplogSize', `${OPLOG_MIB}`, '--syncdelay', '3'] });
    const { set } = orders;
    hidden = set.member(1);
    disk = `${hidden.directory}/data`;
    await set.kill(hidden);
    renameSync(disk, `${disk}.old`);
    mkdirSync(disk);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1200m', 'tmpfs', disk]);
    cpSync(`${disk}.old`, disk, { recursive: true });
    await set.startMember(hidden);
    client = await set.connect();
    const blobs = client.db('shop').collection('blobs');
    await blobs.createIndex({ n: 1 });
    for (const n of range(COUNT))
      await blobs.insertOne({ n, bytes: randomBytes(MIB) }, { writeConcern: { w: 2 } });
    await set.command({ fsync: 1 });
    await orders.apply({});
    await orders.untilProtected();
  });
  afterAll(async () => {
    await client?.close();
    execFileSync('umount', ['--lazy', disk]);
    await orders?.stop();
  });

  const copies = (): Promise<unknown[]> =>
    client
      .db('shop')
      .listCollections({ name: { $ne: 'blobs' } }, { nameOnly: true })
      .toArray();
  afterEach(async () => {
    clearInterval(filling);
    rmSync(`${disk}/filler`, { force: true });
    await expect.poll(copies, { timeout: orders.stack.patience }).toEqual([]);
  });

  /** Also takes the space that mongod frees later. */
  function leaveFree(bytes: number): void {
    const fill = (): void => {
      const { bavail, bsize } = statfsSync(disk);
      const excess = bavail * bsize - bytes;
      if (excess > MIB) appendFileSync(`${disk}/filler`, Buffer.alloc(excess));
    };
    clearInterval(filling);
    filling = setInterval(fill, 100);
    fill();
  }

  async function plan(): Promise<string> {
    const names = ['--collection', 'shop.blobs', '--as', 'shop.old'];
    const { out, err } = await orders.stack.belay([
      'restore',
      'create',
      'orders',
      '--backup',
      await nextBackup(orders),
      ...names,
      '--plan',
    ]);
    return out + err;
  }

  async function request(name: string, fields: object = {}): Promise<void> {
    const spec = { backup: await nextBackup(orders), namespaces: ['shop.blobs'], restoreAs: `shop.${name}` };
    await orders.stack.apply(restoreDocument(orders, name, { ...spec, ...fields }));
  }

  async function untilShown(name: string, text: string): Promise<void> {
    const { message } = await untilRestore(
      orders.stack,
      name,
      (status) => status.finishedAt !== undefined || status.message?.includes(text) === true,
    );
    expect(message).toContain(text);
  }

  async function copiedMiB(): Promise<number> {
    const shop = client.db('shop');
    const copy = await shop.listCollections({ name: /^belay.*\.0$/ }).next();
    return shop.collection(copy?.name ?? '').countDocuments();
  }

  const lockHidden = (): Promise<unknown> => orders.set.commandOn(hidden, { fsync: 1, lock: true });
  const unlockHidden = (): Promise<unknown> => orders.set.commandOn(hidden, { fsyncUnlock: 1 });

  test('the copy waits for a hidden secondary and for the archive, and both keep their oplog', async () => {
    const overwrite = /writes about 64 MiB to the oplog of rs0, which holds 32 MiB.*ChangeStreamHistoryLost/;
    await expect.poll(plan, { timeout: orders.stack.patience, interval: SECOND }).toMatch(overwrite);
    await lockHidden();
    await request('paced');
    await untilShown('paced', `for the secondary ${hidden.host} to catch up`);
    const beforeOutage = await copiedMiB();
    expect(beforeOutage).toBeLessThan(OPLOG_MIB);
    const storage = `${orders.stack.dir}/backups`;
    renameSync(storage, `${storage}.away`);
    await unlockHidden();
    await untilShown('paced', 'for the oplog archive of rs0 to catch up');
    expect((await copiedMiB()) - beforeOutage).toBeLessThan(OPLOG_MIB);
    // An upload that was running may have created the directory again.
    if (existsSync(storage)) cpSync(storage, `${storage}.away`, { recursive: true });
    rmSync(storage, { recursive: true, force: true });
    renameSync(`${storage}.away`, storage);

    const { state, message } = await untilRestore(orders.stack, 'paced');
    expect([state, message]).toEqual(['Succeeded', expect.stringMatching(overwrite)]);
    expect(message).not.toContain('could not');
    expect(await client.db('shop').collection('paced').countDocuments()).toBe(COUNT);
    await client.db('shop').dropCollection('paced', { writeConcern: { w: 3 } });
    expect((await orders.untilProtected()).backup?.restorable).toHaveLength(1);
  });

  test('a secondary that never catches up fails the copy, unless the checks are skipped', async () => {
    await lockHidden();
    onTestFinished(async () => void (await unlockHidden()));
    const ballast = client.db('other').collection('ballast');
    for (const _ of range(12)) await ballast.insertOne({ bytes: Buffer.alloc(MIB) });
    const warnings: string[] = [];
    const pace = async (skipChecks: boolean): Promise<void> => {
      let now = 0;
      const guard = new CopyGuard({
        context: { signal: new AbortController().signal, warn: (message) => void warnings.push(message) },
        members: { client: () => client, archive: () => undefined },
        skipChecks,
        clock: { ...systemClock, monotonic: () => now },
      });
      const part = { from: 'shop.blobs', to: 'shop.old', original: { stored: { name: 'blobs' } } } as never;
      await guard.admit(
        { scratch: client, live: client, isCluster: false, replaces: false, advance: () => {} },
        [part],
      );
      await guard.pace(8 * MIB, () => {
        now += 10 * MINUTE;
      });
    };
    await expect(pace(false)).rejects.toThrow(
      `${hidden.host} did not catch up within 20 min; repair or stop`,
    );
    await pace(true);
    expect(warnings.at(-1)).toContain('may have overwritten the oplog that it needs');
  });

  test("copies that do not fit on another member's disk are refused, and a filling disk stops them", async () => {
    // The documents alone would fit.
    leaveFree(340 * MIB);
    const shortage = new RegExp(
      `the disk of ${hidden.host} has 3\\d\\d.* free and needs about .* for the journal`,
    );
    await expect.poll(plan, { timeout: orders.stack.patience, interval: SECOND }).toMatch(shortage);
    await request('refused');
    expect(await untilRestore(orders.stack, 'refused')).toMatchObject({
      state: 'Failed',
      message: expect.stringMatching(shortage),
    });

    leaveFree(265 * MIB);
    await request('stopped', { skipChecks: true });
    await untilShown('stopped', 'for a checkpoint to free the journal');
    leaveFree(110 * MIB);
    await untilShown('stopped', `the copy was stopped, because the disk of ${hidden.host} has only`);
    expect(orders.set.isRunning(hidden)).toBe(true);
  });

  test('a disk that fills during an index build stops the restore', async () => {
    await orders.set.command({ setParameter: 1, maxNumActiveUserIndexBuilds: 0 });
    await request('indexed');
    await untilShown('indexed', 'building the indexes');
    leaveFree(200 * MIB);
    await untilShown('indexed', `the copy was stopped, because the disk of ${hidden.host} has only`);
  });
});
