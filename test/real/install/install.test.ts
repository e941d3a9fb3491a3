// @module-tag real-periods
/** An agent with an empty cache installs from a mirror on loopback, and checks changes before it stops a member. */
import { globSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { scratch } from '../../support/agent/scratch.ts';
import { checksumLine, releaseArchive, type Site, startSite } from '../../support/agent/site.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_6, MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const folder = scratch();
const cache = path.join(folder.path, 'cache');
const archives = new Map<string, Buffer>();
const fileOf = (version: string): string => `/mongodb-${version}.tgz`;
let site: Site;
let stack: Stack;
let database: Database;

const pid = async (): Promise<number> => Number((await database.command({ serverStatus: 1 }))['pid']);

beforeAll(async () => {
  site = await startSite();
  // The archives launch the real binaries, which saves packing hundreds of megabytes.
  for (const version of [MONGODB_6, MONGODB_7])
    archives.set(
      version,
      await releaseArchive((product) => `exec '${MONGODB_DIR}/${version}/bin/${product}' "$@"`),
    );
  site.files.set(
    '/SHA256SUMS',
    [...archives].map(([version, content]) => checksumLine(fileOf(version), content)).join(''),
  );
  const env = { BELAY_INSTALL_DIR: cache, BELAY_INSTALL_SOURCES: 'mirror', BELAY_INSTALL_MIRROR: site.url };
  stack = await Stack.start({ agents: [], env });
  stack.patience = 180_000;
  await stack.startAgent('local', { binDir: folder.path });
  database = new Database(stack, 'orders', {
    type: 'ReplicaSet',
    members: 1,
    maintenance: { interruption: 'Allowed' },
  });
});
afterAll(async () => {
  await stack?.stop();
  site?.close();
  folder.remove();
});

test('A1.7 a failed installation blocks a new database, and the retry shows progress', async () => {
  site.files.set(fileOf(MONGODB_6), 'damaged');
  await database.apply({ version: '6.0' });
  expect(await database.blocked('NoExecutables')).toMatch(/checksum mismatch.*belay install/);
  expect(await database.members()).toMatchObject([{ stage: 'planned' }]);
  const download = Promise.withResolvers<Buffer>();
  site.files.set(fileOf(MONGODB_6), download.promise);
  await stack.until(
    async () => JSON.stringify(await database.status()).includes(`installing MongoDB ${MONGODB_6}: fetching`),
    'progress',
  );
  download.resolve(archives.get(MONGODB_6) as Buffer);
  await database.ready();
  expect((await database.command({ buildInfo: 1 }))['version']).toBe(MONGODB_6);
});

test.each([
  ['noSuchParameter', 1],
  ['cursorTimeoutMillis', 'soon'],
])('setParameter %s: %s blocks without a restart, and reverting clears it', async (name, value) => {
  const before = await pid();
  await database.apply({ additionalMongodConfig: { setParameter: { [name]: value } } });
  expect(await database.blocked('SnapshotRejected')).toContain(name);
  await database.change({ additionalMongodConfig: {} });
  expect(await pid()).toEqual(before);
});

test('an upgrade stops nothing until its binary is installed and accepts the configuration', async () => {
  const removed = 'internalQueryForceClassicEngine';
  await database.change({ additionalMongodConfig: { setParameter: { [removed]: true } } });
  const before = await pid();
  await database.apply({ version: MONGODB_7 });
  expect(await database.blocked('NoExecutables')).toContain('HTTP 404');
  site.files.set(fileOf(MONGODB_7), archives.get(MONGODB_7) as Buffer);
  expect(await database.blocked('SnapshotRejected')).toContain(removed);
  expect(await pid()).toEqual(before);
  await database.change({ additionalMongodConfig: {} });
  expect((await database.command({ buildInfo: 1 }))['version']).toBe(MONGODB_7);
  const restarts = (await database.journal())
    .map(({ step }) => step)
    .filter((step) => /reload|upgrade/.test(step));
  expect(restarts).toEqual(['reload', 'upgrade']);
  const agentLog = globSync(path.join(stack.dir, 'agent-*.log'))
    .map((file) => readFileSync(file, 'utf8'))
    .join('');
  expect(agentLog).toMatch(/\bstarted\b/);
  expect(agentLog).not.toMatch(/\bended\b/);
});

test('a member restarts after its cache was deleted', async () => {
  rmSync(cache, { recursive: true });
  await database.crash(await database.member({}));
  expect((await database.command({ buildInfo: 1 }))['version']).toBe(MONGODB_7);
});

test('a newer patch release is named while the mirror lists it', async () => {
  const archive = archives.get(MONGODB_7) as Buffer;
  const offer = (...versions: string[]): unknown =>
    site.files.set('/SHA256SUMS', versions.map((version) => checksumLine(fileOf(version), archive)).join(''));
  const named = (version: string | undefined): Promise<void> =>
    stack.until(async () => (await database.status()).newerVersion === version, `newerVersion is ${version}`);
  site.files.set(fileOf(MONGODB_7), archive);
  await database.change({ version: MONGODB_7 });
  expect((await database.status()).newerVersion).toBeUndefined();
  offer(MONGODB_7, '7.0.99', '7.0.100-1', '8.0.99');
  await named('7.0.99');
  expect((await stack.belay(['doctor'])).out).toContain('7.0.99 can be installed for default/orders');
  expect(await stack.run('describe', 'mongodb', 'orders')).toContain('MongoDB 7.0.99 can be installed');
  offer(MONGODB_7);
  await named(undefined);
});
