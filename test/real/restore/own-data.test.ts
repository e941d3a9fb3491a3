// @module-tag archive
/** On hosts, the same documents create a database, and recover it on a new installation. */
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_6, MONGODB_7 } from '../../support/mongodb.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { contents, insert } from '../../support/restores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

const SPEC = {
  type: 'ReplicaSet',
  members: 1,
  version: MONGODB_7,
  maintenance: { interruption: 'Allowed' },
  dataSource: { storage: 'disk', optional: true },
  ...windowPolicy(),
};
const USER = {
  username: 'app',
  db: 'admin',
  mongodbResourceRef: { name: 'shop' },
  roles: [{ name: 'root', db: 'admin' }],
};

async function install(directory: string, password?: string, copy?: string): Promise<Stack> {
  const stack = await Stack.start({ env: await resticEnvironment() });
  onTestFinished(() => stack.stop());
  await applyPassword(stack, password);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: directory, ...ENCRYPTION }),
  );
  if (copy)
    await stack.apply(documentOf('BackupStorage', 'copy', { type: 'Filesystem', path: copy, ...ENCRYPTION }));
  const copies = copy && windowPolicy('disk', { copies: [{ storage: 'copy' }] });
  await stack.apply(documentOf('MongoDB', 'shop', { ...SPEC, ...copies }));
  await stack.apply(documentOf('MongoDBUser', 'app', USER));
  return stack;
}

async function untilRestorable(stack: Stack, destination?: string): Promise<void> {
  const time = Date.now();
  const ranges = async () => {
    const { backup } = await stack.status('shop');
    const summary = destination
      ? backup?.destinations?.find(({ storage }) => storage === destination)
      : backup;
    return summary?.restorable ?? [];
  };
  await stack.until(
    async () => (await ranges()).some(({ to }) => Date.parse(to) > time),
    'a restorable range',
  );
}

test('a running application continues with its data, its password and its CA', {
  timeout: 900_000,
}, async () => {
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-own-data-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const lost = await install(directory);
  await lost.run('wait', 'mongodbusers', 'app', '--for', 'Ready', '--timeout', '5m');
  const client = await lost.connect('shop', 'app');
  onTestFinished(() => client.close());
  const orders = client.db('shop').collection('orders');
  await untilRestorable(lost);
  await orders.insertOne({ item: 'rope' });
  await untilRestorable(lost);
  await lost.stop();

  const stack = await install(directory, 'a mistyped password');
  await stack.until(
    async () => (await stack.status('shop'))['blocks']?.[0]?.reason === 'DataSourceUnavailable',
    'the block',
  );
  expect((await stack.status('shop'))['members']).not.toContainEqual(
    expect.objectContaining({ state: 'PRIMARY' }),
  );
  await applyPassword(stack);
  await expect
    .poll(() => orders.insertOne({ item: 'chalk' }), { timeout: 480_000 })
    .toMatchObject({ acknowledged: true });
  expect(await orders.distinct('item')).toEqual(['chalk', 'rope']);
  await untilRestorable(stack);
});

test('if the main storage has been replaced by an empty one, the data returns from the copy', async () => {
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-own-data-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const lost = await install(`${directory}/lost`, undefined, `${directory}/copy`);
  await lost.run('wait', 'mongodbusers', 'app', '--for', 'Ready', '--timeout', '5m');
  const client = await lost.connect('shop', 'app');
  onTestFinished(() => client.close());
  const orders = client.db('shop').collection('orders');
  await orders.insertOne({ item: 'rope' });
  await untilRestorable(lost, 'copy');
  await lost.stop();

  const stack = await install(`${directory}/new`, undefined, `${directory}/copy`);
  await expect.poll(() => orders.distinct('item'), { timeout: 300_000 }).toEqual(['rope']);
  await untilRestorable(stack, 'disk');
});

test('a database with two histories offers a restore of each, and starts with the chosen one', async () => {
  const stack = await startWithoutPbm();
  onTestFinished(() => stack.stop());
  for (const id of [1, 2]) {
    // A database that gets its backups later does not search for earlier ones.
    const earlier = await Database.create(stack, 'shop', {
      ...SPEC,
      dataSource: undefined,
      backup: undefined,
    });
    await earlier.change(windowPolicy());
    await insert(earlier, 'shop.orders', [id]);
    await untilRestorable(stack);
    await earlier.delete();
  }
  const db = new Database(stack, 'shop', { ...SPEC, version: MONGODB_6 });
  await db.apply({});
  expect(await db.blocked('DataSourceUnavailable')).toContain('several databases had this name');
  const { remedies = [] } = (await db.status()) as MongoDBStatus;
  expect(remedies.map(({ action }) => action)).toEqual(['RestoreBackup', 'RestoreBackup', 'AcceptDataLoss']);
  const choose = () => stack.run(...remedies[1]!.command!.split(' ').slice(1), '--yes');
  await expect(choose()).rejects.toThrow('set spec.version to "7.0"');
  await db.apply({ version: MONGODB_7 });
  await choose();
  await db.ready();
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});
