/**
 * The connections of watches. Together they hold a bounded amount of unsent data, however many clients have stopped reading and
 * however large the objects are. A client that is disconnected resumes its watch.
 */
import { setImmediate as nextIteration } from 'node:timers/promises';
import type { FastifyReply } from 'fastify';
import { BelayError } from '../../../base/error.ts';
import { type Bytes, KIB, MIB, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { ApiDeps } from '../../deps.ts';
import { problemDocument } from '../../http/problem.ts';

/** Streams at a time; each holds a connection and a cursor. */
export const MAX_STREAMS = 1000;
/** The unsent data of all streams. Beyond it, those that have been waiting longest are disconnected. */
export const MAX_UNSENT: Bytes = 8 * MIB;
/** A client that takes none of its unsent data for this long is disconnected. */
export const STALL_LIMIT: Millis = MINUTE;
/** A watch reads about this much at once, which is what stays unsent if its client stops reading. */
const PAGE: Bytes = 32 * KIB;
const MAX_PAGE_OBJECTS = 64;
/** More than one, because a read from PostgreSQL mostly waits. */
const READS_AT_ONCE = 3;
/** Keeps proxies from closing an idle stream. */
const KEEP_ALIVE: Millis = 20 * SECOND;

export interface Message {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED' | 'BOOKMARK';
  /** Where the client resumes. An empty id makes it begin again. */
  readonly id: string;
  readonly data: unknown;
}

let open = 0;
let unsent: Bytes = 0;
/** The streams that have unsent data, in the order in which they last sent some. */
const waiting = new Set<EventStream>();
/** The last turn in each lane. */
const lanes: Promise<void>[] = Array.from({ length: READS_AT_ONCE }, () => Promise.resolve());
const ignore = (): void => {};

export const openStreams = (): number => open;
export const unsentBytes = (): Bytes => unsent;

export class EventStream {
  /** The bytes that the kernel has not taken yet. */
  unsent: Bytes = 0;
  readonly #deps: Pick<ApiDeps, 'clock' | 'log'>;
  readonly #reply: FastifyReply;
  readonly #ended = new AbortController();
  #sent = Promise.withResolvers<void>();
  #cancelDeadline = (): void => {};
  #failure: unknown;
  #pageSize = 1;
  /** The size of the largest message since the last turn. */
  #largest: Bytes = 0;

  constructor(deps: Pick<ApiDeps, 'clock' | 'log'>, reply: FastifyReply) {
    this.#deps = deps;
    this.#reply = reply;
  }

  /** Aborts when the watch must end. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Sends the headers, runs the watch, and reports a failure as the last event. Throws only if too many are open. */
  async run(watch: () => Promise<void>): Promise<void> {
    if (open >= MAX_STREAMS)
      throw new BelayError('TooManyWatches', `the limit of ${MAX_STREAMS} open watches is reached`, {
        fix: 'close some, or use another control plane',
      });
    open += 1;
    const { raw, request } = this.#reply.hijack();
    // The request closes once it is read, and the response only with the connection.
    raw.once('close', () => this.#disconnect());
    if (raw.destroyed) this.#disconnect();
    raw.writeHead(200, {
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
      'x-accel-buffering': 'no',
      connection: 'keep-alive',
    });
    this.#write(': watching\n\n');
    const keepAlive = setInterval(() => this.#write(': \n\n'), KEEP_ALIVE);
    await watch().catch((failure: unknown) => this.fail(failure));
    clearInterval(keepAlive);
    if (this.#failure !== undefined) {
      const problem = problemDocument(this.#failure, this.#deps.log, request.id);
      this.#write(`event: ERROR\ndata: ${JSON.stringify(problem)}\n\n`);
    }
    this.#ended.abort();
    raw.end();
    if (this.unsent > 0) await this.#sent.promise;
    open -= 1;
  }

  fail(failure: unknown): void {
    if (!this.signal.aborted) this.#failure = failure;
    this.#ended.abort();
  }

  send({ type, id, data }: Message): void {
    if (this.signal.aborted) return;
    const text = `event: ${type}\nid: ${id}\ndata: ${JSON.stringify(data)}\n\n`;
    this.#largest = Math.max(this.#largest, text.length);
    this.#write(text);
  }

  /** Reads up to `limit` objects from the store once the client has taken everything. Streams take turns, so that other requests get theirs too. */
  async inTurn<T>(read: (limit: number) => Promise<T>): Promise<T> {
    if (this.unsent > 0) await this.#sent.promise;
    const turn = lanes
      .shift()!
      .then(() => nextIteration())
      .then(() => {
        this.signal.throwIfAborted();
        this.#pageSize = Math.min(2 * this.#pageSize, Math.ceil(PAGE / this.#largest), MAX_PAGE_OBJECTS);
        this.#largest = 0;
        return read(this.#pageSize);
      });
    lanes.push(turn.then(ignore, ignore));
    return turn;
  }

  #write(text: string): void {
    const { raw } = this.#reply;
    if (raw.destroyed) return;
    const bytes = Buffer.byteLength(text);
    this.#count(bytes);
    if (!waiting.has(this)) {
      this.#sent = Promise.withResolvers();
      this.#beginWaiting();
    }
    raw.write(text, () => this.#taken(bytes));
    for (const longest of waiting) {
      if (unsent <= MAX_UNSENT) break;
      if (longest !== this) longest.#disconnect();
    }
  }

  #count(bytes: Bytes): void {
    this.unsent += bytes;
    unsent += bytes;
  }

  #beginWaiting(): void {
    const { clock } = this.#deps;
    waiting.add(this);
    this.#cancelDeadline = clock.at(clock.now() + STALL_LIMIT, () => this.#disconnect());
  }

  #taken(bytes: Bytes): void {
    if (!waiting.delete(this)) return;
    this.#cancelDeadline();
    this.#count(-bytes);
    if (this.unsent > 0) this.#beginWaiting();
    else this.#sent.resolve();
  }

  #disconnect(): void {
    this.#taken(this.unsent);
    this.#ended.abort();
    if (!this.#reply.raw.writableFinished) this.#reply.raw.destroy();
  }
}
