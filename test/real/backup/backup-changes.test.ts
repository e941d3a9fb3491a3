/** Backups keep working while a replica set or a sharded cluster changes. */
import { mkdirSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { kill, LONG, Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: 5 * LONG, hookTimeout: 4 * LONG });

const backup = { storage: 'disk', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } };
const maintenance = { interruption: 'Allowed' };
let stack: Stack;
let folder: string;

beforeAll(async () => {
  stack = await Stack.start({ env: await pbmEnvironment() });
  folder = path.join(stack.dir, 'disk');
  mkdirSync(folder);
  await stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: folder }));
});
afterAll(() => stack?.stop());

async function oplogReachesNow(backups: Backups): Promise<void> {
  const now = Date.now();
  await backups.untilSummary(({ restorable }) => restorable.some(({ to }) => Date.parse(to) > now));
}

test.concurrent('A13.4 replica set: password rotation, a TLS change, an upgrade and scaling', async () => {
  const security = { tls: { mode: 'disabled' } };
  const database = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 1,
    version: '7.0',
    maintenance,
    security,
    backup,
  });
  const backups = new Backups(database);
  await oplogReachesNow(backups);
  await database.operate({ type: 'RotateUsers' });
  await backups.take('rotated');
  await database.change({ security: { tls: { mode: 'requireTLS' } } });
  await database.change({ version: '8.0' });
  await oplogReachesNow(backups);
  await database.change({ members: 3 });
  expect((await backups.take('changed')).mongodbVersion).toMatch(/^8\.0\./);
  expect(await backups.agents()).toHaveLength(3);
  await database.change({ members: 1 });
  await oplogReachesNow(backups);
  await database.change({ backup: { ...backup, enabled: false } });
  await stack.until(async () => (await backups.agents()).length === 0, 'pbm-agent stopped');
  await database.delete();
});

test.concurrent('A14.1 sharded cluster: a new shard gets a new base, and a failed backup leaves the balancer on', async () => {
  const counts = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
  const database = await Database.create(stack, 'events', {
    type: 'ShardedCluster',
    ...counts,
    maintenance,
    backup,
  });
  const backups = new Backups(database);
  const first = await backups.untilSummary(({ lastSuccessful }) => lastSuccessful !== undefined);
  await database.change({ shardCount: 2 });
  const { lastSuccessful } = await backups.untilSummary(
    (summary) => summary.lastSuccessful?.name !== first.lastSuccessful?.name,
  );
  const base = await backups.finished(lastSuccessful?.name ?? '');
  expect(base.replicaSets).toHaveLength(3);
  await oplogReachesNow(backups);

  const balancer = (mode: string): Promise<void> =>
    stack.until(
      async () => (await database.command({ balancerStatus: 1 }))['mode'] === mode,
      `balancer ${mode}`,
    );
  await backups.request('killed');
  await balancer('off');
  for (const pid of await backups.agents()) kill(pid);
  expect((await backups.finished('killed')).state).toBe('Failed');
  await balancer('full');

  await database.delete();
  const files = readdirSync(folder, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  );
  expect(files.filter(({ parentPath }) => parentPath.includes('/events-'))).toEqual([]);
});
