/** A member's connections to the primaries of its database, with its own login. */

import type { Document, FindOptions, MongoClient, Timestamp } from 'mongodb';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { timeLimit } from '../../../driver/command.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import {
  clientCertificate,
  dropClient,
  type Endpoint,
  internalLogin,
  openClient,
} from '../../core/database/mongo.ts';

const READ_LIMIT: Millis = 10 * SECOND;

interface Member {
  readonly config: () => MemberGoalConfig | null;
  readonly database: () => DatabaseFacts | null;
}

/** The member's endpoint, with TLS settings that also suit the other members, which may be one TLS mode ahead or behind. */
export const clusterEndpoint = (config: MemberGoalConfig): Endpoint => ({
  port: config.port,
  caPem: config.tlsMode === 'preferTLS' || config.tlsMode === 'requireTLS' ? config.caPem : null,
  ...clientCertificate(config),
});

export class Cluster {
  readonly #member: Member;
  readonly #signal: AbortSignal;
  /** Selects the key of the keyfile. */
  #failedConnections = 0;
  #connection: { readonly key: string; readonly client: MongoClient } | null = null;
  /** The address of the last known primary; null if that is the member itself. */
  #primaryHost: string | null = null;

  /** `signal` closes the connections. */
  constructor(member: Member, signal: AbortSignal) {
    this.#member = member;
    this.#signal = signal;
    signal.addEventListener('abort', () => dropClient(this.#connection?.client ?? null));
  }

  /** Whether the member is the primary of an unsharded replica set or of the config servers. */
  get isLeader(): boolean {
    const database = this.#member.database();
    const isPrimary = database?.kind === 'reachable' && database.writablePrimary;
    return isPrimary && this.#member.config()?.role !== 'shardServer';
  }

  /** A shared client of the primary of the member's replica set. While the local mongod is down, of the last known one. */
  primary(): MongoClient {
    this.#signal.throwIfAborted();
    const config = this.#member.config();
    const database = this.#member.database();
    if (database?.kind === 'reachable')
      this.#primaryHost = database.writablePrimary ? null : database.primary;
    if (config === null || (database?.kind !== 'reachable' && this.#primaryHost === null))
      throw new Error('mongod is not reachable');
    const local = clusterEndpoint(config);
    const endpoint = this.#primaryHost === null ? local : { ...local, peer: this.#primaryHost };
    const key = JSON.stringify([endpoint, config.keyFile.reveal(), internalLogin(config).password.reveal()]);
    if (this.#connection?.key === key) return this.#connection.client;
    dropClient(this.#connection?.client ?? null);
    const client = openClient(endpoint, internalLogin(config, this.#failedConnections));
    // A client whose first connection fails closes its topology and never reconnects.
    client.once('topologyClosed', () => {
      if (this.#connection?.client !== client) return;
      this.#connection = null;
      this.#failedConnections++;
    });
    this.#connection = { key, client };
    return client;
  }

  hello(): Promise<Document> {
    return this.primary().db('admin').command({ hello: 1 }, timeLimit(READ_LIMIT));
  }

  /** Runs `work` with a new client of the member at `host:port`. */
  async withMember<T>(peer: string, work: (client: MongoClient) => Promise<T>): Promise<T> {
    const config = this.#member.config();
    if (config === null) throw new Error('the member has no configuration');
    const login = internalLogin(config, this.#failedConnections);
    const client = openClient({ ...clusterEndpoint(config), peer }, login);
    const close = (): void => dropClient(client);
    this.#signal.addEventListener('abort', close);
    // An index build has no time limit, so a second connection notices a frozen server.
    const admin = client.db('admin');
    const ping = (): unknown => admin.command({ ping: 1 }, timeLimit(2 * MINUTE)).catch(close);
    const watchdog = setInterval(ping, MINUTE).unref();
    return work(client).finally(() => {
      clearInterval(watchdog);
      this.#signal.removeEventListener('abort', close);
      close();
    });
  }

  /** Runs `work` on the primary of a shard, or of the member's own replica set. */
  async withPrimary<T>(replicaSet: string, work: (client: MongoClient) => Promise<T>): Promise<T> {
    const ifPrimary = (host: string): Promise<string> =>
      this.withMember(host, async (client) => {
        const hello = await client.db('admin').command({ hello: 1 }, timeLimit(READ_LIMIT));
        return hello['isWritablePrimary'] ? host : Promise.reject();
      });
    const hosts = await this.#hostsOf(replicaSet);
    const primary = await Promise.any(hosts.map(ifPrimary)).catch(() => null);
    if (primary === null) throw new Error(`replica set ${replicaSet} has no primary`);
    return this.withMember(primary, work);
  }

  /** The replica set names of the shards. */
  async shards(): Promise<readonly string[]> {
    return [...(await this.shardsAddedAt()).keys()];
  }

  /** When each shard was added, by the name of its replica set. */
  async shardsAddedAt(): Promise<ReadonlyMap<string, Millis>> {
    const shards = await this.#findInConfig<{ host: string; topologyTime?: Timestamp }>('shards');
    return new Map(
      shards.map(({ host, topologyTime }) => [host.replace(/\/.*/, ''), (topologyTime?.t ?? 0) * SECOND]),
    );
  }

  /** Whether a collection is being resharded or moved. */
  async isResharding(): Promise<boolean> {
    const filter = { state: { $nin: ['done', 'quiesced'] } };
    const options = { limit: 1, projection: { _id: 1 } };
    return (await this.#findInConfig('reshardingOperations', filter, options)).length > 0;
  }

  async #hostsOf(replicaSet: string): Promise<readonly string[]> {
    const { setName, hosts } = await this.hello();
    if (setName === replicaSet) return hosts;
    const shards = await this.#findInConfig<{ host: string }>('shards');
    const shard = shards.find(({ host }) => host.startsWith(`${replicaSet}/`));
    return shard?.host.slice(replicaSet.length + 1).split(',') ?? [];
  }

  #findInConfig<T extends Document>(name: string, filter = {}, options: FindOptions = {}): Promise<T[]> {
    const collection = this.primary().db('config').collection(name);
    return collection.find<T>(filter, { ...timeLimit(READ_LIMIT), ...options }).toArray();
  }
}
