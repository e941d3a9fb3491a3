// @module-tag restore
/**
 * Opens what Belay 0.2.0 stores: the store, an agent's directory, a storage and a state backup. The tests run in order.
 * restore-ranges.test.ts restores its backups.
 */
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { BackupStorage } from '../../../src/model/index.ts';
import { documentOf, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { installRelease } from '../../support/release.ts';
import { backUp, insert, ONE_MEMBER } from '../../support/restores.ts';
import { Stack, terminate } from '../../support/stack.ts';

/** Nothing but an unchanged configuration keeps these members from restarting. */
const RESTARTABLE = { maintenance: { interruption: 'Allowed' } };
/** Time for an unwanted restart to begin. */
const OBSERVE_MILLIS = 3_000;

let stack: Stack;
let orders: Database;
let sharded: Database;
let pids: readonly number[];

const at = (name: string): string => path.join(stack.dir, name);

async function expectUnchanged(): Promise<void> {
  for (const db of [orders, sharded]) {
    await db.change({});
    await expect
      .poll(
        () =>
          stack.server.api.request('POST', '/api/v1/apply', {
            body: db.document(),
            query: { dryRun: 'plan' },
          }),
        {
          timeout: 60_000,
          interval: 500,
        },
      )
      .toMatchObject({ converges: true, steps: [], waits: [] });
  }
  await setTimeout(OBSERVE_MILLIS);
  expect(stack.mongods()).toEqual(pids);
}

beforeAll(async () => {
  stack = await Stack.start({ executable: await installRelease('0.2.0'), env: await pbmEnvironment() });
  mkdirSync(at('backups'));
  await stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: at('backups') }));
  [orders, sharded] = await Promise.all([
    Database.create(stack, 'orders', {
      ...ONE_MEMBER,
      ...RESTARTABLE,
      resources: { memory: '1Gi' },
      security: { tls: { additionalCertificateDomains: ['shop.test'] } },
      backup: { storage: 'disk', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } },
    }),
    Database.create(stack, 'sharded', {
      ...RESTARTABLE,
      type: 'ShardedCluster',
      version: MONGODB_8,
      shardCount: 1,
      mongodsPerShardCount: 1,
      configServerCount: 1,
      mongosCount: 1,
    }),
  ]);
  await insert(orders, 'shop.items', [1]);
  await backUp(orders, 'old');
  await stack.run('state', 'backup', at('state.db'), '--data', at('server'));
  pids = stack.mongods();
  expect(pids).toHaveLength(4);
});
afterAll(() => stack?.stop());

test('the upgrade keeps locks and audit records, and restarts no member', async () => {
  await stack.run('maintenance', 'create', '--host', 'local', '--name', 'held', '--mode', 'force', '--wait');
  const kept = () =>
    Promise.all(
      ['maintenancetasks/held', 'audit?type=change'].map((route) =>
        stack.server.api.get<object>(`/api/v1/${route}`),
      ),
    );
  const before = await kept();
  await stack.upgrade();
  expect(await kept()).toMatchObject(before);
  await stack.run('maintenance', 'drop', 'held');
  await expectUnchanged();
});

test('its storage gets a marker from the host that sees the backups', async () => {
  const { identity, missing } = await untilStatus<NonNullable<BackupStorage['status']>>(
    stack,
    'backupstorages',
    'disk',
    (status) => status.identity !== undefined,
  );
  expect([identity?.confirmed, missing]).toEqual([true, []]);
  expect(readdirSync(at('backups'))).toContain(identity?.marker);
});

test('ca.pem verifies the databases', async () => {
  for (const db of [orders, sharded]) {
    await using client = await stack.connect(db.name, 'clusterAdmin', {
      ca: undefined,
      tlsCAFile: at('server/ca.pem'),
    });
    expect(await client.db().command({ ping: 1 })).toMatchObject({ ok: 1 });
  }
});

test('its state backup is restored under the running members', async () => {
  await terminate(stack.server.process);
  const key = ['--master-key-file', at('master.key')];
  renameSync(at('server/master.key'), at('master.key'));
  rmSync(at('server'), { recursive: true });
  await stack.run('state', 'restore', at('state.db'), '--data', at('server'), ...key);
  stack.server = await stack.startServer('server', { args: key });
  await expectUnchanged();
});
