/**
 * Seeds a member and restores a collection of 20 MiB from a snapshot that a week of writes has followed, against one day of them.
 * Each day updates a random 1 % of the BELAY_BENCH_MEGABYTES (2048).
 */
import { randomInt } from 'node:crypto';
import type { Collection } from 'mongodb';
import { MINUTE, type Millis } from '../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../test/support/archive.ts';
import { untilSaved } from '../test/support/comparison/restores.ts';
import { Database } from '../test/support/database.ts';
import { range } from '../test/support/restores.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { ONE_MEMBER } from './build.part.ts';
import { restore } from './collection-restore.ts';
import { type BenchResult, compared, load, median } from './lib.ts';
import { replace } from './seed.ts';
import { DOCUMENTS, MEGABYTES, MONGOD, nextSecond, note, type Order, Orders } from './snapshot.part.ts';

export const name = 'snapshot-age';

/** 20 MiB of the documents of `Orders`. */
const SMALL = 40_960;
const DAILY_UPDATES = Math.round(DOCUMENTS / 100);
const BATCH = 1000;
const ROUNDS = 3;

async function update(orders: Collection<Order>, days: number): Promise<void> {
  for (let done = 0; done < days * DAILY_UPDATES; done += BATCH) {
    const ids = range(BATCH).map(() => randomInt(DOCUMENTS));
    await orders.updateMany({ _id: { $in: ids } }, { $set: { customer: randomInt(100_000) } });
  }
}

async function measure(
  database: Database,
  backup: string,
  label: string,
): Promise<{ readonly collection: Millis; readonly seed: Millis }> {
  const pointInTime = new Date(nextSecond()).toISOString().replace('.000', '');
  await untilSaved(database, backup, pointInTime);
  const restores: Millis[] = [];
  for (const round of range(ROUNDS)) {
    const [copy, started] = [`${label}-${round}`, performance.now()];
    await restore(database, copy, {
      backup,
      pointInTime,
      namespaces: ['shop.small'],
      restoreAs: `shop.${copy}`,
    });
    restores.push(Math.round(performance.now() - started));
  }
  const { millis: seed } = await replace(database, 'Snapshot');
  note(`after a ${label}: restores in ${restores.join(', ')} ms, a seed in ${seed} ms`);
  return { collection: median(restores), seed };
}

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await startWithoutPbm();
  stack.patience = 30 * MINUTE;
  try {
    const database = await Database.create(stack, 'big', { ...ONE_MEMBER, ...MONGOD });
    const withOrders = (
      work: (orders: Collection<Order>) => Promise<void>,
      collection = 'orders',
    ): Promise<void> =>
      database.withClient((client) => work(client.db('shop').collection<Order>(collection)), 'databaseAdmin');
    await withOrders((small) => new Orders(small).fillTo(SMALL), 'small');
    await withOrders((orders) => new Orders(orders).fillTo(DOCUMENTS));
    await database.command({ fsync: 1 });
    // A schedule that does not run meanwhile keeps a night from replacing the snapshot.
    const schedules = [{ name: 'rare', cron: '0 0 29 2 *' }];
    await database.apply(windowPolicy('disk', { schedules, proof: { enabled: false } }));
    const backup = await nextBackup(database);
    await withOrders((orders) => update(orders, 1));
    const day = await measure(database, backup, 'day');
    await withOrders((orders) => update(orders, 6));
    const week = await measure(database, backup, 'week');
    const options = {
      ratioAtMost: 2,
      detail: { megabytes: MEGABYTES, dailyUpdates: DAILY_UPDATES, load: load() },
    };
    return [
      compared(`${name}: seed after a week, against a day`, week.seed, 'ms', day.seed, options),
      compared(
        `${name}: a collection after a week, against a day`,
        week.collection,
        'ms',
        day.collection,
        options,
      ),
    ];
  } finally {
    await stack.stop();
  }
}
