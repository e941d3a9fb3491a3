/** Answers questions about a member's queries, on connections of its own so that the observer never waits for them. */
import type { MongoClient } from 'mongodb';
import type { Clock } from '../../base/clock.ts';
import { BelayError } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { codeOf } from '../../driver/command.ts';
import type { Login, MemberGoalConfig } from '../../protocol/goalConfig.ts';
import type { CurrentOp } from '../../protocol/queries.ts';
import type { IndexPage, ShardKeys } from '../../protocol/queryStatistics.ts';
import { bounded } from '../../system/clock.ts';
import { identify } from '../../system/procfs.ts';
import { ClientPool, endpointOf, internalLogin, refusal } from '../database/mongo.ts';
import { killCurrentOp, readCurrentOps } from './currentOps.ts';
import { readIndexes, readShardKeys } from './indexUsage.ts';
import { SlowLog } from './slowLog.ts';

/** Below the control plane's timeout, so that a hung member is not taken for a hung agent. */
const ANSWER_WITHIN: Millis = 3.5 * SECOND;
const AUTHENTICATION_FAILED = 18;

interface Options {
  readonly logPath: string;
  readonly config: () => MemberGoalConfig | null;
  readonly pid: () => number | null;
  readonly clock: Clock;
  readonly log: Log;
}

const monitorLogins = ({ monitor, nextMonitor }: MemberGoalConfig): readonly Login[] =>
  nextMonitor === null ? [monitor] : [monitor, nextMonitor];

export class Diagnostics {
  readonly slowLog: SlowLog;
  readonly #options: Options;
  readonly #clients: ClientPool;
  #process = '';

  constructor(options: Options) {
    const { logPath: path, config, clock, log } = options;
    this.#options = options;
    this.#clients = new ClientPool(clock);
    this.slowLog = new SlowLog({ path, isEnabled: () => config()?.product === 'mongod', clock, log });
  }

  indexes(only: readonly string[] | null, after: string | null): Promise<IndexPage> {
    return this.#run(monitorLogins, (client) => readIndexes(client, this.#options.clock, only, after));
  }

  shardKeys(): Promise<ShardKeys> {
    return this.#run(monitorLogins, readShardKeys);
  }

  currentOps(internal: boolean): Promise<readonly CurrentOp[]> {
    return this.#run(monitorLogins, (client, process) => readCurrentOps(client, process, internal));
  }

  /** The monitoring user may not kill operations. A router needs `login`, because it refuses the keyfile's user. */
  killOp(id: string, login: Login | null): Promise<CurrentOp> {
    return this.#run(
      (config) => [login ?? internalLogin(config)],
      (client, process) => killCurrentOp(client, process, id),
      'NoAnswer',
    );
  }

  close(): void {
    this.slowLog.close();
    this.#clients.clear();
  }

  async #run<T>(
    logins: (config: MemberGoalConfig) => readonly Login[],
    work: (client: MongoClient, process: string) => Promise<T>,
    unanswered = 'NotReady',
  ): Promise<T> {
    const [config, pid] = [this.#options.config(), this.#options.pid()];
    if (config === null || pid === null) throw new BelayError('NotReady', 'the member is not running');
    const process = JSON.stringify(identify(pid));
    if (process !== this.#process) this.#clients.clear();
    this.#process = process;
    const attempt = ([login, ...others]: readonly Login[]): Promise<T> =>
      work(this.#clients.get(endpointOf(config), login ?? null), process).catch((failure) =>
        codeOf(failure) === AUTHENTICATION_FAILED && others.length > 0
          ? attempt(others)
          : Promise.reject(failure),
      );
    try {
      return await bounded(this.#options.clock, attempt(logins(config)), ANSWER_WITHIN);
    } catch (failure) {
      if (failure instanceof BelayError) throw failure;
      // A server's message may quote a value.
      if (codeOf(failure) !== null)
        throw new BelayError('NotReady', `the member refused: ${refusal(failure).codeName}`);
      throw new BelayError(unanswered, 'the member did not respond');
    }
  }
}
