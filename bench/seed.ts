/** Replaces a member that holds BELAY_BENCH_MEGABYTES (2048) and three secondary indexes: from a snapshot, then by initial sync. */
import { execFileSync } from 'node:child_process';
import { MINUTE, type Millis } from '../src/base/units.ts';
import { MajorityWriter } from '../src/selftest/writer.ts';
import { startWithoutPbm, windowPolicy } from '../test/support/archive.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { ONE_MEMBER } from './build.part.ts';
import { type BenchResult, compared, cpuMillis, load, none, until } from './lib.ts';
import { DOCUMENTS, MEGABYTES, MONGOD, note, type Order, Orders } from './snapshot.part.ts';

export const name = 'seed';

const WRITE_PAUSE: Millis = 1000;
const POLL: Millis = 200;

interface Cost {
  readonly millis: Millis;
  /** Of the member that serves meanwhile. */
  readonly cpu: Millis;
}

export async function replace(database: Database, method: 'Snapshot' | 'Logical'): Promise<Cost> {
  await database.change({ initialSync: method });
  const old = await database.member({ state: 'PRIMARY' });
  await database.commandOn(old, { fsync: 1 });
  execFileSync('sync');
  const pid = database.pidOf(old) ?? 0;
  const [started, cpu] = [Date.now(), cpuMillis(pid)];
  const operation = await database.stack.operate({ type: 'Replace', member: old.name }, database.name);
  const successor = { index: Number(old.index) + 1 };
  let shown = '';
  const votes = async (): Promise<boolean> => {
    const [member] = await database.members(successor);
    const activity = member?.message?.replace(/[,;].*| \d+ %.*/, '') ?? shown;
    if (activity !== shown) note(activity);
    shown = activity;
    return member?.votes === 1;
  };
  await until('the vote of the new member', votes, database.stack.patience, POLL);
  const cost = { millis: Date.now() - started, cpu: cpuMillis(pid) - cpu };
  const { initialSync } = await database.member(successor);
  if (initialSync?.method !== method) throw new Error(`${method} was not used: ${initialSync?.reason}`);
  const { reason } = initialSync.oplogFile ?? {};
  if (reason !== undefined) throw new Error(`the oplog's file was read: ${reason}`);
  await database.succeeded(operation);
  return cost;
}

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await startWithoutPbm();
  stack.patience = 30 * MINUTE;
  try {
    const database = await Database.create(stack, 'big', { ...ONE_MEMBER, ...MONGOD });
    return await database.withClient(async (client) => {
      const orders = client.db('shop').collection<Order>('orders');
      await new Orders(orders).fillTo(DOCUMENTS);
      note(`inserted ${MEGABYTES} MiB`);
      await database.command({ fsync: 1 });
      await database.apply(windowPolicy('disk', { archiveInterval: '10s' }));
      const backup = await nextBackup(database);
      note(`took snapshot ${backup}`);
      const writer = await MajorityWriter.start(await stack.connect('big', 'big-app'), WRITE_PAUSE, {
        bursts: false,
      });
      try {
        await new Backups(database).until(backup, ({ restorableUntil }) => restorableUntil !== undefined);
        const seeded = await replace(database, 'Snapshot');
        const synced = await replace(database, 'Logical');
        const { lost } = await writer.stop();
        const missing = DOCUMENTS - (await orders.countDocuments({}, { hint: '_id_' }));
        const detail = { against: 'initial sync', megabytes: MEGABYTES, load: load() };
        return [
          compared('seed: time until the member votes', seeded.millis, 'ms', synced.millis, {
            ratioAtMost: 0.4,
            detail,
          }),
          compared('seed: CPU of the serving member', seeded.cpu, 'ms', synced.cpu, {
            ratioAtMost: 0.15,
            detail,
          }),
          none('seed: documents and acknowledged writes lost', lost + missing, {}),
        ];
      } finally {
        await writer.close();
      }
    });
  } finally {
    await stack.stop();
  }
}
