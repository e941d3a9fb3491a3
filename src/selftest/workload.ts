/** A seeded workload that applies every operation to randomly chosen kinds of collection. It knows nothing about backups. */
import { hash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Document, type MongoClient, MongoServerError } from 'mongodb';
import { COLLECTIONS, insert, OPERATIONS, type Operation, type Target } from './operations.ts';
import { type RecordedState, recordState } from './state.ts';

const DATABASES = ['shop', 'crm'] as const;

export const CONCURRENT_WRITES: Readonly<Record<string, Operation>> = Object.fromEntries(
  [
    'insert',
    'insert unordered',
    'update numbers',
    'update pop',
    'update fields',
    'delete one',
    'delete many',
    '$out',
  ].map((label) => [label, OPERATIONS[label]!]),
);

export interface Moment {
  /** A whole second, after all writes so far and before any later one. */
  readonly time: string;
  readonly state: RecordedState;
}

export class Workload {
  /** The operations that the server has not accepted yet, with its last error. */
  readonly rejected: Map<string, string>;
  readonly log: string[] = [];
  readonly #client: MongoClient;
  readonly #operations: Readonly<Record<string, Operation>>;
  readonly #seed: number;
  #counter: number;

  /** The client needs all privileges. Workloads on one database need values of `firstSerial` that are far apart. */
  constructor(client: MongoClient, seed: number, operations = OPERATIONS, firstSerial = 0) {
    this.#counter = firstSerial;
    this.#client = client;
    this.#seed = seed;
    this.#operations = operations;
    this.rejected = new Map(Object.keys(operations).map((name) => [name, 'not tried']));
  }

  /** Runs every operation once, in random order, on the first collection that accepts it. Calls `between` after each. */
  async round(
    between?: (done: number) => Promise<unknown> | undefined,
    operations = this.#operations,
  ): Promise<void> {
    await this.#createCollections();
    for (const [index, [label, operation]] of this.#shuffled(Object.entries(operations)).entries()) {
      const database = DATABASES[index % 5 === 0 ? 1 : 0];
      for (const target of [...(await this.#targets(database)), ...(await this.#targets('shop'))])
        if (await this.#attempt(label, operation, target)) break;
      await between?.(index + 1);
    }
  }

  /** Writes to every collection, and replaces one with $out, until `work` ends. */
  async writeDuring<T>(work: Promise<T>, pauseMillis = 0, operations = CONCURRENT_WRITES): Promise<T> {
    let ended = false;
    const write = async (): Promise<void> => {
      const labels = Object.keys(operations);
      while (!ended)
        for (const target of await this.#targets('shop')) {
          const [label = ''] = this.#shuffled(labels);
          if (ended) return;
          await this.#attempt(label, operations[label]!, { ...target, other: 'report' });
          if (pauseMillis > 0) await sleep(pauseMillis);
        }
    };
    const [result] = await Promise.all([
      work.finally(() => {
        ended = true;
      }),
      write(),
    ]);
    return result;
  }

  async moment(): Promise<Moment> {
    // The server's clock dates the oplog.
    const now = async (): Promise<number> =>
      Number((await this.#client.db('admin').command({ hello: 1 }))['localTime']);
    const time = Math.ceil(((await now()) + 1) / 1000) * 1000;
    const state = await recordState(this.#client);
    await sleep(Math.max(0, time + 50 - (await now())));
    this.log.push(`moment ${new Date(time).toISOString()}`);
    return { time: new Date(time).toISOString(), state };
  }

  async #attempt(label: string, operation: Operation, target: Target): Promise<boolean> {
    try {
      await operation(target);
      this.log.push(
        `${label}: ${target.db.databaseName}.${target.name}, other ${target.other}, new ${target.fresh}`,
      );
      this.rejected.delete(label);
      return true;
    } catch (error) {
      if (!(error instanceof MongoServerError)) throw error;
      if (this.rejected.has(label)) this.rejected.set(label, error.message);
      return false;
    }
  }

  async #createCollections(): Promise<void> {
    for (const database of DATABASES)
      for (const name of database === 'shop' ? Object.keys(COLLECTIONS) : ['plain', 'strict', 'series']) {
        const target = this.#target(database, name, name);
        await this.#attempt('create', (t) => t.run({ create: name, ...COLLECTIONS[name] }), target);
        await this.#attempt('fill', (t) => t.run(insert(t, 12)), target);
      }
  }

  async #targets(database: string): Promise<readonly Target[]> {
    const listed = await this.#client.db(database).listCollections({}, { nameOnly: true }).toArray();
    const names = this.#shuffled(
      listed.flatMap(({ name }) => (name.startsWith('system.') ? [] : name)).sort(),
    );
    return names.map((name, i) => this.#target(database, name, names.at(i - 1) ?? name));
  }

  #shuffled<T>(items: T[]): T[] {
    const seed = `${this.#seed} ${this.#counter++}`;
    return items
      .map((item, index) => ({ item, rank: hash('sha256', `${seed} ${index}`) }))
      .sort((a, b) => (a.rank < b.rank ? -1 : 1))
      .map(({ item }) => item);
  }

  #target(database: string, name: string, other: string): Target {
    const db = this.#client.db(database);
    return {
      db,
      name,
      other,
      otherDatabase: database === 'shop' ? 'crm' : 'shop',
      fresh: `c${this.#counter++}`,
      document: (fields) => this.#document(fields),
      admin: (command) => this.#client.db('admin').command(command),
      run: async (...commands) => {
        for (const command of commands) {
          const { writeErrors } = await db.command(command, { ignoreUndefined: true });
          if (writeErrors) throw new MongoServerError(writeErrors[0]);
        }
      },
    };
  }

  #document(fields?: Document): Document {
    const serial = this.#counter++;
    return {
      // Insertion order differs from the order of _id.
      _id: ((serial * 7_919) % 100_000_007) ^ 0x55555,
      serial,
      n: serial % 17,
      group: serial % 3,
      at: new Date(Date.UTC(2025, 0, 1) + serial * 100),
      tags: [1, 2, 3],
      words: `word ${serial}`,
      place: [serial % 90, 10],
      nested: { a: serial },
      extra: true,
      ...fields,
    };
  }
}
