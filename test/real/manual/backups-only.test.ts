/**
 * The manual's page on backups only, with `belay up` beside a small set: one member on localhost:27017, without
 * authentication. In a network namespace, where that port is free. The tests build on each other.
 */
import { execSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Backup, MongoDBStatus } from '../../../src/model/index.ts';
import { countWrites, expectRestorableNow, expectWorkingAgain } from '../../support/application.ts';
import { documentOf } from '../../support/backups.ts';
import { adopt, blockersOf } from '../../support/external/adopt.ts';
import { ExternalSet } from '../../support/external/replicaSet.ts';
import { commandsOf } from '../../support/markdown.ts';
import { MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import { BACKUPS_ONLY, expectCommandsToRun, read } from '../../support/pages.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { Stack, terminate } from '../../support/stack.ts';

const URI = 'mongodb://localhost:27017/';
// The first run of this file installs it, before it starts the second in the namespace.
const restic = await resticEnvironment();
let stack: Stack;
let set: ExternalSet;
/** It has the backups, and outlasts an installation. */
let home: string;
let application: MongoClient;

async function install(): Promise<void> {
  stack = await Stack.up(['--bin-dir', MONGODB_DIR], restic);
  await stack.apply(documentOf('Host', 'local', { firstPort: 27017 }));
}

/** Runs the commands of the section that starts with these words. */
function follow(start: string, ...only: readonly string[]): Promise<void> {
  const page = read(BACKUPS_ONLY);
  const variables = `${commandsOf(page)[0]?.text} URI=${URI}`;
  const commands = commandsOf(page.split('\n## ').find((text) => text.startsWith(start)) ?? '')
    .filter(({ text }) => only.length === 0 || only.some((words) => text.startsWith(words)))
    .map((shown) => ({ ...shown, text: `${variables}; ${shown.text}` }));
  return expectCommandsToRun(stack, home, BACKUPS_ONLY, commands);
}

async function restartWith(...options: readonly string[]): Promise<void> {
  const member = set.member(0);
  await terminate(member.process);
  const restarted = { ...member, command: [...member.command, ...options] };
  await set.startMember(restarted);
  member.process = restarted.process!;
  await stack.until(
    async () => (await set.commandOn(member, { hello: 1 }))['isWritablePrimary'],
    'a primary',
  );
}

const idsIn = async (collection: string): Promise<unknown> =>
  (await set.command({ distinct: collection, key: '_id' }, 'shop'))['values'];

const status = async (): Promise<MongoDBStatus> => (await stack.status('orders')) as MongoDBStatus;

isolated('the page on backups only', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork();
    [, set] = await Promise.all([
      install(),
      ExternalSet.start({ version: MONGODB_7, auth: false, members: [{ port: 27017 }] }),
    ]);
    home = mkdtempSync(path.join(tmpdir(), 'belay-home-'));
    const roles = ['readWriteAnyDatabase'];
    await set.command({ createUser: 'shop', pwd: 'a-password', roles }, 'admin');
    application = await new MongoClient(
      'mongodb://shop:a-password@localhost:27017/?replicaSet=rs0',
    ).connect();
    await set.command({ insert: 'orders', documents: [{ _id: 1 }, { _id: 2 }, { _id: 3 }] }, 'shop');
  });
  afterAll(async () => {
    await Promise.all([stack?.stop(), set?.stop(), application?.close()]);
    rmSync(home, { recursive: true, force: true });
  });

  test('the steps for a set without authentication work, and its clients still need no password', async () => {
    const run = await adopt(stack, URI, 'orders', '--backups-only', '--storage', 's3');
    expect(blockersOf(run)).toEqual(['StorageMissing', 'NoAuthentication']);
    expect(run.out).toBe('');
    execSync(`${/openssl [^;]+/.exec(run.err)?.[0]} && chmod 400 mongodb.key`, { cwd: home });
    await restartWith('--keyFile', path.join(home, 'mongodb.key'), '--transitionToAuth');
    expect(await set.command({ count: 'orders' }, 'shop')).toMatchObject({ n: 3 });
  });

  test('the set is backed up from a hidden member on the next port', async () => {
    const [own] = (await set.config())['members'];
    await follow('# Back up');
    expect((await set.config())['members']).toEqual([
      own,
      expect.objectContaining({ host: 'localhost:27018', votes: 0, priority: 0, hidden: true }),
    ]);
    await stack.untilReady('orders');
    expect(await stack.run('get', 'mongodb')).toContain('backups only');
    expect(await stack.run('describe', 'mongodb', 'orders')).toMatch(
      /^Connect +mongodb:\/\/localhost:27017\/\?replicaSet=rs0$/m,
    );
    expect(await stack.run('connect', 'orders', '--print')).toContain('mongodb://localhost:27017/');
  });

  test('a collection comes back under a new name, and a database in place', async () => {
    await follow('Get data back', 'belay restore create orders --time latest --collection shop.');
    expect(await idsIn('orders_before')).toEqual([1, 2, 3]);
    await follow('Get data back', "belay restore create orders --time latest --collection 'shop.*'");
    expect(await stack.run('restore', 'list', '-o', 'json')).toContain('undoUntil');
    expect(await idsIn('orders')).toEqual([1, 2, 3]);
    await expectWorkingAgain(application, status);
  });

  test("after the loss of Belay's machine, the backups continue and the earlier ones can be restored", async () => {
    await stack.stop();
    await install();
    await follow("If Belay's machine");
    await expectWorkingAgain(application, status);
    expect((await set.config())['members']).toHaveLength(2);
    const { items } = JSON.parse(await stack.run('backup', 'list', '-o', 'json'));
    expect(new Set(items.map(({ status }: Backup) => status?.prefix)).size).toBe(2);
  });

  test('a lost set returns as a managed one, with its name, address, users and latest writes', async () => {
    const written = await countWrites(application);
    await set.kill(set.member(0));
    await follow('If the set is lost', 'belay delete');
    const unconfirmed = await stack.belay(['restore', 'recover', 'orders', '--storage', 'orders-backups']);
    expect(unconfirmed.err).toContain('its replica set may still be running');
    await follow('If the set is lost', 'belay restore');
    await expectWorkingAgain(application, status);
    expect([await countWrites(application), (await status()).totalMembers]).toEqual([written + 1, 3]);
  });

  test('a full adoption continues with the same backups', async () => {
    // This needs the owner's set again.
    await stack.stop();
    await restartWith('--keyFile', path.join(home, 'mongodb.key'), '--transitionToAuth');
    await install();
    await follow("If Belay's machine");
    await expectRestorableNow(status);
    const [oldest] = (await status()).backup?.restorable ?? [];
    await restartWith('--keyFile', path.join(home, 'mongodb.key'));
    await follow('Continue');
    await stack.until(async () => (await status()).adoption?.stage !== 'BackupsOnly', 'the takeover');
    const { adoption, totalMembers, backup } = await status();
    expect(['Moving', 'AwaitingFinish']).toContain(adoption?.stage);
    expect([totalMembers, backup?.restorable[0]?.from]).toEqual([3, oldest?.from]);
  });
});
