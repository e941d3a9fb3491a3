/** The manual's page on migrating. The tests build on each other. */
import { copyFileSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { commandsOf } from '../../support/markdown.ts';
import { ROOT, Source, WRITER } from '../../support/migration/source.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { expectCommandsToRun, MIGRATE, read } from '../../support/pages.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let source: Source;
let application: MongoClient;
let home: string;

/** Runs the page's commands that start with these words, on the test's source. */
async function follow(...starts: readonly string[]): Promise<void> {
  const commands = commandsOf(read(MIGRATE))
    .filter(({ text }) => starts.some((start) => text.startsWith(`belay ${start}`)))
    .map((shown) => ({ ...shown, text: `export BELAY_MIGRATE_URI='${source.uri()}'; ${shown.text}` }));
  await expectCommandsToRun(stack, home, MIGRATE, commands);
}

async function shown(...args: readonly string[]): Promise<string> {
  const { out, err } = await stack.belay(args);
  if (process.env['BELAY_TEST_TRANSCRIPT']) process.stderr.write(`$ belay ${args.join(' ')}\n${out}${err}`);
  return out + err;
}

beforeAll(async () => {
  [stack, source] = await Promise.all([
    Stack.start(),
    Source.start({ version: MONGODB_7, args: ['--setParameter', 'transactionLifetimeLimitSeconds=600'] }),
  ]);
  home = path.join(stack.dir, 'home');
  mkdirSync(home);
  copyFileSync(source.caFile, path.join(home, 'ca.pem'));
  const root = await source.connect(ROOT);
  await root
    .db('shop')
    .collection('orders')
    .insertMany([{ n: 1 }, { n: 2 }]);
  await root.db('scratch').collection('notes').insertOne({});
  await root.close();
  application = await source.connect(WRITER, { appName: 'checkout' });
});
afterAll(() => Promise.all([stack?.stop(), source?.stop()]));

test('the copy is planned, starts and catches up', async () => {
  await follow('migrate');
  expect(await shown('plan', '-f', path.join(home, 'orders.yaml'))).toMatch(
    /copy all databases except scratch[\s\S]*until belay cutover orders/,
  );
  await follow('apply', 'wait');
  expect(await shown('restart-migration', 'orders', '--plan')).toMatch(/start to copy[\s\S]*loses +data/);
  expect(await shown('restart-migration', 'orders')).toContain('add --yes');
  expect(await shown('cutover', 'orders', '--force')).toMatch(/not copied are lost[\s\S]*add --yes/);
  expect(await shown('get', 'mongodb')).toMatch(/Migrating/);
  expect(await shown('describe', 'mongodb', 'orders')).toMatch(
    /Migration +Following[\s\S]*belay cutover orders/,
  );
});

test('a cutover names the client that still writes', async () => {
  // An open transaction keeps the source from being quiet, however slow the machine is.
  const session = application.startSession();
  session.startTransaction();
  await application.db('shop').collection('orders').insertOne({}, { session });
  const output = await shown('cutover', 'orders', '--timeout', '30s');
  await session.endSession();
  expect(output).toMatch(/checkout[\s\S]*Failed|Failed.*checkout/);
  expect(output).not.toContain('Point your applications');
});

test('a cutover waits for a job that connects only to write, every ten seconds', async () => {
  await application.close();
  const runJob = async (): Promise<void> => {
    const job = await source.connect(WRITER);
    await job.db('shop').collection('orders').insertOne({});
    await job.close();
  };
  await runJob();
  const timer = setInterval(runJob, 10_000);
  const output = await shown('cutover', 'orders', '--timeout', '25s').finally(() => clearInterval(timer));
  expect(output).toMatch(/the source was not quiet.*--force/);
  application = await source.connect(WRITER, { appName: 'checkout' });
});

test('after the cutover, the database has the data, and a late write is shown', async () => {
  const warnings = /still connected: .*checkout[\s\S]*no MongoDBUser[\s\S]*no backups/;
  await stack.until(async () => warnings.test(await shown('cutover', 'orders', '--plan')), 'the warnings');
  await application.close();
  await follow('cutover');
  application = await source.connect(WRITER);
  const target = await stack.connect('orders', 'databaseAdmin');
  onTestFinished(() => target.close());
  const documents = (client: MongoClient) =>
    client.db('shop').collection('orders').find().sort({ _id: 1 }).toArray();
  expect(await documents(target)).toEqual(await documents(application));
  expect(await target.db('scratch').listCollections().toArray()).toEqual([]);
  const { insertedId } = await application.db('shop').collection('orders').insertOne({});
  await stack.until(
    async () => (await stack.status('orders')).migration?.lateWrites !== undefined,
    'the late write',
  );
  expect(await shown('describe', 'mongodb', 'orders')).toContain(insertedId.toHexString());
  await follow('patch');
  await stack.untilReady('orders');
});
