/** A standalone server is adopted, given back after a crash, and adopted again. The tests build on each other. */
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { adopt, blockersOf } from '../../support/external/adopt.ts';
import { APP, ROOT } from '../../support/external/replicaSet.ts';
import { Application, countWrites, StandaloneServer } from '../../support/external/standalone.ts';
import { commandsOf } from '../../support/markdown.ts';
import { MONGODB_DIR } from '../../support/mongodb.ts';
import { ADOPT, expectCommandsToRun, read } from '../../support/pages.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { kill, LONG, Stack } from '../../support/stack.ts';

let stack: Stack;
let server: StandaloneServer;
let application: Application;
let home: string;

/** Runs the page's commands on `shop` that start with these words. */
async function follow(...starts: readonly string[]): Promise<void> {
  for (const start of starts) {
    const chosen = commandsOf(read(ADOPT))
      .filter(({ text }) => text.startsWith(`belay ${start}`) && text.includes('shop'))
      .slice(0, 1)
      .map((shown) => ({
        ...shown,
        text: `export BELAY_ADOPT_URI=${server.uri(ROOT)}; ${shown.text.replace(' finish ', ' finish --yes ')}`,
      }));
    await expectCommandsToRun(stack, home, ADOPT, chosen);
  }
}

async function untilWriting(): Promise<void> {
  const before = application.acknowledged.length;
  await stack.until(() => application.acknowledged.length > before + 20, 'further writes');
}

async function expectAllWrites(): Promise<void> {
  const count = application.acknowledged.length;
  expect(await server.using(APP, (client) => countWrites(client, count))).toBe(count);
}

beforeAll(async () => {
  [stack, server] = await Promise.all([
    // Members keep MongoDB's own quiesce period.
    Stack.up(['--bin-dir', MONGODB_DIR], { ...(await resticEnvironment()), BELAY_QUIESCE_MILLIS: '' }),
    StandaloneServer.create(['--directoryperdb']),
  ]);
  home = path.join(stack.dir, 'home');
  mkdirSync(home);
  application = new Application(server.uri(APP));
}, LONG);
afterAll(() => Promise.all([application?.stop(), stack?.stop(), server?.stop()]));

test('only a user with the role root hands the server over', async () => {
  for (const login of [null, APP, { ...ROOT, pwd: 'wrong' }])
    expect(blockersOf(await adopt(stack, server.uri(login), 'shop'))).toEqual(['LoginFailed']);
});

test('the application keeps its connection, and waits only for a restart', { timeout: LONG }, async () => {
  await follow('adopt shop', 'plan', 'apply');
  await stack.until(
    async () => (await stack.status('shop')).adoption?.stage === 'AwaitingFinish',
    'the stage',
  );
  expect(server.process.exitCode).toBe(0);
  await untilWriting();
  await expectAllWrites();
  expect(Math.max(0, ...application.pauses)).toBeLessThan(10_000);
});

test('the data stays in the old files until the finish', async () => {
  const grown = await stack.belay(['patch', 'mongodb', 'shop', '-p', '{"spec":{"members":3}}']);
  expect(grown.err).toContain('must be 1 until belay adopt finish');
  expect((await stack.belay(['replace', 'shop', 'shop-0'])).err).toContain('the adoption has not ended');
});

test('an abort keeps the writes that a crash has left only in the oplog', { timeout: LONG }, async () => {
  const [member = 0] = stack.mongods();
  const count = application.acknowledged.length;
  kill(member, 'SIGSTOP');
  const aborted = follow('adopt abort');
  await stack.until(async () => (await stack.status('shop')).adoption?.stage === 'Aborting', 'the abort');
  await stack.until(
    async () => JSON.stringify(await stack.status('shop')).includes('being stopped'),
    'the stop',
  );
  kill(member);
  await aborted;
  server.start();
  await untilWriting();
  expect(application.acknowledged.length).toBeGreaterThan(count);
  await expectAllWrites();
  await server.using(ROOT, async (client) => {
    const { users } = await client.db('admin').command({ usersInfo: 1 });
    expect(users.map(({ user }: { user: string }) => user).sort()).toEqual([APP.user, ROOT.user]);
    const local = await client.db('local').listCollections().toArray();
    expect(local.map(({ name }) => name)).not.toContain('oplog.rs');
  });
});

test('a second adoption finishes, and its lone member restarts at once', { timeout: LONG }, async () => {
  const { out } = await adopt(stack, server.uri(ROOT), 'shop', '--storage', 'shop-backups');
  expect((await stack.belay(['apply', '-f', '-', '--wait'], out)).code).toBe(0);
  await stack.until(
    async () => (await stack.status('shop')).adoption?.stage === 'AwaitingFinish',
    'the stage',
  );
  await follow('adopt finish');
  const earlier = application.pauses.length;
  await stack.run('restart', 'shop');
  await untilWriting();
  await expectAllWrites();
  expect(Math.max(0, ...application.pauses.slice(earlier))).toBeLessThan(10_000);
});
