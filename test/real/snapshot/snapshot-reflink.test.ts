// @module-tag restore
/** Snapshots of three members, each on a host with XFS. The tests build on each other. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Collection, MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { GIB, MIB } from '../../../src/base/units.ts';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { dataDirectoryOf, killChild, killHost, startHost } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { range, restore, restoreDocument, untilRestore } from '../../support/restores.ts';
import { addBlobs, CLONE_PASS, SNAPSHOT, suspendRestic } from '../../support/snapshots.ts';
import { kill, type Stack } from '../../support/stack.ts';
import { canMountXfs, XfsDisk } from '../../support/xfs.ts';

const HOSTS = ['db1', 'db2', 'db3'];
const ROWS = 2000;
const disks = new Map<string, XfsDisk>();
let stack: Stack;
let db: Database;
let backups: Backups;
let client: MongoClient;
/** The member that every snapshot copies, the member that is down at first, and the former's host. */
let source: MemberStatus;
let dead: MemberStatus;
let host: string;
let disk: XfsDisk;
let first: BackupStatus;

type Row = { _id: number; version: number };
const rows = (name = 'rows'): Collection<Row> =>
  client.db('live').collection(name, { writeConcern: { w: 'majority' } });
const setVersion = (version: number) => rows().updateMany({}, { $set: { version } });
const versionsIn = (name: string) => rows(name).find().sort({ _id: 1 }).toArray();
const allOf = (version: number): Row[] => range(ROWS).map((_id) => ({ _id, version }));
const hostOf = (member: MemberStatus): string => member.hostName ?? expect.unreachable();

const isLocked = async (): Promise<boolean> =>
  (await db.commandOn(source, { currentOp: 1, opid: null }))['fsyncLock'] === true;

/** Sends a signal to the agent while it clones, which many small files prolong. Returns when it has been sent. */
async function signalUnderLock(name: string, signal: NodeJS.Signals): Promise<void> {
  const data = dataDirectoryOf(db.pidOf(source) ?? expect.unreachable());
  const many = join(data, 'many');
  mkdirSync(many);
  for (const n of range(3000)) writeFileSync(join(many, `${n}.wt`), '');
  await backups.request(name, SNAPSHOT);
  const deadline = Date.now() + stack.patience;
  while (!existsSync(join(dirname(data), 'snapshot-clone', many)) && Date.now() < deadline) await sleep(2);
  stack.agents.get(host)?.kill(signal);
  rmSync(many, { recursive: true });
}

/** Returns restic's process, suspended before it reads the clone. */
async function cloneFor(name: string): Promise<number> {
  await backups.request(name, SNAPSHOT);
  const restic = await suspendRestic(stack, CLONE_PASS);
  expect(disk.clones).toHaveLength(1);
  expect(await isLocked()).toBe(false);
  return restic;
}

const untilClean = (): Promise<void> =>
  stack.until(async () => disk.clones.length === 0 && !(await isLocked()), 'no clone and no lock');

describe.skipIf(!canMountXfs)('snapshots on XFS', () => {
  beforeAll(async () => {
    stack = await startWithoutPbm([]);
    for (const name of HOSTS) disks.set(name, new XfsDisk(stack.agentDir(name)));
    await Promise.all(HOSTS.map((name) => startHost(stack, name)));
    db = await Database.create(stack, 'orders', {
      type: 'ReplicaSet',
      members: 3,
      version: MONGODB,
      backup: { storage: 'disk', schedules: [], snapshotMethod: 'Locked' },
    });
    backups = new Backups(db);
    client = await stack.connect('orders', 'databaseAdmin');
    await rows().insertMany(allOf(1));
    [source, dead] = (await db.members({ state: 'SECONDARY' })) as [MemberStatus, MemberStatus];
    host = hostOf(source);
    disk = disks.get(host) ?? expect.unreachable();
  });
  afterAll(async () => {
    await client?.close();
    for (const one of disks.values()) one.unmount();
    await stack?.stop();
  });

  test('with a member down, a snapshot waits for maxWriteStall, and then has the data as of its lock', async () => {
    await killHost(stack, hostOf(dead));
    await backups.untilDatabase(({ members = [] }) => members.some(({ health }) => health !== 'healthy'));
    await backups.request('first', SNAPSHOT);
    await backups.until('first', ({ message = '' }) => message.includes('remove spec.backup.snapshotMethod'));
    const backup = {
      storage: 'disk',
      schedules: [],
      snapshotMethod: 'Locked',
      maxWriteStall: '5s',
    };
    const plan = await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document({ backup })));
    expect(plan.out + plan.err).toContain('stall writes for up to 5 s');
    await db.underWrites(async (writer) => {
      await db.apply({ backup });
      const restic = await suspendRestic(stack, CLONE_PASS);
      await writer.proceeds();
      await setVersion(2);
      await db.commandOn(source, { fsync: 1 });
      expect((await db.status()).warnings?.join()).toContain('writes stall for up to 5 s');
      kill(restic, 'SIGCONT');
      first = await backups.finished('first');
    });
    expect(first).toMatchObject({
      state: 'Succeeded',
      snapshot: { member: source.name, method: 'reflink', stalledWrites: true },
    });
    expect(disk.clones).toEqual([]);
    expect(await stack.run('backup', 'describe', 'first')).toMatch(/reflink\n.*majority writes waited/);
    await stack.apply(
      restoreDocument(db, 'copy', { backup: 'first', namespaces: ['live.rows'], restoreAs: 'live.copy' }),
    );
    expect(await untilRestore(stack, 'copy')).toMatchObject({ state: 'Succeeded' });
    expect(await versionsIn('copy')).toEqual(allOf(1));
  });

  test('the stall ends although the agent hangs under the lock', async () => {
    await signalUnderLock('hung', 'SIGSTOP');
    expect(await isLocked()).toBe(true);
    await setVersion(3);
    expect(await isLocked()).toBe(false);
    stack.agents.get(host)?.kill('SIGCONT');
    expect(await backups.finished('hung')).toMatchObject({
      state: 'Failed',
      message: expect.stringContaining('two passes would stall writes'),
    });
    expect(disk.clones).toEqual([]);
  });

  test('with a member down, a clone that runs out of space fails the snapshot', async () => {
    const restic = await cloneFor('full');
    const free = disk.leaveFree(900 * MIB);
    await untilClean();
    kill(restic, 'SIGCONT');
    expect((await backups.finished('full')).message).toMatch(/the clone was deleted.*two passes would stall/);
    free();
  });

  test('an agent that is killed under the lock, or while restic reads, leaves no lock and no clone', async () => {
    await startHost(stack, hostOf(dead));
    await db.change({ backup: { storage: 'disk', schedules: [], snapshotMethod: 'Locked' } });
    for (const [name, fault] of [
      ['locked', () => signalUnderLock('locked', 'SIGKILL')],
      ['reading', async () => kill(await cloneFor('reading'), 'SIGCONT')],
    ] as const) {
      await fault();
      await killChild(stack.agents.get(host));
      await untilClean();
      await startHost(stack, host);
      expect((await backups.finished(name)).message).toContain('the agent restarted');
      await db.ready();
    }
  });

  test('a killed restic fails the snapshot, and a killed mongod does not', async () => {
    kill(await cloneFor('no-restic'));
    expect((await backups.finished('no-restic')).message).toContain('killed by SIGKILL');
    expect(disk.clones).toEqual([]);
    await addBlobs(db, 40);
    const restic = await cloneFor('no-mongod');
    kill(db.pidOf(source) ?? expect.unreachable());
    kill(restic, 'SIGCONT');
    const { state, snapshot } = await backups.finished('no-mongod');
    expect([state, snapshot?.method, snapshot?.stalledWrites]).toEqual(['Succeeded', 'reflink', undefined]);
    expect(disk.clones).toEqual([]);
    await db.ready();
  });

  test('on a nearly full volume, a snapshot takes two passes and shares its data with the clones', async () => {
    const restic = await cloneFor('shrinking');
    const free = disk.leaveFree(0.9 * GIB);
    await untilClean();
    await setVersion(4);
    kill(restic, 'SIGCONT');
    expect((await backups.finished('shrinking')).snapshot).toMatchObject({
      method: 'twoPass',
      methodReason: expect.stringContaining('the clone was deleted'),
      path: first.snapshot?.path,
    });
    // The deleted clone has returned its space.
    const freeMore = disk.leaveFree(0.7 * GIB);
    const { snapshot } = await backups.take('tight', SNAPSHOT);
    expect(snapshot).toMatchObject({
      method: 'twoPass',
      methodReason: expect.stringContaining('free space'),
    });
    free();
    freeMore();
    await stack.until(() => disk.freeBytes > 2 * GIB, 'free space');
    const again = await backups.take('again', SNAPSHOT);
    expect(again.snapshot?.method).toBe('reflink');
    expect(again.snapshot?.addedBytes).toBeLessThan(10 * MIB);
  });

  test('a snapshot of a clone replaces the data', async () => {
    await restore(db, 'back', { backup: 'first' });
    expect(await versionsIn('rows')).toEqual(allOf(1));
  });
});
