/** Reads from the primary of a replica set that the member has not joined. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { MINUTE, type Millis } from '../../../base/units.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded, systemClock } from '../../../system/clock.ts';
import { dropClient, internalLogin, memberEndpoint, openClient } from '../../core/database/mongo.ts';
import { type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { READ_RETRY } from '../../jobs/limits.ts';

const PATIENCE: Millis = 10 * MINUTE;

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
    for (const end = performance.now() + PATIENCE; ; await sleep(READ_RETRY, undefined, { signal })) {
      try {
        const result = await this.readOnce(read);
        retrying(null);
        return result;
      } catch (error) {
        if (error instanceof RecoveryFailure) throw error;
        const message = `cannot read from the primary: ${(error as Error | undefined)?.message}`;
        if (performance.now() > end) throw new RecoveryFailure('member', message);
        retrying(message);
      }
    }
  }
}
