/** An application that stays connected, and records each of its majority writes in a ledger. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { Ledger, Write } from '../judge/ledger.ts';

export const NAMESPACE = 'live.writes';
const TRANSACTION_EVERY = 5;
const MAJORITY = { writeConcern: { w: 'majority' } } as const;

const collectionOf = (client: MongoClient, name = 'writes', database = 'live') =>
  client.db(database).collection<{ _id: number }>(name);

export async function readIds(
  client: MongoClient,
  collection?: string,
  database?: string,
): Promise<readonly number[]> {
  return (await collectionOf(client, collection, database).find().toArray()).map(({ _id }) => _id);
}

export class Application {
  lastError = '';
  readonly #open: () => Promise<MongoClient>;
  readonly #ledger: Ledger;
  #client: MongoClient | undefined;
  #stopped = false;
  #isPaused = false;
  #sending: Promise<void> = Promise.resolve();

  constructor(open: () => Promise<MongoClient>, ledger: Ledger) {
    this.#open = open;
    this.#ledger = ledger;
  }

  /** Fetches the connection string again, as a restart of the application does. */
  async connect(): Promise<void> {
    const previous = this.#client;
    this.#client = await this.#open();
    await previous?.close();
  }

  async run(pause: Millis): Promise<void> {
    while (!this.#stopped) {
      while (this.#isPaused) await sleep(pause);
      const isTransaction = this.#ledger.writes.length % TRANSACTION_EVERY === TRANSACTION_EVERY - 1;
      const write = this.#ledger.send(isTransaction, Date.now());
      try {
        this.#sending = this.#send(this.#client!, write);
        await this.#sending;
      } catch (error) {
        this.lastError = String(error);
        await sleep(SECOND / 2);
      }
      await sleep(pause);
    }
  }

  /** Ends the current write, and sends no other during `work`. */
  async whilePaused(work: () => Promise<void>): Promise<void> {
    this.#isPaused = true;
    try {
      await this.#sending.catch(() => {});
      await work();
    } finally {
      this.#isPaused = false;
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#client?.close();
  }

  #send(client: MongoClient, write: Write): Promise<void> {
    return client.withSession(async (session) => {
      if (write.isTransaction) {
        session.startTransaction(MAJORITY);
        for (const _id of [write.id, -write.id]) await collectionOf(client).insertOne({ _id }, { session });
        await session.commitTransaction();
      } else {
        await collectionOf(client).insertOne({ _id: write.id }, { ...MAJORITY, session });
        const { t, i } = session.operationTime!;
        write.nextPosition = `${t}:${i + 1}`;
      }
      write.ackedAt = Date.now();
    });
  }
}
