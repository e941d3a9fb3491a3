/** What a migration knows before its cutover: refused definitions, a stalled majority, and the source's writers and restrictions. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Db, MongoClient } from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Secret } from '../../../src/base/secret.ts';
import { activitySince } from '../../../src/migration/feed/activity.ts';
import { openFeed } from '../../../src/migration/feed/feed.ts';
import { connectSource } from '../../../src/migration/source/connect.ts';
import { surveySource } from '../../../src/migration/source/survey.ts';
import { startAtlasProxy } from '../../support/migration/atlasProxy.ts';
import { createDrawn } from '../../support/migration/definitions.ts';
import { type Item, Pair } from '../../support/migration/engine.ts';
import { Source, type SourceOptions, WRITER } from '../../support/migration/source.ts';
import { MONGODB_5, MONGODB_6 } from '../../support/mongodb.ts';

const SEED = Number(process.env['BELAY_TEST_SEED'] ?? 1);
const DRAWN = Number(process.env['BELAY_TEST_DEFINITIONS'] ?? 40);
const items = (db: Db, name: string) => db.collection<Item>(name);

let target: Source;
let source: Source;
let pair: Pair;

beforeAll(async () => {
  target = await Source.start();
});
afterEach(() => pair.stopRuns());
afterAll(() => target?.stop());

function withSource(options: SourceOptions): void {
  beforeAll(async () => {
    source = await Source.start(options);
    pair = await Pair.connect(source, target);
  });
  afterAll(() => source?.stop());
}

/** Inserts a document every 200 ms until the test ends, or the returned function is called. */
function heartbeat(db: Db): () => Promise<void> {
  let isBeating = true;
  const beating = (async () => {
    for (let _id = 0; isBeating; await sleep(200)) await items(db, 'beats').insertOne({ _id: _id++ });
  })();
  const stop = (): Promise<void> => {
    isBeating = false;
    return beating;
  };
  onTestFinished(stop);
  return stop;
}

describe.each([MONGODB_5, MONGODB_6])('the definitions of MongoDB %s', (version) => {
  withSource({ version });

  test('each one migrates, or is named before any document is copied', async () => {
    const db = pair.source.db(`drawn${version[0]}`);
    const name = db.databaseName;
    for (let n = 0; n < DRAWN; n++) await createDrawn(db, `c${n}`, SEED * DRAWN + n);
    await db.command({ create: 'email', validator: { email: /^[\w-.]+@/ } });
    const drop = (namespaces: readonly string[]) =>
      Promise.all(namespaces.map((each) => db.dropCollection(each.split('.')[1]!)));
    const { unsupported, withOldPatterns } = await surveySource(pair.engine.source, { include: [name] });
    await drop(unsupported.map(({ namespace }) => namespace));

    const start = pair.migration(name);
    const { code, message } = await start().failure();
    if (process.env['BELAY_TEST_TRANSCRIPT']) console.error(message.replaceAll('; ', '\n'));
    expect(code).toBe('TargetRefused');
    expect(await pair.target.db(name).listCollections().toArray()).toEqual([]);
    const refused = [...new Set(message.match(new RegExp(`${name}\\.\\w+`, 'g')))];
    const invalidRanges = message.split('; ').filter((text) => text.includes('invalid range'));
    expect(
      withOldPatterns.filter((each) => !invalidRanges.some((text) => text.includes(`${each}:`))),
    ).toEqual([]);
    expect(
      invalidRanges.filter((text) => !withOldPatterns.some((each) => text.includes(`${each}:`))),
    ).toEqual([]);
    expect(refused.length).toBeLessThan(DRAWN / 3);

    await drop(refused);
    await start().cutOver();
    const summary = async (client: MongoClient) => {
      const listed = await client.db(name).listCollections({ name: /^c/ }, { nameOnly: true }).toArray();
      const describe = async ({ name: each }: { name: string }) => {
        const collection = client.db(name).collection(each);
        const indexes = (await collection.indexes())
          .filter((index) => index.name !== '_id_')
          .map((index) => [index.name, index.key, Number(index.expireAfterSeconds), Boolean(index.unique)]);
        return [each, [await collection.find().toArray(), indexes.sort()]];
      };
      return Object.fromEntries(await Promise.all(listed.map(describe)));
    };
    expect(await summary(pair.target)).toEqual(await summary(pair.source));
  });
});

describe('a replica set with an arbiter', () => {
  withSource({ members: 3, hasArbiter: true, args: ['--setParameter', 'enableTestCommands=1'] });

  test('a cutover names a client that has paused and an index build, and can wait for both', async () => {
    const application = await source.connect(WRITER, { appName: 'checkout' });
    const orders = items(application.db('paused'), 'orders');
    await orders.insertOne({ _id: 1 }, { writeConcern: { w: 'majority' } });
    const hang = (mode: string) =>
      pair.source.db('admin').command({ configureFailPoint: 'hangAfterStartingIndexBuild', mode });
    await hang('alwaysOn');
    const build = items(pair.source.db('paused'), 'orders').createIndex(
      { k: 1 },
      { unique: true },
      { commitQuorum: 1 },
    );
    const run = pair.migration('paused')();
    const { risks } = await run.until((progress) => progress.risks?.indexBuilds?.length === 1);
    expect(risks?.indexBuilds).toEqual(['k_1 of paused.orders']);
    expect(risks?.clients).toContainEqual(expect.objectContaining({ application: 'checkout' }));

    run.goal = { phase: 'cutover', waitsForClients: true };
    expect(await run.until(({ sourceWrites }) => sourceWrites !== undefined)).toMatchObject({
      stage: 'waitingForQuiet',
      sourceWrites: { writes: [], indexBuilds: risks?.indexBuilds },
    });
    await hang('off');
    await build;
    await run.until(({ sourceWrites }) => sourceWrites?.indexBuilds?.length === 0);
    expect((await run.cutOver()).risks?.clients).toContainEqual(
      expect.objectContaining({ application: 'checkout' }),
    );
    await pair.expectEqual('paused');
    await application.close();
  });

  test('without a majority, the copy is not caught up, and keeps a collection whose rename is rolled back', async () => {
    const db = pair.source.db('stalled');
    await items(db, 'kept').insertMany([{ _id: 1 }, { _id: 2 }], { writeConcern: { w: 'majority' } });
    const start = pair.migration('stalled');
    const first = start();
    await first.caughtUp();
    const uuidOf = async () =>
      (await pair.target.db('stalled').listCollections({ name: 'kept' }, { nameOnly: false }).next())?.info
        ?.uuid;
    const uuid = await uuidOf();
    const startSecondary = await source.kill('secondary');
    await items(db, 'kept').insertOne({ _id: 3 });
    await items(db, 'kept').rename('renamed');
    const stalled = await first.until(({ caughtUp }) => !caughtUp);
    expect(stalled.retrying).toContain('have not reached a majority');
    expect(stalled.lagMillis).toBeGreaterThan(4_000);

    // A new run reads the whole catalog.
    await first.stop();
    const second = start();
    await second.until(({ retrying }) => retrying?.includes('have not reached a majority') === true);
    const startPrimary = await source.kill('primary');
    await startSecondary();
    await items(db, 'kept').insertOne({ _id: 4 });
    await startPrimary();
    await second.cutOver();
    await pair.expectEqual('stalled');
    expect(await uuidOf()).toEqual(uuid);
  });
});

describe.each(['replicaSet', 'standalone'] as const)('a heartbeat on a %s', (topology) => {
  withSource({ topology });

  test('holds up the cutover until it is ignored, and each of its writes is copied or reported', async () => {
    const db = pair.source.db(topology);
    await items(db, 'orders').insertOne({ _id: 1 });
    const stop = heartbeat(db);
    const run = pair.migration(topology)({ phase: 'cutover' });
    await run.until(({ sourceWrites }) => sourceWrites?.writes[0]?.namespace === `${topology}.beats`);
    run.goal = { phase: 'cutover', ignoredWrites: [`${topology}.beats`] };
    await run.until(({ stage }) => stage === 'done');
    await sleep(500);
    await stop();

    const { mark } = await run.result;
    const feed = await openFeed({ client: pair.engine.source, includes: (name) => name === topology });
    const late = (await activitySince(feed, mark)).documents;
    expect([...late.keys()]).toEqual([`${topology}.beats`]);
    const copied = await items(pair.target.db(topology), 'beats').distinct('_id');
    expect(copied.length).toBeGreaterThan(5);
    const reported = late.get(`${topology}.beats`)!.map((id) => id.readInt32LE(9));
    if (topology === 'replicaSet')
      expect([...new Set([...copied, ...reported])]).toEqual(await items(db, 'beats').distinct('_id'));
  });
});

describe('the restrictions of Atlas Free and Flex', () => {
  withSource({ args: ['--setParameter', 'ttlMonitorSleepSecs=1'] });

  test("the migration follows a change stream, and leaves out Atlas's own database", async () => {
    const proxy = await startAtlasProxy(source);
    const client = await connectSource({
      uri: new Secret(proxy.uri),
      caPem: new Secret(source.caPem),
      clientPem: null,
    });
    onTestFinished(() => client.close().finally(proxy.stop));
    heartbeat(pair.source.db('__mdb_internal_atlas'));
    const sessions = items(pair.source.db('atlas'), 'sessions');
    await sessions.createIndex({ at: 1 }, { expireAfterSeconds: 3_600 });
    expect(await surveySource(client, {})).toMatchObject({
      databases: ['atlas'],
      feed: { kind: 'changeStream', reason: 'OplogRestricted' },
      unreadable: [],
    });

    const { databases } = await pair.target.db().admin().listDatabases();
    const exclude = databases.map(({ name }) => name);
    const run = pair.migration()(undefined, { source: client, databases: { exclude } });
    await run.caughtUp();
    await sessions.insertOne({ _id: 1 });
    expect((await run.cutOver()).risks).toMatchObject({ inProgress: null, clients: [] });
    await pair.expectEqual('atlas');
    expect(await pair.target.db('__mdb_internal_atlas').listCollections().toArray()).toEqual([]);
  });
});
