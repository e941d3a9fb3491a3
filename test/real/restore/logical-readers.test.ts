/** During a logical restore, an application that counts in a loop gets all of the old data, an error, or all of the restored data. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { user } from '../../support/documents.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  backUp,
  failRestore,
  insert,
  ONE_MEMBER,
  PITR_ON_DISK,
  range,
  readAdmin,
  restore,
  startWithDisk,
} from '../../support/restores.ts';
import type { Stack } from '../../support/stack.ts';

const SIZE = 5_000;
const ORDERS = { backup: 'first', namespaces: ['shop.orders'], previousData: 'Discard' };

let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await startWithDisk();
  db = await Database.create(stack, 'shop', { ...ONE_MEMBER, ...PITR_ON_DISK });
  await insert(db, 'shop.orders', range(SIZE));
  await backUp(db, 'first');
});
afterAll(() => stack?.stop());

/** What the reader gets, without repeats, from before `work` until it has `last`. */
async function readDuring(
  database: Database,
  last: number,
  work: () => Promise<unknown>,
  [login, name] = [`${database.name}-app`, 'shop'],
): Promise<readonly (number | 'error')[]> {
  const client = await stack.connect(database.name, login, { serverSelectionTimeoutMS: 1000 });
  const seen: (number | 'error')[] = [];
  const read = async (): Promise<void> => {
    const orders = client.db(name).collection('orders');
    const result = await orders.countDocuments().catch(() => 'error' as const);
    if (result !== seen.at(-1)) seen.push(result);
  };
  let isReading = true;
  await read();
  const reading = (async () => {
    for (; isReading; await sleep(50)) await read();
  })();
  try {
    await work();
    await stack.until(
      () => seen.at(-1) === last,
      () => `a count of ${last}, after ${seen}`,
    );
  } finally {
    isReading = false;
    await reading;
    await client.close();
  }
  return seen;
}

/** The user that an oplog entry writes, or else the namespace of its first operation. */
function writtenBy(entry: Document): string {
  const { ns, o, o2 } = entry['o'].applyOps?.[0] ?? entry;
  return ns === 'admin.system.users' ? (o._id ?? o2._id) : ns;
}

test('a full restore to a time admits the application only after the oplog has been replayed', async () => {
  const manage = (command: Document): Promise<unknown> =>
    db.withClient((client) => client.db('admin').command(command), 'userAdmin');
  await manage({ createRole: 'gone', privileges: [], roles: [] });
  await manage({ createUser: 'late', pwd: 'first', roles: ['readAnyDatabase', 'gone'] });
  await insert(db, 'shop.orders', range(2 * SIZE).slice(SIZE));
  await manage({ updateUser: 'late', pwd: 'second' });
  await manage({ dropRole: 'gone' });
  const late = await readAdmin(db, 'system.users', { user: 'late' });
  const time = Math.ceil(Date.now() / 1000 + 1) * 1000;
  await sleep(time + 1000 - Date.now());
  await insert(db, 'shop.orders', [-1]);
  await new Backups(db).until('first', ({ restorableUntil = '' }) => Date.parse(restorableUntil) > time);
  const spec = { backup: 'first', pointInTime: new Date(time).toISOString() };
  const states = [2 * SIZE + 1, 'error', 2 * SIZE];
  const readAsAdmin = async (): Promise<void> => {
    const seen = await readDuring(db, 2 * SIZE, () => restore(db, 'full', spec), ['databaseAdmin', 'shop']);
    // Its password is set again after the restore.
    expect([...new Set(seen)]).toEqual(states);
  };
  expect(await readDuring(db, 2 * SIZE, readAsAdmin)).toEqual(states);
  expect(await readAdmin(db, 'system.users', { user: 'late' })).toEqual(late);
  // A reader can miss a short moment, but the oplog has every write in order.
  const writes = await db.withClient(
    (client) => client.db('local').collection('oplog.rs').find().map(writtenBy).toArray(),
    'backup',
  );
  const lastOrder = writes.lastIndexOf('shop.orders');
  expect(lastOrder).toBeGreaterThan(0);
  for (const user of ['admin.late', 'admin.app', 'admin.databaseAdmin'])
    expect(writes.indexOf(user), user).toBeGreaterThan(lastOrder);
  expect(await readAdmin(db, 'pbmRUsers')).toEqual([]);
  expect(JSON.stringify(await readAdmin(db, 'system.users'))).not.toMatch(/restrictions/i);
});

test('a restore of a collection refuses its readers, also after it has failed, and serves other databases', async () => {
  await db.change({ backup: { storage: 'disk', schedules: PBM_SCHEDULES } });
  const document = user('shop', 'crm');
  await stack.apply({
    ...document,
    spec: { ...Object(document['spec']), roles: [{ name: 'read', db: 'crm' }] },
  });
  await stack.untilPhase('shop-crm', 'Ready', 'default', 'mongodbusers');
  const users = await readAdmin(db, 'system.users');
  const failAndRepeat = async (): Promise<void> => {
    expect(await failRestore(db, 'broken', ORDERS, 'shop.orders')).toMatchObject({ state: 'Failed' });
    await db.blocked('RestoreFailed');
    await restore(db, 'again', ORDERS);
  };
  const readOrders = async (): Promise<void> =>
    expect(await readDuring(db, SIZE, failAndRepeat)).toEqual([2 * SIZE, 'error', SIZE]);
  expect(await readDuring(db, 0, readOrders, ['shop-crm', 'crm'])).toEqual([0]);
  expect(await readAdmin(db, 'system.users')).toEqual(users);
  expect(await readAdmin(db, 'system.roles', { role: /^belayWithheld/ })).toEqual([]);
});
