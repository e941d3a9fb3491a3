/** What an application does besides inserting. Each call may fail; only its answers are judged. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClientSession, type Db, MongoServerError } from 'mongodb';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { Continuity } from '../judge/continuity.ts';

const MAJORITY = { writeConcern: { w: 'majority' } } as const;
/** InvalidResumeToken, ChangeStreamFatalError, ChangeStreamHistoryLost and ShardRemovedError. */
const NOT_RESUMABLE: readonly unknown[] = [260, 280, 286, 464];

export class Habits {
  readonly record = new Continuity();
  readonly #db: () => Db;
  #position: object = {};

  constructor(db: () => Db) {
    this.#db = db;
  }

  /** The index is not unique, so that a doubled counter shows. */
  async createIndex(): Promise<void> {
    await this.#db().collection('counters').createIndex({ name: 1 });
  }

  async #increment(name: string, options: typeof MAJORITY | { session: ClientSession }): Promise<number> {
    const counter = await this.#db()
      .collection('counters')
      .findOneAndUpdate({ name }, { $inc: { n: 1 } }, { upsert: true, returnDocument: 'after', ...options });
    return counter!['n'];
  }

  async issueNumber(): Promise<void> {
    const sentAt = Date.now();
    const value = await this.#increment('invoice', MAJORITY);
    this.record.numbers.push({ value, sentAt, ackedAt: Date.now() });
  }

  /** Call it once both collections have a document. */
  async read(): Promise<void> {
    const { emptyAnswers, wrongAnswers } = this.record;
    const counters = await this.#db().collection('counters').find({ name: 'invoice' }).toArray();
    if (counters.length === 0) emptyAnswers.push({ at: Date.now(), collection: 'counters' });
    if (counters.length > 1) wrongAnswers.push(`there are ${counters.length} invoice counters`);
    if ((await this.#db().collection('writes').findOne()) === null)
      emptyAnswers.push({ at: Date.now(), collection: 'writes' });
  }

  /** Holds both collections for `duration`. */
  transfer(duration: Millis): Promise<void> {
    return this.#db().client.withSession(async (session) => {
      session.startTransaction(MAJORITY);
      const debit = await this.#increment('debit', { session });
      await this.#db().collection('writes').findOne({}, { session });
      await sleep(duration);
      const credit = await this.#increment('credit', { session });
      await session.commitTransaction();
      if (debit !== credit)
        this.record.wrongAnswers.push(`a transaction saw ${debit} debits and ${credit} credits`);
    });
  }

  /** Follows the inserts while `goesOn`, from where the last call ended. If the server refuses that, the next call starts anew. */
  async follow(goesOn: () => boolean): Promise<void> {
    const stream = this.#db()
      .collection<{ _id: number }>('writes')
      .watch([], { ...this.#position, maxAwaitTimeMS: SECOND });
    try {
      do {
        const event = await stream.tryNext();
        if (event?.operationType === 'insert') this.record.streamed.add(event.documentKey._id);
        const startAfter = event?._id ?? stream.resumeToken;
        if (startAfter) this.#position = { startAfter };
        if (event?.operationType === 'invalidate') return;
      } while (goesOn());
    } catch (error) {
      this.record.streamError = String(error);
      if (error instanceof MongoServerError && NOT_RESUMABLE.includes(error.code)) this.#position = {};
      throw error;
    } finally {
      await stream.close();
    }
  }
}
