/** What an adoption checks for the applications of a replica set. The tests build on each other. */
import { randomBytes } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { type Collection, MongoClient, type ResumeToken } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { adopt } from '../../support/external/adopt.ts';
import { Adoption } from '../../support/external/adoption.ts';
import { APP, ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB_6 } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

/** No other test finishes an adoption on this series. */
const VERSION = MONGODB_6;
const WINDOW_MILLIS = 45_000;
/** Only the seed and one new member are in b, so writes would stall while that member restarts. */
const TAGS = ['b', 'a', 'a'].map((dc) => ({ tags: { dc } }));

let stack: Stack;
let set: ExternalSet;
let orders: Adoption;
let shop: MongoClient;
let reports: MongoClient;
let events: Collection;
/** Each token is that of the moment before the insert of `{ at }`. */
const tokens: { readonly at: number; readonly token: ResumeToken }[] = [];
let writing = true;
let writer: Promise<void>;

async function write(): Promise<void> {
  while (writing) {
    const stream = events.watch([], { maxAwaitTimeMS: 10 });
    const at = Date.now();
    await stream.tryNext();
    const token = stream.resumeToken;
    await events.insertOne({ at });
    tokens.push({ at, token });
    await stream.close();
    await setTimeout(500);
  }
}

/** Resumes from the oldest token that is at most this old, and reads up to its event. */
async function resume(ageMillis: number): Promise<void> {
  const { at, token } = tokens.find((one) => one.at >= Date.now() - ageMillis) ?? { at: 0, token: null };
  const stream = events.watch([{ $match: { 'fullDocument.at': at } }], { resumeAfter: token });
  expect(await stream.next().finally(() => stream.close())).toMatchObject({ fullDocument: { at } });
}

const withWindow = (minOplogWindow?: string) => ({
  adoption: { seeds: [set.member(0).host], keyFileSecretRef: { name: 'orders-old-key' }, minOplogWindow },
});

const untilWaiting = (): Promise<void> =>
  stack.until(
    async () => (await orders.status()).conditions?.some(({ reason }) => reason === 'OplogWindow') === true,
    'the wait for the oplog window',
  );

beforeAll(async () => {
  const settings = { getLastErrorModes: { multiDC: { dc: 2 } } };
  const members = TAGS.map((config) => ({ config }));
  [stack, set] = await Promise.all([
    Stack.start(),
    ExternalSet.start({ version: VERSION, members, settings }),
  ]);
  await set.command({ setDefaultRWConcern: 1, defaultWriteConcern: { w: 'multiDC' } });
  orders = new Adoption(stack, set, { version: VERSION, memberConfig: TAGS });
  await orders.storeKey();
  shop = await set.connect(APP, { appName: 'shop' });
  reports = await new MongoClient(
    `mongodb://${set.member(0).host}/?directConnection=true&appName=reports`,
  ).connect();
  events = await shop.db('shop').createCollection('events');
  writer = write();
});
afterAll(async () => {
  writing = false;
  await writer?.finally(() => Promise.all([shop.close(), reports.close(), stack.stop(), set.stop()]));
});

test('discovery names the direct client and the loss of history', async () => {
  const { code, err } = await adopt(stack, set.uri(null), 'orders', '--keyfile', set.keyFile, '--dry-run');
  expect(code, err).toBe(0);
  expect
    .soft(err)
    .toMatch(new RegExp(`DirectClients: .*: reports at [\\d.]+ \\(${set.member(0).host}\\)$`, 'm'));
  expect.soft(err).toContain('warning OplogHistory');
});

test('the plan shows the wait, the direct client, and that a finish would be refused', async () => {
  const plan = async (window?: string): Promise<string> =>
    (await stack.belay(['plan', '-f', '-'], JSON.stringify(orders.document(withWindow(window))))).out;
  const text = await plan('1h');
  expect
    .soft(text)
    .toMatch(/from step \d+ on: the old members keep serving until the new ones have 1 h of oplog/);
  expect.soft(text).toContain('step down');
  expect.soft(text).toMatch(new RegExp(`: reports at [\\d.]+ \\(${set.member(0).host}\\);`));
  expect
    .soft(text)
    .toMatch(/the adoption cannot be finished with this spec: .* writes would stall while orders-0 restarts/);
  expect.soft(text).not.toContain('cannot resume');
  expect.soft(await plan()).toContain('change streams cannot resume from an earlier time');
});

test('an oplog that is too small for the window blocks, and can be enlarged', async () => {
  await orders.apply({ ...withWindow('1h'), additionalMongodConfig: { replication: { oplogSizeMB: 1 } } });
  await untilWaiting();
  await shop
    .db('shop')
    .collection('filler')
    .insertOne({ bytes: randomBytes(2_000_000) });
  expect(await orders.blocked('OplogTooSmall')).toContain('replication.oplogSizeMB');
  await orders.apply({ additionalMongodConfig: { replication: { oplogSizeMB: 990 } } });
  await untilWaiting();
  expect((await orders.status()).message).toMatch(/which is at 2\d{3}-/);
  expect((await orders.progress())?.directClients).toEqual([
    { address: expect.any(String), application: 'reports', member: set.member(0).host },
  ]);
  expect((await orders.managedEntries()).map(({ votes }) => votes)).toEqual([0, 0, 0]);
});

test('a token from before the adoption resumes during the wait, and one within the window at any time', async () => {
  await resume(Number.POSITIVE_INFINITY);
  await orders.apply(withWindow(`${WINDOW_MILLIS}ms`));
  await stack.until(async () => {
    await resume(WINDOW_MILLIS);
    await setTimeout(500);
    return (await orders.progress())?.stage === 'AwaitingFinish';
  }, 'the takeover');
  await resume(WINDOW_MILLIS);
  await expect(resume(Number.POSITIVE_INFINITY)).rejects.toMatchObject({
    codeName: 'ChangeStreamHistoryLost',
  });
  await orders.takenOver();
  writing = false;
  await writer;
});

test('finish is refused while a restart would stall writes', async () => {
  expect(await stack.belay(['adopt', 'finish', 'orders', '--yes'])).toMatchObject({
    code: 4,
    err: expect.stringContaining('WouldInterrupt'),
  });
  await orders.change({ maintenance: { interruption: 'Allowed' } });
  expect(await orders.entries()).toHaveLength(4);
  await stack.run('adopt', 'finish', 'orders', '--yes');
  expect(await orders.progress()).toMatchObject({ stage: 'Finished' });
});
