// @module-tag nightly
/** The manual on real MongoDB; its pages also use MONGODB_7 and MONGODB_8_3. Select a page with `-t tasks/users.md`. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { MINUTE } from '../../../src/base/units.ts';
import { countWrites, expectWorkingAgain, expectWrite } from '../../support/application.ts';
import { noMongosh } from '../../support/clients.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { commandsOf } from '../../support/markdown.ts';
import {
  ADOPT,
  BACKUPS_ONLY,
  BREAK_IN,
  DISASTER_RECOVERY,
  expectCommandsToRun,
  installation,
  isRun,
  LEAVE,
  MIGRATE,
  PAGES,
  prepareHome,
  RESTORE,
  read,
  SITES_TUTORIAL,
  STANDALONE_TUTORIAL,
  UPGRADE_MONGODB,
} from '../../support/pages.ts';

const runnable = PAGES.filter((page) => commandsOf(read(page)).some(({ text }) => isRun(text)));

test.for(
  runnable.filter(
    (page) =>
      ![
        DISASTER_RECOVERY,
        ADOPT,
        BACKUPS_ONLY,
        BREAK_IN,
        MIGRATE,
        RESTORE,
        SITES_TUTORIAL,
        STANDALONE_TUTORIAL,
        LEAVE,
        UPGRADE_MONGODB,
      ].includes(page),
  ),
)('%s: every command does what the page shows', async (page, { skip }) => {
  skip(noMongosh && /^\$ belay connect .*--eval/m.test(read(page)), 'mongosh is not installed');
  const stack = await installation(read(page));
  const home = prepareHome(join(stack.dir, 'home'), page);
  const commands = commandsOf(read(page)).filter(({ text }) => isRun(text));
  await expectCommandsToRun(stack, home, page, commands);
});

test(`${RESTORE}: after each procedure, a running client writes, and that write is restorable`, {
  timeout: 20 * MINUTE,
  skip: noMongosh,
}, async () => {
  const home = prepareHome(mkdtempSync(join(tmpdir(), 'belay-home-')), RESTORE);
  onTestFinished(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  let stack = await installation(read(RESTORE));
  await stack.apply(user('shop'));
  const moments = new Map<string, string>();
  const [setUp = '', ...procedures] = read(RESTORE)
    .split(/^## /m)
    .filter((section) => commandsOf(section).length > 0);
  const follow = (section: string): Promise<void> =>
    expectCommandsToRun(stack, home, RESTORE, commandsOf(section), moments);
  await follow(setUp);
  const client: MongoClient = await stack.connect('shop', 'shop-app');
  onTestFinished(() => client.close());

  for (const section of procedures) {
    if (section.startsWith('Recover')) {
      const written = await countWrites(client);
      await stack.stop();
      stack = await installation(read(RESTORE));
      await follow(section);
      await expectWrite(client);
      expect(await countWrites(client)).toBe(written + 1);
    } else await follow(section);
    if (section.startsWith('Clone')) {
      const copy = await stack.connect('shop-copy', 'databaseAdmin');
      await expectWrite(copy).finally(() => copy.close());
    }
    await expectWorkingAgain(client, () => stack.status('shop'));
  }
});

test(`${UPGRADE_MONGODB}: the clone runs the old series, with the writes from before and after the upgrade`, {
  timeout: 10 * MINUTE,
}, async () => {
  const stack = await installation(read(UPGRADE_MONGODB));
  const home = prepareHome(join(stack.dir, 'home'), UPGRADE_MONGODB);
  const [setUp = '', upgrade = '', goBack = '', finish = ''] = read(UPGRADE_MONGODB).split(/^## /m);
  const follow = (section: string): Promise<void> =>
    expectCommandsToRun(stack, home, UPGRADE_MONGODB, commandsOf(section));
  const seriesOf = async (client: MongoClient): Promise<string> =>
    (await client.db('admin').command({ buildInfo: 1 }))['version'].slice(0, 3);
  await follow(setUp);
  const client = await stack.connect('orders', 'orders-app');
  onTestFinished(() => client.close());
  await client
    .db('orders')
    .collection('before')
    .insertOne({ series: await seriesOf(client) });
  await follow(upgrade);
  await client
    .db('orders')
    .collection('after')
    .insertOne({ series: await seriesOf(client) });
  await client.db('orders').collection('after').createIndex({ series: 1 });
  await follow(goBack);

  const { connectionString, caPem } = await new Database(stack, 'orders-old', {}).login();
  const { username, password } = client.options.credentials!;
  const address = connectionString.replace(/\/\/.*@/, '//');
  const clone = new MongoClient(address, { ca: caPem, auth: { username, password } });
  onTestFinished(() => clone.close());
  expect(await seriesOf(clone)).toBe('7.0');
  expect(await clone.db('orders').collection('before').distinct('series')).toEqual(['7.0']);
  expect(await clone.db('orders').collection('after').distinct('series')).toEqual(['8.0']);
  expect(await clone.db('orders').collection('after').indexExists('series_1')).toBe(true);
  await follow(finish);
});
