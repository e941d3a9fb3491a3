/** Databases with a writer and a snapshot every minute, which are deleted and applied again as a GitOps tool would. */
import { randomBytes } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { PBM_SCHEDULES } from '../pbmSchedules.ts';
import { startS3, type TestS3 } from '../s3.ts';
import { Installation, mongodb, SMALL } from './installation.ts';
import { kubectl, until } from './kubectl.ts';
import { follow, resource, snapshotStorage } from './recovery.ts';

export const RECOVERY = { dataSource: { storage: 'main' } };
export const OWN_DATA = { dataSource: { storage: 'main', optional: true } };

const BACKUP = {
  storage: 'main',
  pitr: { enabled: true, oplogSpan: '1m' },
  schedules: [{ name: 'often', cron: '* * * * *', type: 'snapshot', keep: 2 }, ...PBM_SCHEDULES],
};
/** Kubernetes checks a namespace that is being deleted again after half of its pods' grace period. */
const GRACE = { database: { podTemplate: { spec: { terminationGracePeriodSeconds: 30 } } } };

/** A release, the namespace of its databases, and a bucket. Each test of the file builds on the previous ones. */
export class Site {
  readonly release: Installation;
  readonly team: Installation;
  /** Another namespace of the release, which is never deleted. */
  readonly staging: Installation | undefined;
  #s3: TestS3 | undefined;
  readonly #databases: Database[] = [];

  constructor(prefix: string, { ownNamespace = false, staging = false } = {}) {
    this.release = new Installation(`${prefix}-${randomBytes(2).toString('hex')}`);
    this.team = ownNamespace ? new Installation(`${this.release.namespace}-team`) : this.release;
    this.staging = staging ? new Installation(`${this.release.namespace}-staging`) : undefined;
    let failed = false;
    beforeAll(async () => {
      this.#s3 = await startS3({ address: '10.244.0.1' });
      if (this.staging) await kubectl(['create', 'namespace', this.staging.namespace]);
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
      for (const installation of new Set([this.release, this.team, this.staging]))
        await installation?.remove();
      await this.#s3?.close();
    });
  }

  get s3(): TestS3 {
    return this.#s3 as TestS3;
  }

  database(name: string, spec: object = { members: 1 }): Database {
    const database = new Database(this.team, name, spec);
    this.#databases.push(database);
    return database;
  }

  async install(): Promise<void> {
    await kubectl(['create', 'namespace', this.team.namespace]);
    const namespaces = [this.team, this.staging].flatMap((each) => each?.namespace ?? []);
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

interface Saved {
  readonly pointInTime: string;
  readonly ids: readonly unknown[];
}

class Database {
  readonly #team: Installation;
  readonly #name: string;
  readonly #spec: object;
  #writer: MajorityWriter | undefined;
  readonly #saved: Saved[] = [];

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

  async delete({ claims = false } = {}): Promise<void> {
    const all = claims ? (await this.#team.kubectl('get', 'pvc', '-o=name')).split('\n') : [];
    const own = all.filter((claim) => claim.includes(`/data-${this.#name}-`));
    await this.#team.kubectl('delete', `mdb/${this.#name}`, ...own, '--timeout=5m');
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
    const ids = await this.ids();
    const time = Date.now() + 1000;
    const { to } = await until(`the oplog of ${this.#name}`, async () =>
      (await this.status()).backup?.restorable.find(({ to }) => Date.parse(to) > time),
    );
    this.#saved.push({ ids, pointInTime: to });
  }

  async expectSavedData(): Promise<void> {
    await this.#expect(this.#saved.at(-1));
  }

  /** Expects every write that the last writer had acknowledged, also while its pods were being deleted. */
  async expectAcknowledgedWrites(): Promise<void> {
    await this.expectSavedData();
    const restored = new Set(await this.ids());
    expect(this.#writer?.acknowledged.filter((id) => !restored.has(id))).toEqual([]);
  }

  async #expect(saved: Saved | undefined): Promise<void> {
    await this.#team.phase(`mdb/${this.#name}`, 'Running');
    await this.#team.phase(`mdbu/${this.#name}-app`, 'Updated');
    expect(await this.ids()).toEqual(expect.arrayContaining([...(saved?.ids ?? ['nothing was saved'])]));
    await until('DataMissing to end', async () => (await this.missing()) === undefined, 60_000);
  }

  /** Applies the database without `dataSource`, and expects it to wait for a choice. Returns the message of the block. */
  async expectChoice(): Promise<string> {
    await this.apply();
    const { message } = await until(
      `the choice for ${this.#name}`,
      async () => (await this.status())?.problems?.find(({ code }) => code === 'DataSourceUnavailable'),
      480_000,
    );
    expect((await this.status()).primary).toBeFalsy();
    return message;
  }

  /** Follows the advice of a database that waits for a choice. */
  async choose(action: 'RestoreBackup' | 'AcceptDataLoss'): Promise<void> {
    await follow(this.#team, this.#name, action);
    await this.start();
  }

  async expectEmptyStart(): Promise<void> {
    expect(await until('DataMissing', () => this.missing(), 120_000)).toBe('StartedEmpty');
    expect(await this.ids()).toEqual([]);
  }

  async followAdvice(): Promise<void> {
    await follow(this.#team, this.#name, 'RestoreBackup');
    await this.expectSavedData();
  }

  async scheduledBackups(count: number): Promise<void> {
    const seen = new Set<string>();
    const counted = async (): Promise<boolean> => {
      const name = (await this.status()).backup?.lastSuccessful?.name;
      return name?.includes('-often-') === true && seen.add(name).size >= count;
    };
    await until(`${count} scheduled backups of ${this.#name}`, counted, 480_000);
  }

  /** What `dataSource` has restored: a time, or a snapshot that no saved oplog follows. */
  async recoveredTarget(): Promise<object> {
    type Recovered = { status: { dataSource: { backup: string; pointInTime?: string } } };
    const { backup, pointInTime } = (await this.#team.get<Recovered>(`mdb/${this.#name}`)).status.dataSource;
    return pointInTime === undefined ? { backup } : { pointInTime };
  }

  /** Restores a time that has the saved writes, by default the one that the status offered for them. */
  async restoreEarlierTime(target?: object): Promise<void> {
    const saved = this.#saved.at(-1);
    const spec = {
      mongodbResourceRef: { name: this.#name },
      ...(target ?? { pointInTime: saved?.pointInTime }),
    };
    await this.#team.apply(resource('Restore', this.#name, spec));
    await this.#team.phase(`restores.belay.dev/${this.#name}`, 'Succeeded');
    await this.#expect(saved);
  }
}
