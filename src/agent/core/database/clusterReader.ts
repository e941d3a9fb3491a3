/** Reads from a sharded cluster through its router, and from the primaries of its shards. */

import type { Document, FindOptions, MongoClient } from 'mongodb';
import { timeLimit } from '../../../driver/command.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { dropClient, internalLogin, memberEndpoint, openClient } from './mongo.ts';

export const readConfig = (
  client: MongoClient,
  collection: string,
  filter: Document = {},
  options: FindOptions = {},
): Promise<Document[]> =>
  client
    .db('config')
    .collection(collection)
    .find(filter, { readConcern: { level: 'majority' }, ...timeLimit(), ...options })
    .toArray();

export class ClusterReader {
  readonly #config: MemberGoalConfig;
  readonly #clients: MongoClient[] = [];
  readonly router: MongoClient;

  /** On a config server, `router` is that server, which has the same `config` database. */
  constructor(config: MemberGoalConfig) {
    this.#config = config;
    this.router = this.#open();
  }

  /** `shard` is a document of `config.shards`. */
  primaryOf({ _id, host }: Document): Promise<MongoClient> {
    const ifPrimary = async (peer: string, attempt: number): Promise<MongoClient> => {
      const client = this.#open(peer, attempt);
      if ((await client.db('admin').command({ hello: 1 }, timeLimit()))['isWritablePrimary']) return client;
      throw new Error(`${peer} is not the primary`);
    };
    const peers = String(host).replace(/^.*\//, '').split(',');
    const search = (attempt: number): Promise<MongoClient> =>
      Promise.any(peers.map((peer) => ifPrimary(peer, attempt)));
    return search(0)
      .catch(() => search(1))
      .catch(() => Promise.reject(new Error(`the router's agent reaches no primary of ${_id}`)));
  }

  close(): void {
    for (const client of this.#clients) dropClient(client);
  }

  #open(peer?: string, attempt = 0): MongoClient {
    // A router does not accept the members' key.
    const login = peer === undefined ? this.#config.monitor : internalLogin(this.#config, attempt);
    const client = openClient(memberEndpoint(this.#config, peer), login);
    this.#clients.push(client);
    return client;
  }
}
