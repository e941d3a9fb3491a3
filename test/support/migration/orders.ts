/** An application that writes numbered orders to a migration's source, and keeps its own record of them. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Collection, MongoClient } from 'mongodb';
import { expect } from 'vitest';

const USER_WRITES_BLOCKED = 371;

export const ordersOf = (client: MongoClient): Collection<{ _id: number }> =>
  client.db('shop').collection('orders');

export const expectWritesRefused = (client: MongoClient): Promise<void> =>
  expect(ordersOf(client).insertOne({ _id: -1 })).rejects.toMatchObject({ code: USER_WRITES_BLOCKED });

export class OrderWriter {
  readonly #acknowledged: number[] = [];
  readonly #done: Promise<void>;
  #isRunning = true;

  constructor(client: MongoClient) {
    this.#done = this.#run(client);
  }

  /** Repeats each write until it is acknowledged, so that no outcome stays unknown. */
  async #run(client: MongoClient): Promise<void> {
    const options = { upsert: true, writeConcern: { w: 'majority' } } as const;
    for (let isPending = false; this.#isRunning || isPending; await sleep(100)) {
      const _id = this.#acknowledged.length + 1;
      try {
        await ordersOf(client).replaceOne({ _id }, {}, options);
        this.#acknowledged.push(_id);
        isPending = false;
      } catch (error) {
        // A closed client ends the writer of a failed test.
        isPending = (error as Error).name !== 'MongoNotConnectedError';
      }
    }
  }

  /** Returns the orders that a copy must have. */
  async stop(): Promise<readonly { _id: number }[]> {
    this.#isRunning = false;
    await this.#done;
    return this.#acknowledged.map((_id) => ({ _id }));
  }
}
