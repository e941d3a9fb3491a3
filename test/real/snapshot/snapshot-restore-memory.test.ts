// @module-tag restore
// @builds 8.0
/** Snapshot restores by an agent whose cgroup has little memory. The tests build on each other, and their sizes fit MongoDB 8.0. */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { MIB } from '../../../src/base/units.ts';
import { JOB_MEMORY, MEMORY_RESERVE } from '../../../src/protocol/recovery.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { restoreDocument, timeBetweenMarks, untilRestore } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { resticProcesses, suspendRestic } from '../../support/snapshots.ts';
import { kill, type Stack } from '../../support/stack.ts';

const OWN = /^\d+:memory:(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1];
/** A child of the current cgroup, whose limits therefore still apply. */
const GROUP = `/sys/fs/cgroup/memory${OWN}/belay-memory-${crypto.randomUUID()}`;
const DOCUMENTS = 150_000;

let stack: Stack;
let db: Database;
let client: MongoClient;
let base: string;
let time: string;

const read = (file: string, name: string): number =>
  Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(readFileSync(`${GROUP}/${file}`, 'utf8'))?.[1]);
/** The kernel refuses a lower limit with EBUSY while it cannot reclaim enough of the page cache. */
const leave = (bytes: number): Promise<void> =>
  vi.waitFor(
    () => writeFileSync(`${GROUP}/memory.limit_in_bytes`, String(read('memory.stat', 'total_rss') + bytes)),
    { timeout: stack.patience },
  );
const restore = (...args: readonly string[]) =>
  stack.belay(['restore', 'create', 'orders', '--time', time, ...args]);
/** The processes' memory varies, so the limit follows it until the plan is as expected. */
const plan = (available: number, ...args: readonly string[]) =>
  expect.poll(
    async () => {
      await leave(available);
      const { out, err } = await restore('--plan', ...args);
      return out + err;
    },
    { timeout: stack.patience },
  );
const scratchPid = (): number | undefined =>
  readFileSync(`${GROUP}/cgroup.procs`, 'utf8')
    .split('\n')
    .map(Number)
    .find((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('scratch.conf');
      } catch {
        return false;
      }
    });

async function expectRestored(): Promise<void> {
  await db.ready();
  const shop = client.db('shop');
  await expect
    .poll(() => shop.collection('marks').countDocuments().catch(String), { timeout: stack.patience })
    .toBe(1);
  expect(await shop.collection('items').countDocuments({ text: { $gt: '' } }, { hint: 'text_1' })).toBe(
    DOCUMENTS,
  );
  expect(read('memory.oom_control', 'oom_kill')).toBe(0);
}

describe.skipIf(process.getuid?.() !== 0 || OWN === undefined)('with cgroup v1', () => {
  beforeAll(async () => {
    mkdirSync(GROUP);
    stack = await startWithoutPbm([]);
    await stack.startAgent('local', { prefix: ['sh', '-c', 'echo $$ >"$0"/cgroup.procs; exec "$@"', GROUP] });
    db = await Database.create(stack, 'orders', {
      type: 'Standalone',
      version: MONGODB,
      maintenance: { interruption: 'Allowed' },
      // The tests would take a proof's temporary mongod for that of their restore.
      ...windowPolicy('disk', { proof: { enabled: false } }),
    });
    base = await nextBackup(db);
    client = await stack.connect('orders', 'orders-app');
    // All of this is replayed: more data than the cache holds, and an index build.
    const shop = client.db('shop');
    for (let written = 0; written < DOCUMENTS; written += 1000)
      await shop
        .collection('items')
        .insertMany(Array.from({ length: 1000 }, () => ({ text: randomBytes(400).toString('hex') })));
    await shop.collection('items').createIndex({ text: 1 });
    time = await timeBetweenMarks(db, base);
  }, 600_000);
  afterAll(async () => {
    await client?.close();
    await stack?.stop();
    // The agent's file worker ends a moment after it.
    if (existsSync(GROUP)) await vi.waitFor(() => rmdirSync(GROUP), { timeout: 20_000 });
  });

  test('the agent ends its job before the kernel would kill the member', async () => {
    const { pid } = await db.command({ serverStatus: 1 });
    await plan(JOB_MEMORY.small + 60 * MIB).toContain('smaller buffers');
    await stack.apply(restoreDocument(db, 'squeezed', { backup: base, pointInTime: time }));
    // The agent polls the memory, so a running job could reach a limit that drops at once before the agent sees it.
    kill(await vi.waitUntil(scratchPid, { timeout: stack.patience, interval: 20 }), 'SIGSTOP');
    await stack.until(async () => {
      const ended = scratchPid() === undefined;
      await leave(ended ? JOB_MEMORY.small : MEMORY_RESERVE - 2 * MIB);
      return ended;
    }, 'the agent has ended the temporary mongod');
    expect(await untilRestore(stack, 'squeezed')).toMatchObject({
      state: 'Failed',
      message: expect.stringMatching(
        /to protect the running mongod.*raise the memory limit.*no data was changed/,
      ),
    });
    expect(await db.command({ serverStatus: 1 })).toMatchObject({ pid });
    expect(read('memory.oom_control', 'oom_kill')).toBe(0);
  });

  test('it ends the restic of a snapshot too', async () => {
    const taking = new Backups(db).take('squeezed', { type: 'snapshot' }).catch(String);
    const pid = await suspendRestic(stack, 'backup');
    await stack.until(async () => {
      const ended = !resticProcesses(stack).includes(pid);
      await leave(ended ? JOB_MEMORY.small : MEMORY_RESERVE - 2 * MIB);
      return ended;
    }, 'the agent has ended restic');
    expect(await taking).toContain('restic backup: stopped to protect the running mongod');
    expect(read('memory.oom_control', 'oom_kill')).toBe(0);
  });

  test('the least memory that is accepted, and the sort buffer of the index build, are enough', async () => {
    await plan(JOB_MEMORY.small + 50 * MIB).toContain('smaller buffers');
    const result = await restore('--yes');
    expect(result, result.out + result.err).toMatchObject({ code: 0 });
    await expectRestored();
  });

  test('a member that the kernel kills for lack of memory is reported as such', async () => {
    await leave(20 * MIB);
    const everything = [{ $group: { _id: null, all: { $push: '$text' }, distinct: { $addToSet: '$text' } } }];
    // The driver would retry an aggregation, and have the member killed twice.
    const aggregation = { aggregate: 'items', pipeline: everything, cursor: {} };
    await expect(client.db('shop').command(aggregation)).rejects.toThrow();
    await leave(1024 * MIB);
    await expect
      .poll(() => stack.run('events'), { timeout: stack.patience })
      .toMatch(/MemberOutOfMemory .*orders-0 ran out of memory and was killed/);
  });
});
