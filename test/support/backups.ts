/** Backups of a stack's databases, driven through the API. */

import { objectPath } from '../../src/cli/core/connection/client.ts';
import type { Backup, Condition, MongoDB, MongoDBStatus } from '../../src/model/index.ts';
import { type ProblemCode, problemInfo } from '../../src/model/kinds/problemTable.ts';
import { destinationStorages, windowOf } from '../../src/model/kinds/recoveryWindow.ts';
import type { BackupStatus } from '../../src/mongodb/plan/protection/backup/types.ts';
import type { Database, Fields } from './database.ts';
import type { TestS3 } from './s3.ts';
import { commandOf, type Stack } from './stack.ts';

export const documentOf = (kind: string, name: string, spec: Fields): Fields => ({
  apiVersion: 'belay.dev/v1',
  kind,
  metadata: { name },
  spec,
});

export const applyKeys = (
  stack: Stack,
  name: string,
  accessKeyId: string,
  secretAccessKey: string,
): Promise<unknown> =>
  stack.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name },
    stringData: { accessKeyId, secretAccessKey },
  });

/** Applies a BackupStorage and a Secret of the same name. */
export async function applyS3Storage(
  stack: Stack,
  s3: Pick<TestS3, 'bucket' | 'endpointUrl' | 'caPem' | 'accessKeyId' | 'secretAccessKey'>,
  name: string,
  fields: Fields = {},
): Promise<void> {
  const { bucket, endpointUrl, caPem } = s3;
  await applyKeys(stack, name, s3.accessKeyId, s3.secretAccessKey);
  await stack.apply(
    documentOf('BackupStorage', name, {
      type: 'S3',
      bucket,
      endpointUrl,
      credentialsSecretRef: { name },
      caBundle: caPem,
      ...fields,
    }),
  );
}

export async function untilStatus<T>(
  stack: Stack,
  plural: string,
  name: string,
  reached: (status: T) => boolean,
): Promise<T> {
  let status: T | undefined;
  await stack.until(
    async () => {
      status = (await stack.object(plural, name))?.status as T | undefined;
      return status != null && reached(status);
    },
    () => `${plural} ${name}: ${reached}; last: ${JSON.stringify(status)}`,
  );
  return status as T;
}

export class Backups {
  readonly #database: Database;
  readonly #stack: Stack;

  constructor(database: Database) {
    this.#database = database;
    this.#stack = database.stack;
  }

  /** Without a type in `spec`, a database without a recovery window gets a logical backup. */
  async request(name: string, spec: Fields = {}): Promise<unknown> {
    const mongodbResourceRef = { name: this.#database.name };
    const database = await this.#stack.object('mongodb', mongodbResourceRef.name);
    const isLogical = windowOf(database?.spec) === undefined;
    return this.#stack.apply(
      documentOf('Backup', name, { mongodbResourceRef, ...(isLogical && { type: 'logical' }), ...spec }),
    );
  }

  until(name: string, reached: (status: BackupStatus) => boolean): Promise<BackupStatus> {
    return untilStatus(this.#stack, 'backups', name, reached);
  }

  /** Returns when PBM is working on the backup. */
  async start(name: string): Promise<BackupStatus> {
    await this.request(name);
    return this.until(name, (status) => status.pbmName !== undefined || status.finishedAt !== undefined);
  }

  finished(name: string): Promise<BackupStatus> {
    return this.until(name, (status) => status.finishedAt !== undefined);
  }

  /** Throws unless the backup succeeds. */
  async take(name: string, spec: Fields = {}): Promise<BackupStatus> {
    await this.request(name, spec);
    const status = await this.finished(name);
    if (status.state !== 'Succeeded') throw new Error(`backup ${name}: ${JSON.stringify(status)}`);
    return status;
  }

  cancel(name: string): Promise<unknown> {
    return this.#stack.server.api.request('POST', `${objectPath('backups', 'default', name)}/cancel`);
  }

  async delete(name: string, query: { acceptLoss?: string } = {}): Promise<void> {
    await this.#stack.server.api.request('DELETE', objectPath('backups', 'default', name), { query });
    await this.gone(name);
  }

  async gone(name: string): Promise<void> {
    let last: unknown;
    await this.#stack.until(
      async () => {
        last = await this.#stack.object('backups', name);
        return last === null;
      },
      () => `backup ${name} gone; last: ${JSON.stringify(last)}`,
    );
  }

  async untilSummary(reached: (summary: Summary) => boolean): Promise<Summary> {
    const status = await this.untilDatabase(({ backup }) => backup !== undefined && reached(backup));
    return status.backup as Summary;
  }

  untilProblem(code: ProblemCode): Promise<MongoDBStatus> {
    return this.untilDatabase(({ problems = [] }) => problems.some((problem) => problem.code === code));
  }

  /** Also waits until no problem says that the latest writes cannot be restored. */
  async untilArchived(reached: (summary: Summary) => boolean = () => true): Promise<Summary> {
    const { backup } = await this.untilDatabase(
      ({ backup, problems = [] }) =>
        backup !== undefined &&
        reached(backup) &&
        problems.every(({ code }) => problemInfo(code)?.alert !== 'ArchiveBehind'),
    );
    return backup as Summary;
  }

  untilDatabase(reached: (status: MongoDBStatus) => boolean): Promise<MongoDBStatus> {
    return untilStatus(this.#stack, 'mongodb', this.#database.name, reached);
  }

  /** After a restore, BackupReady is True before the new base snapshots exist. */
  async #untilBases(): Promise<void> {
    const haveSucceeded = async (): Promise<boolean> => {
      const { items } = await this.#stack.server.api.get<{ items: Backup[] }>(
        '/api/v1/namespaces/default/backups',
      );
      const { spec } = (await this.#stack.object('mongodb', this.#database.name)) as unknown as MongoDB;
      const storages = destinationStorages(spec);
      const own = items
        .flatMap(({ status }) =>
          status?.source?.name === this.#database.name && status.restoreTo ? status : [],
        )
        .toSorted((a, b) => Date.parse(a.finishedAt ?? '') - Date.parse(b.finishedAt ?? ''));
      return storages.every((name) => !own.findLast(({ storage }) => storage === name)?.continues);
    };
    await this.#stack.until(haveSucceeded, 'the snapshots after a restore');
  }

  /** Waits until BackupReady has this reason, and returns its message. `Configured` includes the base snapshots. */
  async condition(reason: string): Promise<string> {
    const matches = (condition: Condition): boolean =>
      condition.type === 'BackupReady' && condition.reason === reason;
    const untilMatches = () => this.untilDatabase((status) => status.conditions.some(matches));
    if (reason === 'Configured') await untilMatches().then(() => this.#untilBases());
    const { conditions } = await untilMatches();
    return conditions.find(matches)?.message ?? '';
  }

  /** Process ids of the database's pbm-agents. */
  async agents(): Promise<readonly number[]> {
    const { members } = await this.untilDatabase(() => true);
    return this.#stack
      .pbmAgents()
      .filter((pid) => members.some(({ serviceId }) => commandOf(pid).join(' ').includes(`/${serviceId}/`)));
  }
}

type Summary = NonNullable<MongoDBStatus['backup']>;
