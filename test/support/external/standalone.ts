/** A standalone server that Belay did not start, and an application that knows only its first connection string. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { freePort } from '../engine/freePort.ts';
import { killChild } from '../hosts.ts';
import { MONGODB, MONGODB_DIR } from '../mongodb.ts';
import { APP, ROOT, type UserOptions } from './replicaSet.ts';

export class StandaloneServer {
  readonly dir = mkdtempSync(path.join(os.tmpdir(), 'belay-standalone-'));
  readonly dataPath = path.join(this.dir, 'data');
  readonly port: number;
  readonly #args: readonly string[];
  process!: ChildProcess;

  private constructor(port: number, args: readonly string[]) {
    this.port = port;
    this.#args = args;
  }

  /** With the users `ROOT` and `APP`. */
  static async create(args: readonly string[] = [], port?: number): Promise<StandaloneServer> {
    const server = new StandaloneServer(port ?? (await freePort()), args);
    mkdirSync(server.dataPath);
    server.start();
    await server.using(null, (client) => client.db('admin').command(creationOf(ROOT)));
    await server.using(ROOT, (client) => client.db('admin').command(creationOf(APP)));
    return server;
  }

  start(): void {
    const args = ['--auth', '--nounixsocket', '--wiredTigerCacheSizeGB', '0.25', ...this.#args];
    const files = ['--dbpath', this.dataPath, '--logpath', path.join(this.dir, 'mongod.log'), '--logappend'];
    const mongod = path.join(MONGODB_DIR, MONGODB, 'bin', 'mongod');
    this.process = spawn(mongod, ['--port', String(this.port), ...files, ...args], { stdio: 'ignore' });
  }

  uri(as: UserOptions | null): string {
    return `mongodb://${as ? `${as.user}:${as.pwd}@` : ''}localhost:${this.port}/`;
  }

  async using<T>(as: UserOptions | null, work: (client: MongoClient) => Promise<T>): Promise<T> {
    await using client = await MongoClient.connect(this.uri(as), { serverSelectionTimeoutMS: 60_000 });
    return await work(client);
  }

  async stop(): Promise<void> {
    await killChild(this.process);
    if (process.env['BELAY_KEEP'] === undefined) rmSync(this.dir, { recursive: true, force: true });
  }
}

const creationOf = ({ user, pwd, roles }: UserOptions) => ({ createUser: user, pwd, roles });

/** Writes numbered documents with one client and the driver's defaults. A standalone server has no retryable writes, so it repeats a failed one. */
export class Application {
  /** The time of each acknowledgement, by the document's number. */
  readonly acknowledged: number[] = [];
  readonly #client: MongoClient;
  readonly #running: Promise<void>;
  #stops = false;

  constructor(uri: string) {
    this.#client = new MongoClient(uri);
    this.#running = this.#run();
  }

  async #run(): Promise<void> {
    const items = this.#client.db('shop').collection<{ _id: number }>('items');
    for (; !this.#stops; await sleep(50))
      await items.updateOne({ _id: this.acknowledged.length }, { $set: {} }, { upsert: true }).then(
        () => this.acknowledged.push(Date.now()),
        () => {},
      );
  }

  /** The times without an acknowledgement that exceed a second, including a present one. */
  get pauses(): readonly number[] {
    const times = [...this.acknowledged, ...(this.#stops ? [] : [Date.now()])];
    return times.map((at, i) => at - (times[i - 1] ?? at)).filter((pause) => pause > 1000);
  }

  async stop(): Promise<void> {
    this.#stops = true;
    await Promise.all([this.#client.close(), this.#running]);
  }
}

/** How many of the first `count` documents of an `Application` exist. */
export const countWrites = (client: MongoClient, count: number): Promise<number> =>
  client
    .db('shop')
    .collection<{ _id: number }>('items')
    .countDocuments({ _id: { $lt: count } });
