// @module-tag archive
// @module-tag restore
/**
 * Upgrades an installation of Belay 0.4.0 under a writer, and opens what that release added to the stored data: the oplog
 * archive, the metric history and scheduled state backups. The tests run in order.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type MongoClient, MongoServerError } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MetricHistory } from '../../../src/api/history.ts';
import { MINUTE } from '../../../src/base/units.ts';
import { compareWithOplog, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { installRelease } from '../../support/release.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { contents, range } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack, terminate } from '../../support/stack.ts';

const SPEC = { type: 'ReplicaSet', members: 1, version: MONGODB_7, maintenance: { interruption: 'Allowed' } };
const DUPLICATE_KEY = 11000;

/** A time, and the number of writes that were acknowledged before it. */
interface Mark {
  readonly time: string;
  readonly writes: number;
}

/** Inserts the ids 0, 1, 2 … in order, and repeats an insert until a majority has acknowledged it. */
class Writer {
  #writes = 0;
  #running = false;
  #loop: Promise<void> = Promise.resolve();
  readonly #client: MongoClient;

  constructor(client: MongoClient) {
    this.#client = client;
  }

  start(): void {
    this.#running = true;
    this.#loop = this.#write();
  }

  /** Stops until the next second begins, so that every write is clearly before or after the mark. */
  async stop(): Promise<Mark> {
    this.#running = false;
    await this.#loop;
    return { writes: this.#writes, time: await nextSecond() };
  }

  async mark(): Promise<Mark> {
    const mark = await this.stop();
    this.start();
    return mark;
  }

  async #write(): Promise<void> {
    const writes = this.#client.db('live').collection<{ _id: number }>('writes');
    for (let pending = false; this.#running || pending; await sleep(100)) {
      pending = await writes.insertOne({ _id: this.#writes }, { writeConcern: { w: 'majority' } }).then(
        () => false,
        (error: unknown) => !(error instanceof MongoServerError && error.code === DUPLICATE_KEY),
      );
      if (!pending) this.#writes++;
    }
  }
}

let stack: Stack;
let db: Database;
let backups: Backups;
let client: MongoClient;
let writer: Writer;
let storage: unknown;
let snapshot: string;
let pids: readonly number[];
let rangeStart: string | undefined;
let history: MetricHistory;
let upgradedAt: number;
const marks = new Map<string, Mark>();
let clones = 0;

const at = (name: string): string => path.join(stack.dir, name);

/** Reads one point for each minute. */
const readHistory = (since: number): Promise<MetricHistory> =>
  stack.server.api.get('/api/v1/namespaces/default/mongodb/shop/metric-history', {
    since: String(since),
    points: '3000',
  });

/** Waits until a mark is restorable, and checks that the first snapshot and range continue without a restart. */
async function expectUnbrokenUntil({ time }: Mark): Promise<void> {
  const { restorable, lastSuccessful } = await backups.untilSummary((summary) =>
    summary.restorable.some(({ to }) => Date.parse(to) >= Date.parse(time)),
  );
  expect(restorable).toEqual([{ from: rangeStart, to: expect.any(String) }]);
  expect(lastSuccessful?.name).toBe(snapshot);
  expect(stack.mongods()).toEqual(pids);
  await backups.condition('Configured');
}

async function markPhase(name: string): Promise<Mark> {
  const mark = await writer.mark();
  expect(mark.writes).toBeGreaterThan([...marks.values()].at(-1)?.writes ?? 0);
  marks.set(name, mark);
  await expectUnbrokenUntil(mark);
  return mark;
}

async function expectClone({ time, writes }: Mark): Promise<void> {
  const copy = new Database(stack, `copy${++clones}`, SPEC);
  const { code, out, err } = await stack.belay(
    ['restore', 'clone', 'shop', copy.name, '--time', time, '--timeout', '5m', '-f', '-'],
    JSON.stringify(copy.document()),
  );
  expect(code, out + err).toBe(0);
  expect(await contents(copy)).toEqual({ 'live.writes': range(writes) });
  await stack.run('delete', 'mongodb', copy.name, '--yes');
  await stack.untilGone(copy.name);
}

beforeAll(async () => {
  const [executable, env] = await Promise.all([installRelease('0.4.0'), resticEnvironment()]);
  stack = await Stack.start({ executable, env });
  await applyPassword(stack);
  storage = documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: at('backups'), ...ENCRYPTION });
  await stack.apply(storage);
  db = await Database.create(stack, 'shop', { ...SPEC, ...windowPolicy() });
  backups = new Backups(db);
  client = await stack.connect('shop', 'shop-app');
  writer = new Writer(client);
  writer.start();

  snapshot = await nextBackup(db);
  const { restorable } = await backups.untilSummary((summary) => summary.restorable.length > 0);
  rangeStart = restorable[0]?.from;
  pids = stack.mongods();
  await stack.until(async () => {
    history = await readHistory(Date.now() - 120 * MINUTE);
    return history.members.some(({ values }) => values.connections.some(Boolean));
  }, 'a point in the metric history');
  // The history includes the agents' samples, which the control plane stores once a minute.
  await sleep(1.25 * MINUTE);
  await stack.run('state', 'schedule', 'disk');
  await markPhase('before the upgrade');
  upgradedAt = Date.now();
});
afterAll(async () => {
  await writer?.stop();
  await client?.close();
  await stack?.stop();
});

test('after the upgrade, the archive continues and equals the oplog', async () => {
  await stack.upgrade();
  await db.ready();
  await markPhase('after the upgrade');
  const { destination = '' } = await backups.finished(snapshot);
  const comparison = await db.withClient(
    (backupClient) => compareWithOplog({ type: 'filesystem', path: destination }, 'shop', backupClient),
    'backup',
  );
  expect(comparison).toMatchObject({ chains: 1, differing: 0 });
});

test('a clone to a time before the upgrade has exactly the earlier writes', () =>
  expectClone(marks.get('before the upgrade')!));

test('a clone to latest has every write', async () => {
  const last = await writer.stop();
  await expectUnbrokenUntil(last);
  await expectClone({ ...last, time: 'latest' });
});

test('the metric history keeps the points of 0.4.0', async () => {
  const { members } = await readHistory(history.start);
  const points = history.members.flatMap(({ name, values }) => {
    const later = members.find((member) => member.name === name)?.values.connections ?? [];
    return values.connections.flatMap((before, i) => (before ? { before, after: later[i] ?? 0 } : []));
  });
  expect(points).not.toEqual([]);
  // A point is the highest sample of its minute, and the last minute was still open.
  expect(points.filter(({ before, after }) => after < before)).toEqual([]);
});

test('a state backup of 0.4.0 restores the database, its snapshot and its metric history', async () => {
  const { last } = await stack.server.api.get<{ last: { name: string; at: string } }>(
    '/api/v1/state-schedule',
  );
  expect(Date.parse(last.at)).toBeLessThan(upgradedAt);
  const { spec } = (await stack.object('mongodb', 'shop'))!;
  await terminate(stack.server.process);
  const args = ['--master-key-file', at('server/master.key')];
  const { code, out, err } = await stack.belay(
    ['state', 'restore', last.name, '-f', '-', '--data', at('restored'), ...args],
    JSON.stringify(storage),
  );
  expect(code, out + err).toBe(0);

  // No agent knows this control plane's address, so everything below comes from the backup.
  stack.server = await stack.startServer('restored', { args });
  expect(await stack.object('mongodb', 'shop')).toMatchObject({ spec: { ...spec, paused: true } });
  expect(await stack.object('backups', snapshot)).toMatchObject({ status: { state: 'Succeeded' } });
  const { members } = await readHistory(history.start);
  expect(members.flatMap(({ values }) => values.connections).filter(Boolean)).not.toEqual([]);
});
