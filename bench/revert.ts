/**
 * The revert of 100,000 updates in a database of BELAY_BENCH_MEGABYTES (2048), against a restore of their collection under a new
 * name. The updates hit a tenth of a large collection, and then all of a small one. A client keeps updating the same documents.
 */
import { randomInt } from 'node:crypto';
import type { Collection } from 'mongodb';
import { type Bytes, MIB, MINUTE, type Millis, SECOND } from '../src/base/units.ts';
import { startWithoutPbm, windowPolicy } from '../test/support/archive.ts';
import { Database, type Fields } from '../test/support/database.ts';
import { searchOplog } from '../test/support/mistakes.ts';
import { nextBackup } from '../test/support/snapshotRestores.ts';
import { ONE_MEMBER } from './build.part.ts';
import { fill, restore } from './collection-restore.ts';
import { type BenchResult, compared, load, quantile, rssBytes, sleep } from './lib.ts';
import { MEGABYTES, MONGOD, note, type Order, Orders } from './snapshot.part.ts';

export const name = 'revert';

const UPDATES = Math.round((100_000 * MEGABYTES) / 2048);
const CLIENT_PAUSE: Millis = 10;

interface Measurement {
  readonly seconds: number;
  readonly p99: Millis;
  readonly agentBytes: Bytes;
}

async function measure(
  database: Database,
  orders: Collection<Order>,
  work: () => Promise<unknown>,
): Promise<Measurement> {
  const [latencies, started] = [[] as Millis[], performance.now()];
  let [isRunning, agentBytes] = [true, 0];
  const writing = (async () => {
    for (; isRunning; await sleep(CLIENT_PAUSE)) {
      const sent = performance.now();
      await orders.updateOne({ _id: randomInt(UPDATES) }, { $set: { visitedAt: new Date() } });
      latencies.push(performance.now() - sent);
      agentBytes = Math.max(agentBytes, rssBytes(database.stack.agents.get('local')?.pid ?? 0));
    }
  })();
  const result = await work().finally(() => {
    isRunning = false;
  });
  const seconds = (performance.now() - started) / SECOND;
  await writing;
  note(`${seconds.toFixed(1)} s: ${result}`);
  return { seconds, p99: quantile(latencies, 0.99), agentBytes };
}

/** Updates the first documents, and returns the fields of a Restore that takes that back. */
async function mistake(database: Database, orders: Collection<Order>, count: number): Promise<Fields> {
  await orders.updateMany({ _id: { $lt: count } }, { $set: { customer: -1 } });
  const { items } = await searchOplog(database, '--collection', orders.namespace);
  const row = items.findLast((each) => each.count === count);
  if (row === undefined) throw new Error(`the search found ${JSON.stringify(items)}`);
  const revert = { until: row.until, sources: row.sources };
  return { namespaces: [orders.namespace], oplogPosition: row.position, revert };
}

async function takeBack(
  database: Database,
  orders: Collection<Order>,
  label: string,
  spec: Fields,
): Promise<Measurement> {
  const measurement = await measure(database, orders, () => restore(database, label, spec));
  if (await orders.findOne({ customer: -1 })) throw new Error(`restore ${label} has left a wrong value`);
  return measurement;
}

async function* compare(
  database: Database,
  orders: Collection<Order>,
): AsyncGenerator<BenchResult, Measurement> {
  const label = orders.collectionName;
  const usual = await measure(database, orders, () => sleep(15 * SECOND));
  const spec = await mistake(database, orders, UPDATES);
  const asCopy = { ...spec, revert: undefined, restoreAs: `shop.${label}_copy` };
  const copy = await measure(database, orders, () => restore(database, `${label}-copy`, asCopy));
  const revert = await takeBack(database, orders, label, spec);
  const about = `${UPDATES} of ${await orders.estimatedDocumentCount()} documents`;
  const detail = { load: load() };
  yield compared(`${name}: ${about}, against --as`, revert.seconds, 's', copy.seconds, {
    ratioAtMost: 1.5,
    detail,
  });
  yield compared(`${name}: a client's p99, against its usual one`, revert.p99, 'ms', usual.p99, {
    ratioAtMost: 2,
    detail: { duringCopy: copy.p99 },
  });
  return revert;
}

export async function* run(): AsyncGenerator<BenchResult> {
  const stack = await startWithoutPbm();
  stack.patience = 20 * MINUTE;
  try {
    const database = await Database.create(stack, 'shop', { ...ONE_MEMBER, ...MONGOD });
    await using client = await stack.connect('shop', 'databaseAdmin');
    const shop = client.db('shop');
    const [large, small] = [shop.collection<Order>('large'), shop.collection<Order>('small')];
    await new Orders(large).fillTo(10 * UPDATES);
    await new Orders(small).fillTo(UPDATES);
    await fill(shop.collection('others'), MEGABYTES - (11 * UPDATES * 512) / MIB);
    await database.apply(windowPolicy(undefined, { proof: { enabled: false } }));
    await nextBackup(database);
    note('took a snapshot');
    const tenth = yield* compare(database, large);
    yield* compare(database, small);
    const all = await takeBack(database, large, 'all', await mistake(database, large, 10 * UPDATES));
    yield compared(
      `${name}: the agent's memory at ten times the updates`,
      all.agentBytes / MIB,
      'MiB',
      tenth.agentBytes / MIB,
      {
        ratioAtMost: 1.2,
        detail: { seconds: all.seconds },
      },
    );
  } finally {
    await stack.stop();
  }
}
