import type { MongoClient } from 'mongodb';
import { asBelayError } from '../../../base/error.ts';
import { MINUTE, type Millis } from '../../../base/units.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded, systemClock } from '../../../system/clock.ts';
import { retry } from '../../../system/retry.ts';
import { dropClient, internalLogin, memberEndpoint, openClient } from '../../core/database/mongo.ts';
import { type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { READ_RETRY } from '../../jobs/limits.ts';

const PATIENCE: Millis = 10 * MINUTE;

const describe = (error: unknown): string => `cannot read from the primary: ${asBelayError(error).message}`;

export class Primary {
  readonly #config: () => MemberGoalConfig | null;
  /** Members can be replaced during a long download. */
  readonly #peers: Set<string>;
  #attempts = 0;

  constructor(config: () => MemberGoalConfig | null, peers: readonly string[]) {
    this.#config = config;
    this.#peers = new Set(peers);
  }

  async readOnce<T>(read: (client: MongoClient) => Promise<T>): Promise<T> {
    const config = this.#config();
    if (config === null) throw new Error('the member has no configuration');
    const login = internalLogin(config, this.#attempts++);
    const clients = [...this.#peers].map((peer) => openClient(memberEndpoint(config, peer), login));
    const primary = Promise.any(
      clients.map(async (client) => {
        const { isWritablePrimary, setName, hosts = [] } = await client.db('admin').command({ hello: 1 });
        if (setName !== config.replicaSet) throw new Error('a peer is not in the replica set');
        for (const host of hosts) this.#peers.add(host);
        if (!isWritablePrimary) throw new Error('no member is primary');
        return client;
      }),
    ).catch(({ errors }: AggregateError) => Promise.reject(errors[0]));
    return bounded(systemClock, primary.then(read), MINUTE).finally(() => clients.forEach(dropClient));
  }

  /** Outlasts elections. */
  async read<T>(
    { signal, retrying }: Pick<RecoveryContext, 'signal' | 'retrying'>,
    read: (client: MongoClient) => Promise<T>,
  ): Promise<T> {
    const isTemporary = (error: unknown): boolean => !(error instanceof RecoveryFailure);
    const onRetry = (error: unknown): void => retrying(describe(error));
    const policy = { limit: PATIENCE, pause: READ_RETRY, isTemporary, onRetry, signal };
    const result = await retry(policy, () => this.readOnce(read)).catch((error: unknown) => {
      throw isTemporary(error) && !signal.aborted ? new RecoveryFailure('member', describe(error)) : error;
    });
    retrying(null);
    return result;
  }
}
