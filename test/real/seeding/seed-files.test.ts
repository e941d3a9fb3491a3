/** Old files with which a member would lose writes or crash. Belay takes no such snapshot, so they are copied by hand. */
import { cpSync, globSync, mkdtempSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { type Document, type MongoClient, ReadPreference } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { adoptFiles } from '../../../src/agent/features/seeding/seed.ts';
import type { Mode } from '../../../src/agent/jobs/scratchConfig.ts';
import { withMongod } from '../../../src/agent/jobs/scratchMongod.ts';
import { GIB } from '../../../src/base/units.ts';
import { type ExternalMember, ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB, MONGODB_DIR } from '../../support/mongodb.ts';

const version = MONGODB;
const OPTIONS = { version, members: [{}], tlsMode: 'requireTLS' } as const;
const NEWCOMER = 'localhost:1';
const PATIENT = { timeout: 60_000, interval: 200 };
let set: ExternalSet;
let first: ExternalMember;

beforeAll(async () => {
  set = await ExternalSet.start(OPTIONS);
  first = set.member(0);
});
afterAll(() => set?.stop());

const dataOf = ({ directory }: ExternalMember): string =>
  dirname(globSync(`${directory}/**/WiredTiger.turtle`)[0]!);

async function copyFiles(): Promise<string> {
  const directory = mkdtempSync(`${set.dir}/copy-`);
  await set.commandOn(first, { fsync: 1, lock: true });
  cpSync(dataOf(first), `${directory}/data`, {
    recursive: true,
    filter: (path) => !/diagnostic|Preplog|Tmplog/.test(path),
  });
  await set.commandOn(first, { fsyncUnlock: 1 });
  return directory;
}

async function restartOn(directory: string, member = first): Promise<void> {
  const data = dataOf(member);
  await set.kill(member);
  rmSync(data, { recursive: true });
  cpSync(`${directory}/data`, data, { recursive: true });
  await set.startMember(member);
}

function open(
  directory: string,
  work: (files: MongoClient) => Promise<unknown>,
  mode: Mode = {},
): Promise<unknown> {
  const build = { version, mongod: `${MONGODB_DIR}/${version}/bin/mongod`, environment: {}, options: {} };
  const { signal } = new AbortController();
  return withMongod({ ...build, directory, signal, memory: () => GIB, measures: new Set() }, mode, work);
}

async function adopt(directory: string, self = NEWCOMER, into = set): Promise<void> {
  const login = { user: '__system', db: 'local', pwd: into.key.replace(/\s/g, ''), roles: [] };
  const primary = await into.connect(login, { authSource: 'local' });
  await open(directory, (files) => adoptFiles(files, primary, self)).finally(() => primary.close());
}

/** Until the next journal flush, `oplogTruncateAfterPoint` is before the write, and recovery of a copy would discard it. */
const write = (w: number | 'majority'): Promise<Document> =>
  set.command({ insert: 'orders', documents: [{}], writeConcern: { w, j: true } }, 'shop');

test('files are refused for a member that has not left the replica set', async () => {
  await expect(adopt(await copyFiles(), first.host)).rejects.toThrow('already in the replica set');
});

test('files of another replica set with the same name are refused', async () => {
  const other = await ExternalSet.start(OPTIONS);
  await expect(adopt(await copyFiles(), NEWCOMER, other).finally(() => other.stop())).rejects.toThrow(
    'another replica set',
  );
});

test('files without the local database are refused', async () => {
  const files = await copyFiles();
  await open(files, (client) => client.db('local').dropDatabase());
  await expect(adopt(files)).rejects.toThrow('lacks the local database');
});

test('files with committed writes that the replica set has lost are refused', async () => {
  const before = await copyFiles();
  await write('majority');
  const files = await copyFiles();
  await restartOn(before);
  await write('majority');
  await expect(adopt(files)).rejects.toThrow('writes that the replica set does not have');
});

let ofOnlyVoter: string;
let ofOneVoter: string;
let second: ExternalMember;

test('files with writes that were rolled back are refused, also after an unstable checkpoint', async () => {
  second = await set.startSpare();
  await set.reconfigure((config) => ({
    ...config,
    members: [...config['members'], { _id: 1, host: second.host, votes: 0, priority: 0 }],
  }));
  await set.untilHealthy();
  await write(2);
  ofOnlyVoter = await copyFiles();
  await set.reconfigure((config) => ({
    ...config,
    members: [config['members'][0], { _id: 1, host: second.host }],
  }));
  await expect
    .poll(async () => (await set.command({ replSetGetStatus: 1 }))['writeMajorityCount'], PATIENT)
    .toBe(2);
  await write('majority');
  ofOneVoter = await copyFiles();
  await set.kill(second);
  await write(1);
  const files = await copyFiles();
  await restartOn(ofOneVoter);
  await set.startMember(second);
  await set.untilHealthy();
  await write('majority');
  await expect(adopt(files)).rejects.toThrow('writes that the replica set does not have');
  const parameters = { recoverFromOplogAsStandalone: true, takeUnstableCheckpointOnShutdown: true };
  await open(files, async () => {}, { parameters });
  await expect(adopt(files)).rejects.toThrow('writes that the replica set does not have');
});

test('files with an unfinished index build catch up without an initial sync', async () => {
  await expect.poll(() => set.commandOn(first, { replSetStepUp: 1 }), PATIENT).toMatchObject({ ok: 1 });
  await write('majority');
  // Without the second member's vote, the build cannot commit.
  await set.commandOn(second, { fsync: 1, lock: true });
  const build = set.command({ createIndexes: 'orders', indexes: [{ key: { a: 1 }, name: 'a' }] }, 'shop');
  await expect
    .poll(async () => (await set.command({ listIndexes: 'orders' }, 'shop'))['cursor'].firstBatch, PATIENT)
    .toHaveLength(2);
  const files = await copyFiles();
  await set.commandOn(second, { fsyncUnlock: 1 });
  await build;
  const third = await set.startSpare();
  await adopt(files, third.host);
  await restartOn(files, third);
  const row = { _id: 2, host: third.host, votes: 0, priority: 0, tags: { files: 'copied' } };
  await set.reconfigure((config) => ({ ...config, members: [...config['members'], row] }));
  await write(3);
  const client = await set.connect();
  const readPreference = new ReadPreference('secondary', [row.tags]);
  const orders = client.db('shop').collection('orders', { readPreference });
  const counts = [await orders.countDocuments({}, { hint: 'a' }), await orders.estimatedDocumentCount()];
  await client.close();
  const { metrics } = await set.commandOn(third, { serverStatus: 1 });
  await set.kill(third);
  expect([...counts, metrics.repl.initialSync.completed]).toEqual([6, 6, 0]);
});

test('at its old address and without peers, a member neither votes nor elects itself', async () => {
  await expect.poll(() => set.commandOn(second, { replSetStepUp: 1 }), PATIENT).toMatchObject({ ok: 1 });
  await write('majority');
  await set.reconfigure((config) => ({ ...config, members: config['members'].slice(1) }));
  for (const files of [ofOnlyVoter, ofOneVoter]) await adopt(files, first.host);
  await set.kill(second);
  for (const files of [ofOnlyVoter, ofOneVoter]) {
    await restartOn(files);
    const status = (): Promise<unknown> =>
      set.commandOn(first, { replSetGetStatus: 1 }).catch(({ codeName }) => codeName);
    await expect.poll(status, PATIENT).toBe('InvalidReplicaSetConfig');
  }
});
