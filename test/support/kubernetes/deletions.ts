/** Databases with a writer and a recovery window, which are deleted and applied again as a GitOps tool would. */
import { randomBytes } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { startS3, type TestS3 } from '../s3.ts';
import { Installation, mongodb, SMALL } from './installation.ts';
import { kubectl, until } from './kubectl.ts';
import { snapshotStorage } from './recovery.ts';

export const OWN_DATA = { dataSource: { storage: 'main', optional: true } };

const BACKUP = { storage: 'main', recoveryWindow: '14d' };
/** Kubernetes checks a namespace that is being deleted again after half of its pods' grace period. */
const GRACE = { database: { podTemplate: { spec: { terminationGracePeriodSeconds: 30 } } } };

/** A release, the namespace of its databases, and a bucket. Each test of the file builds on the previous ones. */
export class Site {
  readonly release: Installation;
  readonly team: Installation;
  #s3: TestS3 | undefined;
  readonly #databases: Database[] = [];

  constructor(prefix: string, { ownNamespace = false } = {}) {
    this.release = new Installation(`${prefix}-${randomBytes(2).toString('hex')}`);
    this.team = ownNamespace ? new Installation(`${this.release.namespace}-team`) : this.release;
    let failed = false;
    beforeAll(async () => {
      this.#s3 = await startS3({ address: '10.244.0.1' });
      await this.install();
      await Promise.all(this.#databases.map((database) => database.start()));
    });
    beforeEach(({ skip, onTestFailed }) => {
      skip(failed, 'an earlier step failed');
      onTestFailed(async () => {
        failed = true;
        console.error(await this.team.diagnostics());
      });
    });
    afterAll(async () => {
      await Promise.all(this.#databases.map((database) => database.stopWriter()));
      for (const installation of new Set([this.release, this.team])) await installation.remove();
      await this.#s3?.close();
    });
  }

  get s3(): TestS3 {
    return this.#s3 as TestS3;
  }

  database(name: string, spec: object): Database {
    const database = new Database(this.team, name, spec);
    this.#databases.push(database);
    return database;
  }

  async install(): Promise<void> {
    await kubectl(['create', 'namespace', this.team.namespace]);
    const namespaces = [this.team.namespace];
    const watched =
      this.team === this.release ? {} : { watchNamespaces: namespaces, projectNamespaces: namespaces };
    await this.release.upgrade(SMALL, GRACE, watched);
    await this.team.apply(...snapshotStorage(this.s3));
  }

  /** Deletes the databases' namespace, and applies everything but the databases again. */
  async recreateNamespace(): Promise<void> {
    await kubectl(['delete', 'namespace', this.team.namespace, '--timeout=6m']);
    await this.install();
  }
}

class Database {
  readonly #team: Installation;
  readonly #name: string;
  readonly #spec: object;
  #writer: MajorityWriter | undefined;
  #saved: readonly unknown[] = ['nothing was saved'];

  constructor(team: Installation, name: string, spec: object) {
    this.#team = team;
    this.#name = name;
    this.#spec = spec;
  }

  async apply(fields: object = {}): Promise<void> {
    await this.stopWriter();
    await this.#team.apply(mongodb(this.#name, { backup: BACKUP, ...this.#spec, ...fields }));
  }

  async start(fields: object = {}): Promise<void> {
    await this.apply(fields);
    await this.#team.phase(`mdb/${this.#name}`, 'Running', 480_000);
    await this.#team.addUser(this.#name, 'the same in every manifest');
  }

  async delete(): Promise<void> {
    await this.#team.kubectl('delete', `mdb/${this.#name}`, '--timeout=5m');
  }

  async stopWriter(): Promise<void> {
    await this.#writer?.close();
  }

  connect(): Promise<MongoClient> {
    return this.#team.connect(`${this.#name}-${this.#name}-app-admin`);
  }

  async ids(): Promise<readonly unknown[]> {
    const client = await this.connect();
    return client
      .db('live')
      .collection('writes')
      .distinct('_id')
      .finally(() => client.close());
  }

  async status(): Promise<MongoDBStatus> {
    return (await this.#team.get<{ status: MongoDBStatus }>(`mdb/${this.#name}`)).status;
  }

  /** The reason of the DataMissing condition. */
  async missing(): Promise<string | undefined> {
    return (await this.status()).conditions.find(({ type }) => type === 'DataMissing')?.reason;
  }

  /** Starts a writer, and waits until the status offers a time after its first writes. */
  async save(): Promise<void> {
    this.#writer = await MajorityWriter.start(await this.connect(), 200);
    await this.#writer.proceeds();
    this.#saved = await this.ids();
    const time = Date.now() + 1000;
    await until(`the oplog of ${this.#name}`, async () =>
      (await this.status()).backup?.restorable.find(({ to }) => Date.parse(to) > time),
    );
  }

  /** Expects every write that the last writer had acknowledged, also while its pods were being deleted. */
  async expectAcknowledgedWrites(): Promise<void> {
    await this.#team.phase(`mdb/${this.#name}`, 'Running');
    await this.#team.phase(`mdbu/${this.#name}-app`, 'Updated');
    const restored = new Set(await this.ids());
    const expected = [...this.#saved, ...(this.#writer?.acknowledged ?? [])];
    expect(expected.filter((id) => !restored.has(id))).toEqual([]);
    await until('DataMissing to end', async () => (await this.missing()) === undefined, 60_000);
  }

  /** Applies the database without `dataSource`, and expects it to wait for a choice. */
  async expectChoice(): Promise<void> {
    await this.apply();
    await until(
      `the choice for ${this.#name}`,
      async () => (await this.status())?.problems?.find(({ code }) => code === 'DataSourceUnavailable'),
      480_000,
    );
    expect((await this.status()).primary).toBeFalsy();
  }
}
