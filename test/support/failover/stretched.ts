/** A database over sites with a writer in each, which is judged by what those writers were told. */

import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { BSON } from 'mongodb';
import { expect } from 'vitest';
import { formatMoment, type Millis, SECOND } from '../../../src/base/units.ts';
import { splitDocuments } from '../../../src/collections/rawDocument.ts';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { windowPolicy } from '../archive.ts';
import { Backups } from '../backups.ts';
import { Database, type Fields } from '../database.ts';
import type { Stack } from '../stack.ts';
import type { Sites } from './sites.ts';
import { SiteWriter, WRITES, type Write } from './writer.ts';

const NAMESPACE = `${WRITES.db}.${WRITES.collection}`;

const sitesOf = (...counts: readonly number[]): readonly { name: string; members: number }[] =>
  counts.map((members, index) => ({ name: 'abc'[index]!, members }));
const cluster = (members: number, mongosCount: number): Fields => ({
  type: 'ShardedCluster',
  shardCount: 1,
  mongodsPerShardCount: members,
  configServerCount: members,
  mongosCount,
});

const LAYOUTS = {
  three: { type: 'ReplicaSet', members: 3, sites: sitesOf(1, 1, 1) },
  equal: { type: 'ReplicaSet', members: 4, sites: sitesOf(2, 2) },
  unequal: { type: 'ReplicaSet', members: 3, sites: sitesOf(2, 1) },
  sharded: { ...cluster(3, 2), sites: sitesOf(2, 1) },
};
export type Layout = keyof typeof LAYOUTS;

export const note = (text: string): void => console.info(`${new Date().toISOString()} ${text}`);

const idsIn = (db: Database, collection: string = WRITES.collection): Promise<ReadonlySet<string>> =>
  db.withClient(
    async (client) =>
      new Set((await client.db(WRITES.db).collection(collection).distinct('_id')).map(String)),
  );

/** The documents in the files that the status names. */
function reportedIds({ problems = [] }: MongoDBStatus): readonly string[] {
  const folders = problems.flatMap(({ code, details }) =>
    code === 'AbandonedWrites' && details && 'path' in details ? String(details.path) : [],
  );
  const files = folders.flatMap((folder) =>
    readdirSync(folder).includes(NAMESPACE) ? path.join(folder, NAMESPACE, 'abandoned.bson') : [],
  );
  return files.flatMap((file) =>
    [...splitDocuments(readFileSync(file))].map((bytes) => BSON.deserialize(bytes)['_id']),
  );
}

export class Stretched {
  readonly layout: Layout;
  readonly db: Database;
  readonly #backups: Backups;
  readonly #storages: readonly string[];
  readonly #writers: ReadonlyMap<string, SiteWriter>;
  readonly #reported = new Set<string>();
  /** The whole seconds to restore. */
  readonly #times: Millis[] = [];
  #kept: ReadonlySet<string> = new Set();
  /** As of the last write. */
  #summary: MongoDBStatus['backup'];

  private constructor(db: Database, storages: readonly string[], writers: ReadonlyMap<string, SiteWriter>) {
    this.layout = db.name as Layout;
    this.db = db;
    this.#backups = new Backups(db);
    this.#storages = storages;
    this.#writers = writers;
  }

  /** The database has the name of its layout. */
  static async create(sites: Sites, layout: Layout, storages: readonly string[]): Promise<Stretched> {
    const copies = storages.slice(1).map((storage) => ({ storage }));
    const policy = windowPolicy(storages[0], { archiveInterval: '2s', copies });
    const db = await Database.create(sites.stack, layout, { ...LAYOUTS[layout], ...policy });
    if (layout === 'sharded') await db.command({ shardCollection: NAMESPACE, key: { _id: 'hashed' } });
    await new Backups(db).condition('Configured');
    const writers = LAYOUTS[layout].sites.map(
      async ({ name }) => [name, await SiteWriter.start(db, name, sites.zones[name] ?? [])] as const,
    );
    return new Stretched(db, storages, new Map(await Promise.all(writers)));
  }

  /** Site a has a majority of its own. */
  get canSplit(): boolean {
    return this.layout === 'unequal' || this.layout === 'sharded';
  }

  firstWriteIn(site: string, after: Millis): Millis | undefined {
    return this.#writers.get(site)?.firstAfter(after);
  }

  /** Waits until a write is acknowledged in a site after a time, and returns when that was. */
  async untilWriteIn(site: string, after: Millis): Promise<Millis> {
    const first = (): Millis | undefined => this.firstWriteIn(site, after);
    await this.db.stack.until(() => first() !== undefined, `a write to ${this.layout} in site ${site}`);
    return first()!;
  }

  async untilOffered(time: Millis): Promise<void> {
    await this.#backups.untilSummary(({ destinations = [], ...all }) =>
      [all, ...destinations].every(({ restorable }) => Date.parse(restorable.at(-1)?.to ?? '') > time),
    );
  }

  /** Waits until a time is offered, and adds it to those that will be restored. */
  async mark(time: Millis): Promise<void> {
    this.#times.push(time - (time % SECOND));
    await this.untilOffered(time);
  }

  async hasPrimariesIn(site: string): Promise<boolean> {
    const primaries = await this.db.members({ state: 'PRIMARY' });
    const count = this.layout === 'sharded' ? 2 : 1;
    return primaries.length === count && primaries.every((primary) => primary.site === site);
  }

  get #acknowledged(): readonly Write[] {
    return [...this.#writers.values()].flatMap(({ acknowledged }) => acknowledged);
  }

  /** Checks that the reported files have each missing write and no other one, and returns the number of those writes. */
  async expectMissingWritesReported(): Promise<number> {
    const status = await this.#backups.untilDatabase(({ problems = [] }) =>
      problems.every(({ code }) => code !== 'UnreplicatedData'),
    );
    for (const id of reportedIds(status)) this.#reported.add(id);
    const writes = this.#acknowledged;
    const kept = await idsIn(this.db);
    const missing = writes.map(({ id }) => id).filter((id) => !kept.has(id));
    note(
      `${this.layout}: ${missing.length} of ${writes.length} are missing, ${this.#reported.size} in files`,
    );
    if (!this.canSplit) expect(missing).toEqual([]);
    expect(missing.filter((id) => !this.#reported.has(id))).toEqual([]);
    expect([...this.#reported].filter((id) => kept.has(id))).toEqual([]);
    this.#kept = kept;
    return missing.length;
  }

  async stopWriters(): Promise<void> {
    await Promise.all([...this.#writers.values()].map((writer) => writer.stop()));
  }

  /** A write without an acknowledgement may have been applied or not. */
  #expectExact(restored: ReadonlySet<string>, time: Millis): void {
    const kept = this.#kept;
    const wrong = this.#acknowledged.filter(
      ({ id, time: at }) => restored.has(id) !== (kept.has(id) && at < time),
    );
    expect(wrong, `the restore of ${this.layout} to ${formatMoment(time)}`).toEqual([]);
    expect([...restored].filter((id) => !kept.has(id))).toEqual([]);
  }

  /** A storage whose first snapshot came just before the fork may have no continuation. */
  #offers(storage: string, time: Millis): boolean {
    const { restorable } = this.#summary?.destinations?.find((each) => each.storage === storage) ?? {};
    return restorable?.some(({ from, to }) => Date.parse(from) < time && time <= Date.parse(to)) ?? true;
  }

  /** Restores the collection as of each marked time. The storages that offer it take turns, beginning with that index. */
  async #expectRestores(target: Database, first: number): Promise<void> {
    for (const [index, time] of this.#times.entries()) {
      const storages = this.#storages.filter((storage) => this.#offers(storage, time));
      const [storage = '', name] = [storages[(first + index) % storages.length], `at${first}_${index}`];
      await target.stack.run(
        ...['restore', 'create', target.name, '--time', formatMoment(time), '--storage', storage],
        ...['--collection', NAMESPACE, '--as', `${WRITES.db}.${name}`],
      );
      this.#expectExact(await idsIn(target, name), time);
      note(`${this.layout}: restored ${formatMoment(time)} exactly from ${storage}`);
    }
  }

  async expectExactRestores(): Promise<void> {
    await this.stopWriters();
    await this.untilOffered(Date.now() + SECOND);
    await this.expectMissingWritesReported();
    this.#summary = await this.#backups.untilSummary(() => true);
    note(`${this.layout}: ${JSON.stringify(this.#summary.destinations ?? this.#summary.restorable)}`);
    await this.#expectRestores(this.db, 0);
  }

  /** Recovers the database into single members of another installation, and restores there from the other storages. */
  async expectExactRecovery(sites: Sites, fresh: Stack): Promise<void> {
    const shape =
      this.layout === 'sharded'
        ? { ...cluster(1, 1), maintenance: { interruption: 'Allowed' } }
        : { type: 'ReplicaSet', members: 1 };
    const storage = this.#storages.at(-1)!;
    const copies = this.#storages.slice(0, -1).map((name) => ({ storage: name }));
    const copy = new Database(fresh, this.layout, { ...shape, ...windowPolicy(storage, { copies }) });
    const file = sites.file(`small-${this.layout}.json`, copy.document());
    await fresh.run('restore', 'recover', copy.name, '--storage', storage, '-f', file, '--set-is-lost');
    await fresh.untilPhase(`${copy.name}-app`, 'Ready', 'default', 'mongodbusers');
    this.#expectExact(await idsIn(copy), Date.now());
    for (const each of this.#storages) await fresh.run('backup', 'import', each);
    await this.#expectRestores(copy, 1);
  }
}
