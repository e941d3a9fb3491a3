/** Connections to the database that a migration fills, and the user that copies into it. */

import { randomBytes } from 'node:crypto';
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { Secret } from '../../../base/secret.ts';
import { MINUTE, SECOND } from '../../../base/units.ts';
import { timeLimit, USER_NOT_FOUND, unless } from '../../../driver/command.ts';
import { COPY_USER } from '../../../model/kinds/migration.ts';
import type { Login, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { MigrationJob } from '../../../protocol/migration.ts';
import { dropClient, memberEndpoint, openClient } from '../../core/database/mongo.ts';

/** `restore` passes the write block, and `clusterManager` shards collections. */
const COPY_ROLES = [
  'readWriteAnyDatabase',
  'dbAdminAnyDatabase',
  'restore',
  'backup',
  'clusterMonitor',
  'clusterManager',
];

export const MAJORITY = { writeConcern: { w: 'majority', wtimeout: MINUTE } } as const;

export function tlsOptions(config: MemberGoalConfig): MongoClientOptions {
  const { caPem, clientPem } = memberEndpoint(config, config.hostname);
  return caPem === null
    ? {}
    : { tls: true, ca: caPem, ...(clientPem && { cert: clientPem, key: clientPem }) };
}

export class Target {
  /** Logged in as a system user. */
  readonly client: MongoClient;
  readonly #access: MigrationJob['target'];
  readonly #config: MemberGoalConfig;
  readonly #signal: AbortSignal;

  /** The signal closes all clients. */
  constructor(access: MigrationJob['target'], config: MemberGoalConfig, signal: AbortSignal) {
    this.#access = access;
    this.#config = config;
    this.#signal = signal;
    this.client = this.#open(access.as);
  }

  #open({ user, password, db }: Login): MongoClient {
    this.#signal.throwIfAborted();
    const { addresses, replicaSet } = this.#access;
    const client = new MongoClient(`mongodb://${addresses.join(',')}/`, {
      appName: 'belay-agent',
      auth: { username: user, password: password.reveal() },
      authSource: db,
      maxPoolSize: 32,
      connectTimeoutMS: 10 * SECOND,
      ...(replicaSet !== undefined && { replicaSet }),
      ...tlsOptions(this.#config),
    });
    this.#signal.addEventListener('abort', () => dropClient(client));
    return client;
  }

  /**
   * Replaces the user of earlier runs, and returns a client of the new one. MongoDB logs the old user's connections
   * out, so an agent that has lost the control plane but still reaches the database can write no more.
   */
  async takeOver(): Promise<MongoClient> {
    await this.#dropUser();
    const password = new Secret(randomBytes(24).toString('hex'));
    await this.#changeUsers({ createUser: COPY_USER, pwd: password.reveal(), roles: COPY_ROLES });
    await this.#refreshRouters();
    return this.#open({ user: COPY_USER, db: 'admin', password });
  }

  /** Ends every run's access. */
  async revoke(): Promise<void> {
    await this.#dropUser();
    await this.#refreshRouters();
  }

  async grantRoles(user: string, roles: readonly string[]): Promise<void> {
    await this.#changeUsers({ grantRolesToUser: user, roles });
    await this.#refreshRouters();
  }

  #dropUser(): Promise<unknown> {
    return unless([USER_NOT_FOUND], this.#changeUsers({ dropUser: COPY_USER }));
  }

  /** A job that was replaced must not take the user from its successor. */
  #changeUsers(command: object): Promise<object> {
    this.#signal.throwIfAborted();
    return this.client.db('admin').command({ ...command, ...MAJORITY });
  }

  /** A router that does not answer notices changed users by itself, within 30 seconds. */
  async #refreshRouters(): Promise<void> {
    const { addresses, replicaSet, as } = this.#access;
    const refreshes = (replicaSet === undefined ? addresses : []).map((address) => {
      const router = openClient(memberEndpoint(this.#config, address), as);
      return router
        .db('admin')
        .command({ invalidateUserCache: 1 }, timeLimit(5 * SECOND))
        .finally(() => dropClient(router));
    });
    await Promise.allSettled(refreshes);
  }
}
