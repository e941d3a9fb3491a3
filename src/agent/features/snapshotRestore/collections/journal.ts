/**
 * The journal of one attempt to restore collections. It is a collection in the running database, so that any member can end
 * the attempt. The copies are built under names that begin with the journal's. One write then commits the attempt, and all
 * copies get their new names, or abandons it, and all copies are dropped. A collection that has
 * its new name is never dropped, because an application may have written to it.
 */
import { Binary, BSON, type Collection, type Db, type Document, type MongoClient } from 'mongodb';
import type { Checksum } from '../../../../collections/checksum.ts';
import { publicName } from '../../../../collections/collectionKind.ts';
import { namesIn } from '../../../../collections/liveCatalog.ts';
import { type Fields, RawDocument } from '../../../../collections/rawDocument.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import { drop, MAJORITY } from './live.ts';

const ATTEMPT_NAME = /^belay\.restoring\.[0-9a-f]{16}\.[0-9a-f]{8}/;
const HEAD = 'head';
const STEPS = { _id: { $gte: 0 } };

export interface Attempt {
  /** `belay.restoring.JOB.ATTEMPT`. */
  readonly name: string;
  /** The databases that get collections. The first has the journal. */
  readonly databases: readonly string[];
}

export interface Result {
  readonly message: string;
  readonly warnings: readonly string[];
}

/** The arguments of the commands that create a collection or a view. */
export interface Definition {
  readonly options: Fields;
  readonly indexes: readonly Fields[];
  readonly sharding?: { readonly key: Fields; readonly unique: boolean };
}

/** Gives one collection or view its new name. */
export interface Step {
  /** A sharded cluster cannot rename a time series collection, so `refill` creates it and fills it from the copy. */
  readonly action: 'createView' | 'rename' | 'renameBuckets' | 'refill';
  readonly to: string;
  /** The name of the copy, in the database of `to`. A view has none. */
  readonly copy: string;
  /** In hex, of the collection that gets the name. For `refill`, it is that of the copy until that collection has been created. */
  readonly uuid: string;
  readonly definition: Definition;
  readonly checksum: Checksum;
  /** For `refill`: the `_id` of the last bucket that the collection has. */
  readonly filledUntil?: unknown;
}

interface Head {
  readonly state: 'copying' | 'committed' | 'abandoned';
  readonly databases: readonly string[];
  readonly steps?: number;
  readonly result?: Result;
}

/** Options can have field names that begin with `$`, and their numeric types matter. */
const encodeDefinition = (definition: Definition): Binary => new Binary(BSON.serialize(definition));

function decodeDefinition(encoded: Binary): Definition {
  const fields = new RawDocument(Buffer.from(encoded.value())).fields();
  const sharding = fields.get('sharding') as Fields | undefined;
  return {
    options: fields.get('options') as Fields,
    indexes: fields.get('indexes') as Fields[],
    ...(sharding && {
      sharding: { key: sharding.get('key') as Fields, unique: sharding.get('unique') === true },
    }),
  };
}

const takenOver = (): Error => new RecoveryFailure('transient', 'another attempt has taken over the copies');

export class Journal {
  readonly attempt: Attempt;
  readonly #client: MongoClient;
  readonly #db: Db;
  readonly #entries: Collection<Document & { _id: string | number }>;

  constructor(client: MongoClient, attempt: Attempt) {
    this.attempt = attempt;
    this.#client = client;
    this.#db = client.db(attempt.databases[0]);
    this.#entries = this.#db.collection(attempt.name, { ...MAJORITY, readConcern: { level: 'local' } });
  }

  async open(): Promise<void> {
    await this.#entries.insertOne({ _id: HEAD, state: 'copying', databases: this.attempt.databases });
  }

  #head(): Promise<Head | null> {
    return this.#entries.findOne<Head>({ _id: HEAD });
  }

  /** Returns false if the attempt has been abandoned. It can be repeated after a lost response. */
  async commit(steps: readonly Step[], result: Result): Promise<boolean> {
    if ((await this.#head())?.state === 'copying') {
      await this.#entries.deleteMany(STEPS);
      await this.#entries.insertMany(
        steps.map((step, _id) => ({ ...step, _id, definition: encodeDefinition(step.definition) })),
      );
    }
    const { matchedCount } = await this.#entries.updateOne(
      { _id: HEAD, state: { $ne: 'abandoned' } },
      { $set: { state: 'committed', steps: steps.length, result } },
    );
    return matchedCount === 1;
  }

  /** Abandons the attempt and returns null, unless it is committed. Then it returns the result that it will have. */
  async abandon(): Promise<Result | null> {
    await this.#entries.updateOne({ _id: HEAD, state: 'copying' }, { $set: { state: 'abandoned' } });
    return (await this.#head())?.result ?? null;
  }

  /** The steps of a committed attempt. */
  async steps(): Promise<readonly Step[]> {
    const stored = await this.#entries
      .find<Omit<Step, 'definition'> & { definition: Binary }>(STEPS, { sort: { _id: 1 } })
      .toArray();
    if (stored.length !== (await this.#head())?.steps) throw takenOver();
    return stored.map((step) => ({ ...step, definition: decodeDefinition(step.definition) }));
  }

  async updateStep(index: number, change: Partial<Pick<Step, 'uuid' | 'filledUntil'>>): Promise<void> {
    await this.#entries.updateOne({ _id: index }, { $set: change });
  }

  /** Waits for a majority to have all earlier writes, including those whose response was lost. */
  async awaitMajority(): Promise<void> {
    await this.#entries.updateOne({ _id: HEAD }, { $inc: { confirmations: 1 } });
  }

  /** Drops the remaining copies, and then the journal. */
  async remove(advance: () => void): Promise<void> {
    const { name: own, databases } = this.attempt;
    for (const database of (await this.#head())?.databases ?? databases) {
      const db = this.#client.db(database);
      const copies = (await namesIn(db)).filter((name) => publicName(name).startsWith(`${own}.`));
      // A time series collection sorts before its buckets, which are dropped with it.
      for (const name of copies.sort()) {
        await drop(db, name);
        advance();
      }
    }
    await drop(this.#db, own);
  }
}

/**
 * The attempts that have left collections in these databases. `job` is the prefix of this job's names. The attempts of
 * other jobs are over, because one job runs at a time, and they are listed if their journal is here.
 */
export async function earlierAttempts(
  client: MongoClient,
  job: string,
  databases: readonly string[],
): Promise<readonly Attempt[]> {
  const attempts = new Map<string, Attempt>();
  for (const database of databases)
    for (const collection of await namesIn(client.db(database))) {
      const [name] = ATTEMPT_NAME.exec(publicName(collection)) ?? [];
      if (name?.startsWith(job)) attempts.set(name, { name, databases });
      else if (name === collection) attempts.set(name, { name, databases: [database] });
    }
  return [...attempts.values()];
}
