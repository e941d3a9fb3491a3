/** A database in Belay that is migrated from a source, through the API. */
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { Database, type Fields } from '../database.ts';
import { user } from '../documents.ts';
import type { Stack } from '../stack.ts';
import type { Source } from './source.ts';

type Status = Partial<MongoDBStatus>;

export const sourceSecret = (name: string, connectionString: string, caPem = ''): Fields => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: `${name}-migration` },
  stringData: { connectionString, ...(caPem !== '' && { 'ca.crt': caPem }) },
});

export const isCaughtUp = ({ conditions = [] }: Status): boolean =>
  conditions.some(({ type, status }) => type === 'CaughtUp' && status === 'True');

export class MigratedDatabase extends Database {
  /**
   * Applies the Secret, the user `NAME-app` and the database, by default one member. It does not wait.
   * `migration` has further fields of `spec.migration`.
   */
  static async start(
    stack: Stack,
    name: string,
    source: Source,
    spec: Fields = { type: 'ReplicaSet', members: 1 },
    migration: Fields = {},
  ): Promise<MigratedDatabase> {
    const database = new MigratedDatabase(stack, name, spec);
    await stack.apply(sourceSecret(name, source.uri(), source.caPem));
    await stack.apply(user(name));
    await database.setMigration(migration);
    return database;
  }

  /** Replaces all fields of `spec.migration` but the Secret. */
  setMigration(fields: Fields): Promise<void> {
    return this.apply({ migration: { secretRef: { name: `${this.name}-migration` }, ...fields } });
  }

  /** Waits for a status of the current spec. */
  async untilStatus(what: string, holds: (status: Status) => unknown): Promise<Status> {
    let status: Status = {};
    const isReached = async (): Promise<boolean> => {
      const object = await this.stack.object('mongodb', this.name);
      status = (object?.status ?? {}) as Status;
      return status.observedGeneration === object?.metadata.generation && Boolean(holds(status));
    };
    const last = (): string => JSON.stringify([status.message, status.migration, status.problems]);
    await this.stack.until(isReached, () => `${this.name} ${what}; last: ${last()}`);
    return status;
  }

  /** Throws at once if the migration fails. */
  caughtUp(): Promise<Status> {
    return this.untilStatus('is caught up', (status) => {
      if (status.migration?.stage === 'Failed') throw new Error(status.migration.message);
      return isCaughtUp(status);
    });
  }

  /** Waits for CaughtUp, cuts over, and waits until the database is Ready. Stop the source's writers first; they may stay connected. */
  async cutOver(): Promise<void> {
    await this.caughtUp();
    await this.operate({ type: 'Cutover', waitForClients: false });
    await this.ready();
  }
}
