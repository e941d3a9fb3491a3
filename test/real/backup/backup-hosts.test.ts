/** A filesystem storage that two databases share, when the host of one fails. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killHost, startHost } from '../../support/hosts.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let orders: Database;
let users: Database;

const untilStorage = (reached: (status: { phase?: string; warnings?: string[] }) => boolean): Promise<void> =>
  stack.until(
    async () => reached((await stack.object('backupstorages', 'disk'))?.status ?? {}),
    `${reached}`,
  );

beforeAll(async () => {
  stack = await startWithPassword([]);
  await Promise.all(['db1', 'db2'].map((host) => startHost(stack, host)));
  const create = async (name: string, host: string): Promise<Database> => {
    const spec = {
      ...ONE_MEMBER,
      placement: { hosts: [host] },
      backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    };
    const database = await Database.create(stack, name, spec);
    await new Backups(database).take(`${name}-first`);
    return database;
  };
  [orders, users] = await Promise.all([create('orders', 'db1'), create('users', 'db2')]);
});
afterAll(() => stack?.stop());

test('the other database is still backed up, and the unreachable backup is not called missing', async () => {
  await killHost(stack, 'db1');
  await new Backups(users).take('users-second');
  await untilStorage(({ warnings = [] }) => warnings.join().includes('1 of its backups cannot be checked'));
  await new Backups(users).take('users-third');
  expect(await new Backups(orders).finished('orders-first')).toMatchObject({ state: 'Succeeded' });
});

test('once the host is declared lost, another host checks the backup', async () => {
  await stack.run('host', 'lost', 'db1', '--yes');
  await untilStorage(({ phase, warnings = [] }) => phase === 'Ready' && warnings.length === 0);
  expect(await new Backups(orders).finished('orders-first')).toMatchObject({ state: 'Succeeded' });
});
