// @module-tag nightly
/** Clients try replaced passwords and a deleted user on every member, throughout a restore of each kind. */

import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Backup } from '../../../src/model/kinds/backup.ts';
import { SYSTEM_USERNAMES } from '../../../src/model/kinds/user.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { withDeployment } from '../../support/comparison/deployment.ts';
import { Database, type Fields } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { writePhysicalBackup } from '../../support/physicalBackup.ts';
import { backUp, clone, contents, insert, ONE_MEMBER, readAdmin, restore } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

type Auth = { readonly username: string; readonly password: string };

let stack: Stack;
let db: Database;
let ports: readonly number[];
let physical: string;
let current: Auth | undefined;
const replaced: Auth[] = [];
const [FORMER, MANUAL, STEADY] = ['former', 'manual', 'steady'].map((username) => ({
  username,
  password: `${username}-password`,
})) as [Auth, Auth, Auth];
const WITHOUT_TLS = { security: { tls: { mode: 'disabled' } } };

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

async function declare({ username, password }: Auth, database = db.name): Promise<void> {
  const name = `${database}-${username}`;
  await stack.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData: { password } });
  const spec = {
    username,
    passwordSecretKeyRef: { name, key: 'password' },
    roles: [{ name: 'read', db: 'shop' }],
  };
  await stack.apply(documentOf('MongoDBUser', name, { mongodbResourceRef: { name: database }, ...spec }));
  await stack.untilPhase(name, 'Ready', 'default', 'mongodbusers');
}

/** The logins that a member has accepted during the work or after it. */
async function acceptedDuring(
  on: readonly number[],
  tried: readonly Auth[],
  work: () => Promise<unknown>,
): Promise<string[]> {
  const accepted = new Set<string>();
  let working = true;
  const probes = on.map(async (port) => {
    for (let last = false; !last; await sleep(200)) {
      last = !working;
      for (const auth of tried) if (await accepts(port, auth)) accepted.add(`${auth.username} on ${port}`);
    }
  });
  await work().finally(() => {
    working = false;
    return Promise.all(probes);
  });
  return [...accepted];
}

const usersIn = async (database: Database): Promise<string[]> =>
  (await readAdmin(database, 'system.users'))
    .map(({ user }) => user)
    .filter((user) => !SYSTEM_USERNAMES.includes(user))
    .sort();

beforeAll(async () => {
  stack = await startWithPassword();
  // A physical restore starts mongod several times, beside the clients.
  stack.patience *= 2;
  const version = MONGODB;
  db = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version,
    ...WITHOUT_TLS,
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
  for (const auth of [FORMER, STEADY]) await declare(auth);
  const userAdmin = await stack.connect(db.name, 'userAdmin');
  await userAdmin
    .db('admin')
    .command({ createUser: MANUAL.username, pwd: MANUAL.password, roles: [] })
    .finally(() => userAdmin.close());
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
  await stack.run('delete', 'mongodbuser', 'orders-former');
});
afterAll(() => stack?.stop());

test.each<[string, () => Fields]>([
  ['snapshot', () => ({ backup: 'snapshot' })],
  ['undo', () => ({ undo: 'snapshot' })],
  ['logical', () => ({ backup: 'logical' })],
  ['physical', () => ({ backup: physical })],
])(
  '%s: no member accepts a replaced password or a deleted user, and all end with the current one',
  async (name, spec) => {
    await setPassword(`before-${name}`);
    await untilAccepted(current!);
    // The first two are in the backups, and the third is in the data that the first restore keeps.
    const tried = name === 'undo' ? replaced.slice(2) : replaced.slice(0, 2);
    expect(await acceptedDuring(ports, [...tried, FORMER], () => restore(db, name, spec()))).toEqual([]);
    expect(await usersIn(db)).toEqual(['app', 'manual', 'reader', 'steady']);
    await untilAccepted(current!);
    await untilAccepted(await systemLogin());
    expect(await contents(db)).toEqual({ 'shop.items': [1] });
  },
);

test('the plan names the deleted and the undeclared user', async () => {
  const { out, err } = await stack.belay(['restore', 'create', 'orders', '--backup', 'snapshot', '--plan']);
  expect(out + err).toMatch(/stay deleted: admin\.former;/);
  expect(out + err).toMatch(/without a MongoDBUser .*: admin\.manual$/m);
});

test.each(['snapshot', 'logical'])(
  'a clone of the %s backup has only the current logins of its source',
  async (backup) => {
    const copy = await clone(stack, `copy-${backup}`, {
      ...ONE_MEMBER,
      ...WITHOUT_TLS,
      dataSource: { backup },
    });
    const { port } = await copy.member({});
    const logins = [STEADY, MANUAL, FORMER, replaced[0]!];
    expect(await Promise.all(logins.map((auth) => accepts(port!, auth)))).toEqual([true, true, false, false]);
    await stack.run('delete', 'mongodb', copy.name, '--yes');
  },
);

test("staging never accepts production's passwords, unless the restore asks for its users", async () => {
  const staging = await Database.create(stack, 'staging', { ...ONE_MEMBER, ...WITHOUT_TLS });
  const own = { username: 'steady', password: 'staging-password' };
  await declare(own, 'staging');
  const port = (await staging.member({})).port!;
  for (const backup of ['snapshot', 'logical', physical]) {
    const refresh = () => restore(staging, `refresh-${backup}`, { backup });
    expect(
      await acceptedDuring([port], [STEADY, MANUAL, FORMER, ...replaced.slice(0, 2)], refresh),
      backup,
    ).toEqual([]);
    expect(await usersIn(staging)).toEqual(['app', 'steady']);
    expect(await accepts(port, own)).toBe(true);
  }
  await stack.run('restore', 'create', 'staging', '--backup', 'snapshot', '--users', '--yes');
  expect(await Promise.all([own, MANUAL, FORMER].map((auth) => accepts(port, auth)))).toEqual([
    true,
    true,
    true,
  ]);
});
