/** Backs up a replica set with an arbiter that Belay does not manage. The tests build on each other. */
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { SYSTEM_USERNAMES } from '../../../src/model/kinds/user.ts';
import { untilStatus } from '../../support/backups.ts';
import { nextSecond } from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { BackedUpSet, MONITOR_ID } from '../../support/external/backupsOnly.ts';
import { fillShop, rehearsalStatus } from '../../support/rehearsals.ts';
import { contents, ONE_MEMBER } from '../../support/restores.ts';
import { SNAPSHOT, suspendHold } from '../../support/snapshots.ts';
import { kill } from '../../support/stack.ts';

let orders: BackedUpSet;
let before: Document;

beforeAll(async () => {
  orders = await BackedUpSet.start({ members: [{}, {}, { config: { arbiterOnly: true } }] });
  const client = await orders.set.connect();
  await fillShop(client.db('shop')).finally(() => client.close());
  await orders.set.command({
    createRole: 'explainRole',
    privileges: [],
    roles: [{ role: 'read', db: 'shop' }],
  });
  for (const createUser of SYSTEM_USERNAMES)
    await orders.set.command({ createUser, pwd: 'of-the-owner', roles: ['explainRole'] });
  await orders.mark(1);
  before = await orders.ownersSettings();
});
afterAll(() => orders?.stop());

async function expectUnchanged(): Promise<void> {
  expect(await orders.ownersSettings()).toEqual(before);
  await orders.expectOneHiddenMember();
}

test('the plan adds one user and one hidden member', async () => {
  const { code, out, err } = await orders.stack.belay(['plan', '-f', '-'], JSON.stringify(orders.document()));
  expect(code, out + err).toBe(10);
  expect(out).toContain('create the user belay-clusterMonitor');
  expect(out).toContain('add orders-0 as a hidden member without a vote');
  expect(out + err).not.toMatch(/write concern|step down|arbiter|voting|downtime/);
});

test('an idle replica set can be restored to the present, and differs only by the member and the user', async () => {
  await orders.apply({});
  const status = await orders.untilProtected();
  expect(status).toMatchObject({ adoption: { stage: 'BackupsOnly' }, health: { state: 'Healthy' } });
  await orders.untilProtected();
  await expectUnchanged();
  expect((await orders.accounts()).map(({ _id }) => _id)).toContain(MONITOR_ID);
});

test('while a snapshot locks the member, majority writes succeed and are archived', async () => {
  await orders.backups.request('slow', SNAPSHOT);
  const pass = await suspendHold(orders.stack);
  try {
    await orders.mark(2);
    const written = Date.now();
    await orders.backups.untilSummary(({ restorable }) => Date.parse(restorable.at(-1)?.to ?? '') > written);
    expect(await orders.members({ fsyncLocked: true })).toHaveLength(1);
  } finally {
    kill(pass, 'SIGCONT');
  }
  expect(await orders.backups.finished('slow')).toMatchObject({ state: 'Succeeded' });
});

test("whatever would change the owner's members, users or data is refused", async () => {
  const { stack } = orders;
  for (const command of ['raise-fcv', 'rotate users', 'rotate keyfile', 'adopt finish --yes', 'suspend'])
    expect((await stack.belay([...command.split(' '), 'orders'])).err).toContain(
      'Belay only backs up orders',
    );
  const inPlace = ['restore', 'create', 'orders', '--backup', 'slow', '--yes'];
  expect((await stack.belay(inPlace)).err).toContain('belay restore clone orders');
  expect((await stack.belay(['backup', 'create', 'orders', '--type', 'logical'])).err).toContain(
    'take a snapshot',
  );
  await stack.apply(user('orders'));
  await untilStatus<Document>(stack, 'mongodbusers', 'orders-app', ({ phase }) => phase === 'Failed');
  await stack.run('delete', 'mongodbuser', 'orders-app', '--yes');
  await expectUnchanged();
});

test('a dropped collection is found, and comes back in a clone and in place', async () => {
  const { stack, set } = orders;
  await set.command({ drop: 'marks' }, 'shop');
  await orders.untilProtected();
  const { items } = JSON.parse(await stack.run('restore', 'find', 'orders', '-o', 'json'));
  const position = ['--position', items[0].position];
  const cloned = await stack.belay(['restore', 'clone', 'orders', 'copy', '--members', '1', ...position]);
  expect([cloned.code, cloned.out + cloned.err]).toEqual([0, expect.not.stringContaining('hidden')]);
  const copy = new Database(stack, 'copy', {});
  expect((await contents(copy))['shop.marks']).toEqual([1, 2]);
  // Its system users have the source's prefix, so the owner's users and roles of the same names stay.
  const accounts = { usersInfo: [...SYSTEM_USERNAMES], showCredentials: true };
  const role = { rolesInfo: 'explainRole' };
  const expectAccounts = async (): Promise<void> => {
    const { users } = await copy.withClient((client) => client.db('admin').command(accounts), 'userAdmin');
    expect(users).toEqual((await set.command(accounts))['users']);
    const { roles } = await copy.withClient((client) => client.db('admin').command(role), 'userAdmin');
    expect(roles).toMatchObject([{ roles: [{ role: 'read', db: 'shop' }] }]);
  };
  await expectAccounts();
  await copy.operate({ type: 'RotateUsers' });
  const again = ['--backup', items[0].backup, ...position, '--users', '--yes'];
  await stack.run('restore', 'create', 'copy', ...again);
  await expectAccounts();
  await stack.run('delete', 'mongodb', 'copy', '--yes');
  await Database.create(stack, 'other', {
    ...ONE_MEMBER,
    version: (await stack.object('mongodb', 'orders'))?.spec.version,
  });
  const refused = await stack.belay(['restore', 'create', 'other', ...again, '--allow-less-protection']);
  expect(refused.err).toMatch(/would replace the backup's user admin\.userAdmin.*belay restore clone orders/);
  await stack.run('delete', 'mongodb', 'other', '--yes');
  const replacement = ['--collection', 'shop.marks', '--replace', '--name', 'marks', '--yes'];
  await stack.run('restore', 'create', 'orders', ...position, ...replacement);
  expect(await set.command({ count: 'marks' }, 'shop')).toMatchObject({ n: 2 });
  // The journal stays for an undo until the Restore is deleted.
  await stack.run('delete', 'restore', 'marks', '--yes');
  await expect.poll(() => orders.ownersSettings(), { timeout: 60_000, interval: 1_000 }).toEqual(before);
  await orders.expectOneHiddenMember();
});

test("a tenant's TTL and its user come back, but no user with more privileges", async () => {
  const { stack, set } = orders;
  const inTenant = (command: Document): Promise<Document> => set.command(command, 'tenant');
  await inTenant({
    createIndexes: 'carts',
    indexes: [{ name: 'ttl', key: { at: 1 }, expireAfterSeconds: 9 }],
  });
  await inTenant({ createUser: 'app', pwd: 'password-1', roles: ['readWrite'] });
  await inTenant({ createUser: 'boss', pwd: 'password-2', roles: [{ role: 'root', db: 'admin' }] });
  const time = await nextSecond();
  await inTenant({ dropAllUsersFromDatabase: 1 });
  await inTenant({ dropDatabase: 1 });
  await orders.untilProtected();
  const selection = ['--collection', 'tenant.*', '--as', 'tenant.*', '--users', '--name', 'tenant'];
  expect(await stack.run('restore', 'create', 'orders', '--time', time, ...selection)).toContain(
    'brought back user tenant.app; missing now: user tenant.boss (it has privileges outside',
  );
  const { cursor } = await inTenant({ listIndexes: 'carts' });
  expect(cursor.firstBatch).toContainEqual(expect.objectContaining({ expireAfterSeconds: 9 }));
  await inTenant({ dropUser: 'app' });
  await inTenant({ dropDatabase: 1 });
  await set.command({ drop: 'belayOmissions' }, 'admin');
  await expectUnchanged();
});

test("a drill passes, and a rehearsal samples without the owner's profiler", async () => {
  const { stack, set } = orders;
  await stack.run('backup', 'drill', 'orders');
  const client = await set.connect();
  let isRehearsing = true;
  const queries = (async () => {
    const slow = { status: 's1', $where: 'sleep(2) || true' };
    while (isRehearsing) await client.db('shop').collection('orders').find(slow).toArray();
  })();
  const change = ['--collection', 'shop.orders', '--drop-index', 'status_1', '--sample-for', '3s'];
  const { out, err } = await stack.belay(['rehearse', 'orders', '--name', 'index', ...change]);
  isRehearsing = false;
  await queries.finally(() => client.close());
  const status = await rehearsalStatus(stack, 'index');
  expect(status, out + err).toMatchObject({ state: 'Succeeded', report: { verdict: 'Regressions' } });
  await expectUnchanged();
});
