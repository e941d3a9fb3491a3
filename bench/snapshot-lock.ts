/**
 * The time under fsyncLock of a secondary on XFS, with BELAY_BENCH_MEGABYTES (2048) of documents and with a tenth of them,
 * while a client inserts and updates. Last, the disk is filled so far that the same member takes two passes. Needs root.
 */
import { randomBytes, randomInt } from 'node:crypto';
import type { Collection } from 'mongodb';
import { GIB, MIB, MINUTE, type Millis } from '../src/base/units.ts';
import { cloneReserve } from '../src/protocol/snapshot.ts';
import { Backups } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { PBM_SCHEDULES } from '../test/support/pbmSchedules.ts';
import { startWithPassword } from '../test/support/snapshotRestores.ts';
import { XfsDisk } from '../test/support/xfs.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, load, median, sleep } from './lib.ts';
import { MEGABYTES, MONGOD, note, type Order } from './snapshot.part.ts';

export const name = 'snapshot-lock';

/** Large documents load quickly. The lock depends on the files, not on their contents. */
const DOCUMENT_BYTES = 4096;
const DOCUMENTS = (MEGABYTES * MIB) / DOCUMENT_BYTES;
const BATCH = 1024;
const DISK = 16 * GIB + 6 * MEGABYTES * MIB;
const SAMPLES = 3;
const WRITE_PAUSE: Millis = 10;

const documentOf = (_id: number): Order => ({ _id, payload: randomBytes(DOCUMENT_BYTES) });

export async function run(): Promise<readonly BenchResult[]> {
  const stack = await startWithPassword([]);
  stack.patience = 20 * MINUTE;
  const disk = new XfsDisk(stack.agentDir(), DISK);
  try {
    await stack.startAgent('local');
    const database = await Database.create(stack, 'big', {
      type: 'ReplicaSet',
      members: 2,
      version: VERSION,
      memberConfig: [{}, { votes: 0, priority: 0 }],
      backup: { storage: 'disk', schedules: PBM_SCHEDULES },
      ...MONGOD,
    });
    return await database.withClient(async (client) => {
      const orders = client.db('shop').collection<Order>('orders', { writeConcern: { w: 1 } });
      const measure = measurer(new Backups(database), orders);
      const small = await measure(DOCUMENTS / 10, 'reflink', SAMPLES);
      const large = await measure(DOCUMENTS, 'reflink', SAMPLES);
      disk.leaveFree(0.9 * cloneReserve(DISK));
      const twoPass = await measure(DOCUMENTS, 'twoPass', 1);
      const detail = { megabytes: MEGABYTES, small, large, twoPass, load: load() };
      return [
        compared('snapshot on XFS: time under lock', median(large), 'ms', median(small), {
          ratioAtMost: 1.5,
          detail: { against: 'the same on a tenth of the data', ...detail },
        }),
        compared('snapshot on XFS: the same, against two passes', median(large), 'ms', median(twoPass), {
          ratioAtMost: 0.25,
          detail,
        }),
      ];
    });
  } finally {
    disk.unmount();
    await stack.stop();
  }
}

/** Returns a function that fills the collection, and then takes snapshots under a writer. */
function measurer(backups: Backups, orders: Collection<Order>) {
  let count = 0;
  return async (documents: number, method: string, samples: number): Promise<readonly Millis[]> => {
    for (; count < documents; count += BATCH)
      await orders.insertMany(
        Array.from({ length: BATCH }, (_, i) => documentOf(count + i)),
        { writeConcern: { w: count + BATCH < documents ? 1 : 2 } },
      );
    note(`${count} documents`);
    let writing = true;
    const writer = (async (): Promise<void> => {
      for (; writing; await sleep(WRITE_PAUSE)) {
        await orders.replaceOne({ _id: randomInt(count) }, { payload: randomBytes(DOCUMENT_BYTES) });
        await orders.insertOne(documentOf(count++));
      }
    })();
    const times: Millis[] = [];
    try {
      while (times.length < samples) {
        const backup = `${method.toLowerCase()}-${Math.round(documents)}-${times.length}`;
        const { snapshot } = await backups.take(backup, { type: 'snapshot' });
        if (snapshot?.method !== method) throw new Error(`not ${method}: ${JSON.stringify(snapshot)}`);
        note(`${backup}: ${snapshot.lockedMillis} ms under lock`);
        times.push(snapshot.lockedMillis);
      }
    } finally {
      writing = false;
      await writer;
    }
    return times;
  };
}
