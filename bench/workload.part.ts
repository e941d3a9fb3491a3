/** A steady workload of short reads and writes, which suffer most from any overhead. */
import type { Collection } from 'mongodb';

const CLIENTS = 8;
const DOCUMENTS = 10_000;

export type Orders = Collection<{ _id: number; total: number }>;

export interface Workload {
  /** The operations completed so far. */
  readonly done: () => number;
  readonly stop: () => Promise<unknown>;
}

/** Fills the collection, and then reads and updates it by `_id`. */
export async function startWorkload(orders: Orders): Promise<Workload> {
  await orders.insertMany(Array.from({ length: DOCUMENTS }, (_, _id) => ({ _id, total: 0 })));
  let [done, running] = [0, true];
  const clients = Array.from({ length: CLIENTS }, async (_, client) => {
    for (let n = client; running; n += CLIENTS + 1, done++) {
      const _id = (n * 7919) % DOCUMENTS;
      await (n % 5 === 0
        ? orders.updateOne({ _id }, { $inc: { total: 1 } }, { writeConcern: { w: 1 } })
        : orders.findOne({ _id }));
    }
  });
  return {
    done: () => done,
    stop: () => {
      running = false;
      return Promise.all(clients);
    },
  };
}
