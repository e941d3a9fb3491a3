/** Clients try replaced passwords on every member, throughout a restore of each kind. */
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Backup } from '../../../src/model/kinds/backup.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { withDeployment } from '../../support/comparison/deployment.ts';
import { Database, type Fields } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { writePhysicalBackup } from '../../support/physicalBackup.ts';
import { backUp, contents, insert, restore } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

type Auth = { readonly username: string; readonly password: string };

let stack: Stack;
let db: Database;
let ports: readonly number[];
let physical: string;
let current: Auth | undefined;
const replaced: Auth[] = [];

async function accepts(port: number, auth: Auth): Promise<boolean> {
  const options = { auth, directConnection: true, serverSelectionTimeoutMS: 1_000 };
  const client = new MongoClient(`mongodb://127.0.0.1:${port}`, options);
  return client
    .connect()
    .then(
      () => true,
      () => false,
    )
    .finally(() => client.close());
}

async function untilAccepted(auth: Auth): Promise<void> {
  for (const port of ports) await stack.until(() => accepts(port, auth), `a login on port ${port}`);
}

async function systemLogin(): Promise<Auth> {
  const { connectionString } = await db.login('databaseAdmin');
  const { username, password } = new URL(connectionString.replace(/@.*/, '@host'));
  return { username, password: decodeURIComponent(password) };
}

async function setPassword(password: string): Promise<void> {
  await stack.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'reader' },
    stringData: { password },
  });
  if (current !== undefined) replaced.push(current);
  current = { username: 'reader', password };
}

beforeAll(async () => {
  stack = await startWithPassword();
  // A physical restore starts mongod several times, beside the clients.
  stack.patience *= 2;
  const version = MONGODB;
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version,
    security: { tls: { mode: 'disabled' } },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  ports = (await db.members()).map(({ port }) => port!);
  await setPassword('first-password');
  await stack.apply(
    documentOf('MongoDBUser', 'reader', {
      mongodbResourceRef: { name: db.name },
      username: 'reader',
      db: 'admin',
      passwordSecretKeyRef: { name: 'reader', key: 'password' },
      roles: [{ name: 'read', db: 'shop' }],
    }),
  );
  await untilAccepted(current!);
  await insert(db, 'shop.items', [1]);
  await backUp(db, 'logical');
  await new Backups(db).take('snapshot', { type: 'snapshot' });
  await withDeployment(db, ({ sets }) => writePhysicalBackup(db, sets[0]!.members[1]!.client, 'logical'));
  const imported = await stack.server.api.request(
    'POST',
    '/api/v1/namespaces/default/backupstorages/disk/import',
  );
  physical = (imported as { items: Backup[] }).items[0]!.metadata.name;
  const admin = await systemLogin();
  await untilAccepted(admin);
  replaced.push(admin);
  await db.operate({ type: 'RotateUsers' });
});
afterAll(() => stack?.stop());

test.each<[string, () => Fields]>([
  ['snapshot', () => ({ backup: 'snapshot' })],
  ['undo', () => ({ undo: 'snapshot' })],
  ['logical', () => ({ backup: 'logical' })],
  ['physical', () => ({ backup: physical })],
])('%s: no member accepts a replaced password, and all end with the current one', async (name, spec) => {
  await setPassword(`before-${name}`);
  await untilAccepted(current!);
  // The first two are in the backups, and the third is in the data that the first restore keeps.
  const tried = name === 'undo' ? replaced.slice(2) : replaced.slice(0, 2);
  const accepted = new Set<string>();
  let restoring = true;
  const probes = ports.map(async (port) => {
    for (; restoring; await sleep(200))
      for (const auth of tried) if (await accepts(port, auth)) accepted.add(`${auth.username} on ${port}`);
  });
  await restore(db, name, spec()).finally(() => {
    restoring = false;
    return Promise.all(probes);
  });
  expect([...accepted]).toEqual([]);
  await untilAccepted(current!);
  await untilAccepted(await systemLogin());
  expect(await contents(db)).toEqual({ 'shop.items': [1] });
});
