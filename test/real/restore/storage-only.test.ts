/** A recovery by import and clone after everything except the bucket is lost. The tests build on each other. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { applyS3Storage, Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { read } from '../../support/pages.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { contents, insert, range, timeBetweenMarks } from '../../support/restores.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack } from '../../support/stack.ts';

const EXAMPLE = 'examples/backup.yaml';
const SHOP = parseAllDocuments(read(EXAMPLE)).at(-1)?.toJS();
SHOP.spec.version = MONGODB_7;
SHOP.spec.backup = { storage: 'local', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } };

let s3: TestS3;
let stack: Stack;
let base: string;

async function install(): Promise<void> {
  stack = await Stack.up(['--bin-dir', MONGODB_DIR], await pbmEnvironment());
  await applyPassword(stack);
  await applyS3Storage(stack, s3, 'local', ENCRYPTION);
}

const apply = (document: unknown) => stack.belay(['apply', '-f', '-', '--wait'], JSON.stringify(document));
const applyUser = (username: string, spec = {}) =>
  apply(
    documentOf('MongoDBUser', username, {
      username,
      db: 'admin',
      mongodbResourceRef: { name: 'shop' },
      roles: [{ name: 'read', db: 'shop' }],
      ...spec,
    }),
  );

async function withLogin<T>(user: string, work: (client: MongoClient) => Promise<T>): Promise<T> {
  const client = new MongoClient((await stack.run('connect', 'shop', '--user', user, '--print')).trim());
  return work(client).finally(() => client.close());
}

const ordersSeenBy = (user: string): Promise<number> =>
  withLogin(user, (client) => client.db('shop').collection('orders').countDocuments());

beforeAll(async () => {
  s3 = await startS3();
  await install();
  const db = await Database.create(stack, 'shop', SHOP.spec);
  base = await nextBackup(db);
  expect(await applyUser('early')).toMatchObject({ code: 0 });
  await withLogin('userAdmin', (client) =>
    client.db('admin').command({ createUser: 'manual', pwd: 'own-secret', roles: [] }),
  );
  await stack.run('backup', 'create', 'shop', '--type', 'logical', '--name', 'before-migration');
  expect(await applyUser('late')).toMatchObject({ code: 0 });
  await insert(db, 'shop.orders', range(100));
  await timeBetweenMarks(db, 'before-migration');
  await stack.stop();
  await install();
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('an import and a clone return the last saved write and the names of the backups', async () => {
  const file = path.join(stack.dir, 'shop.json');
  writeFileSync(file, JSON.stringify(SHOP));
  const commands = [
    ['backup list --storage local', 'not imported yet; run: belay backup import local -n default'],
    ['backup import local --original-names', 'before-migration'],
    [`restore clone shop shop --time latest -f ${file}`, 'mongodb/shop Ready: cloned from backup'],
  ] as const;
  for (const [command, output] of commands) {
    const { code, out, err } = await stack.belay(command.split(' '));
    expect([code, out + err]).toEqual([0, expect.stringContaining(output)]);
    expect(err).not.toContain('may be missing');
  }
  expect(await contents(new Database(stack, 'shop', {}))).toEqual({
    'shop.orders': range(100),
    'shop.marks': [1, 2],
  });
  expect(await stack.object('backups', base)).toMatchObject({ spec: { type: 'snapshot' } });
});

test('the old documents apply unchanged, and users from before and after the backup can log in', async () => {
  expect(await apply(SHOP)).toMatchObject({ code: 0 });
  for (const user of ['early', 'late']) {
    expect(await applyUser(user)).toMatchObject({ code: 0 });
    expect(await ordersSeenBy(user)).toBe(100);
  }
});

test('a user that was never declared fails the wait, and the advice works', async () => {
  expect(await applyUser('manual')).toMatchObject({
    code: 3,
    err: expect.stringContaining('a new password'),
  });
  expect((await stack.belay(['connect', 'shop', '--user', 'manual', '--print'])).err).toContain(
    'may not work',
  );
  await stack.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'new' },
    stringData: { password: 'new-secret' },
  });
  expect(await applyUser('manual', { passwordSecretKeyRef: { name: 'new' } })).toMatchObject({ code: 0 });
  expect(await ordersSeenBy('manual')).toBe(100);
});

test('the recovered database is backed up again', async () => {
  expect(await new Backups(new Database(stack, 'shop', {})).condition('Configured')).toContain(
    'the last good backup',
  );
});

test('belay up exits after the database is deleted', async () => {
  await stack.run('delete', 'mongodb', 'shop', '--yes');
  stack.server.process.kill('SIGTERM');
  expect(await once(stack.server.process, 'exit')).toEqual([0, null]);
});
