/** Backups under failures, on real mongod, PBM and S3. Each group has its own stack and can be selected with -t. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { applyKeys, applyS3Storage, Backups, documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { has, kill, LONG, Stack } from '../../support/stack.ts';
import { runStorageCommand } from '../../support/storageCommands.ts';

vi.setConfig({ testTimeout: 3 * LONG, hookTimeout: 4 * LONG });

const SPEC = {
  type: 'ReplicaSet',
  members: 1,
  maintenance: { interruption: 'Allowed' },
  backup: { storage: 'main', schedules: PBM_SCHEDULES },
};
const IN_ORDER = { concurrent: false };

const fill = (database: Database): Promise<unknown> =>
  database.withClient((client) =>
    client
      .db('live')
      .collection('writes')
      .insertMany(Array.from({ length: 100 }, () => ({ bytes: randomBytes(100_000) }))),
  );

interface Site {
  stack: Stack;
  s3: TestS3;
  database: Database;
  backups: Backups;
}

function useSite(): Site {
  const site = {} as Site;
  beforeAll(async () => {
    site.s3 = await startS3();
    site.stack = await Stack.start({ env: await pbmEnvironment() });
    await applyS3Storage(site.stack, site.s3, 'main');
    site.database = await Database.create(site.stack, 'orders', SPEC);
    site.backups = new Backups(site.database);
    await fill(site.database);
  });
  afterAll(() => Promise.all([site.stack?.stop(), site.s3?.close()]));
  return site;
}

/** Freezes the storage as soon as the backup has written to it, so that it cannot finish. */
async function startAndStall({ stack, backups, s3 }: Site, name: string): Promise<void> {
  const before = await s3.keys();
  await backups.request(name);
  await stack.until(
    async () => (await s3.keys()).some((key) => key.includes('/orders/') && !before.includes(key)),
    `${name} writes`,
  );
  s3.freeze(true);
}

async function expectComplete({ s3 }: Site, status: BackupStatus): Promise<void> {
  expect(status.state, status.message).toBe('Succeeded');
  const verified = await runStorageCommand(
    { kind: 'verify', storage: s3.storage(status.prefix), backup: status.pbmName ?? '' },
    60_000,
  );
  expect(verified).toMatchObject({ ok: true, namespaces: expect.arrayContaining(['live.writes']) });
}

describe.concurrent('mistakes and killed processes:', () => {
  const site = useSite();
  const stored = async (): Promise<number> =>
    (await site.s3.keys()).filter((key) => key.endsWith('.pbm.json')).length;

  test('A13.1 a running and a queued backup are cancelled', IN_ORDER, async () => {
    const { stack, backups, database, s3 } = site;
    await startAndStall(site, 'running');
    await backups.request('waiting');
    await backups.until('waiting', ({ message }) => message === 'waiting for backup running');
    await backups.cancel('waiting');
    await backups.cancel('running');
    await database.withClient(
      (client) =>
        stack.until(
          async () =>
            (await client.db('admin').collection('pbmCmd').countDocuments({ cmd: 'cancelBackup' })) > 1,
          'PBM is told to cancel',
        ),
      'backup',
    );
    s3.freeze(false);
    expect((await backups.finished('waiting')).state).toBe('Cancelled');
    expect((await backups.finished('running')).state).toBe('Cancelled');
    await expect(backups.cancel('running')).rejects.toThrow('has ended');
  });

  test('a maintenance task gets its turn between two backups', IN_ORDER, async () => {
    const { stack, backups } = site;
    const task = async (): Promise<string> =>
      JSON.stringify(await stack.object('maintenancetasks', 'kernel'));
    await backups.request('before-task');
    await backups.request('after-task');
    await backups.until('before-task', ({ state }) => state === 'Running');
    await stack.apply(
      documentOf('MaintenanceTask', 'kernel', { groups: [{ actions: [{ scope: { host: 'local' } }] }] }),
    );
    await stack.until(
      async () => (await task()).includes('backup before-task'),
      'the task waits for the backup',
    );
    await backups.until('after-task', ({ message }) => message === 'waiting for maintenance task kernel');
    await stack.run('maintenance', 'refresh', 'kernel');
    await backups.untilDatabase(({ members }) => members[0]?.maintenance?.task === 'kernel');
    await stack.run('maintenance', 'drop', 'kernel');
    await expectComplete(site, await backups.finished('after-task'));
  });

  test('A2.7 the control plane is killed; the backup succeeds once', IN_ORDER, async () => {
    const { stack, backups } = site;
    const before = await stored();
    await backups.request('server');
    await backups.until('server', ({ state }) => state === 'Running');
    stack.server.process.kill('SIGKILL');
    await once(stack.server.process, 'exit');
    stack.server = await stack.startServer('server');
    await expectComplete(site, await backups.finished('server'));
    expect(await stored()).toBe(before + 1);
  });

  test(
    'BKP-08 pbm-agent is killed; the backup fails with the cause, and the next succeeds',
    IN_ORDER,
    async () => {
      const { backups, database, s3 } = site;
      await startAndStall(site, 'pbm');
      for (const pid of await backups.agents()) kill(pid);
      s3.freeze(false);
      const failed = await backups.finished('pbm');
      expect(failed.state).toBe('Failed');
      expect(await backups.condition('LastBackupFailed')).toMatch(/pbm-agent.*SIGKILL/);
      expect((await database.status()).phase).toBe('Ready');
      await expectComplete(site, await backups.take('after-pbm'));
      await backups.delete('pbm');
      expect((await s3.keys()).join()).not.toContain(failed.pbmName);
    },
  );

  test('A2.7 the agent is killed; the backup succeeds once', IN_ORDER, async () => {
    const { stack, backups } = site;
    const before = await stored();
    await backups.start('agent');
    const agent = stack.agents.get('local')!;
    agent.kill('SIGKILL');
    await once(agent, 'exit');
    await stack.startAgent('local');
    await expectComplete(site, await backups.finished('agent'));
    expect(await stored()).toBe(before + 1);
  });

  test(
    'the storage is killed; the backup fails, and the next one waits for the storage',
    IN_ORDER,
    async () => {
      const { backups, s3 } = site;
      await startAndStall(site, 'storage');
      await s3.stop();
      expect(await backups.finished('storage')).toMatchObject({
        state: 'Failed',
        message: expect.stringMatching(/connection refused/),
      });
      await backups.condition('StorageUnavailable');
      await backups.request('after-storage');
      await backups.until(
        'after-storage',
        ({ state, message = '' }) => state === 'Waiting' && message.includes('BackupStorage main'),
      );
      await s3.start();
      await expectComplete(site, await backups.finished('after-storage'));
    },
  );

  test('wrong keys fail a backup with the reason, and lose no earlier one', IN_ORDER, async () => {
    const { stack, backups, s3 } = site;
    await backups.take('before-keys');
    await applyKeys(stack, 'main', s3.accessKeyId, 'not-the-key');
    await backups.condition('StorageAccessDenied');
    await expect(backups.take('denied')).rejects.toThrow('BackupStorage main');
    await applyKeys(stack, 'main', s3.accessKeyId, s3.secretAccessKey);
    await expectComplete(site, await backups.take('after-keys'));
    await expectComplete(site, await backups.finished('before-keys'));
  });

  test('an emptied bucket marks its backups Missing, and takes new ones', IN_ORDER, async () => {
    const { stack, backups, s3 } = site;
    await backups.take('lost');
    await s3.empty();
    // A change of the BackupStorage brings the periodic check forward.
    const { spec } = (await stack.object('backupstorages', 'main'))!;
    await stack.apply({
      ...documentOf('BackupStorage', 'main', {}),
      spec,
      metadata: { name: 'main', annotations: { check: '1' } },
    });
    expect(await backups.condition('LastBackupMissing')).toContain('no longer at');
    expect((await backups.untilSummary(() => true)).lastSuccessful).toBeUndefined();
    await expectComplete(site, await backups.take('after-loss'));
    await backups.delete('lost');
  });

  test(
    'A14.1 DEL-09 deleting the database waits for the storage, then removes its backups',
    IN_ORDER,
    async () => {
      const { stack, backups, database, s3 } = site;
      await backups.start('interrupted');
      await applyKeys(stack, 'main', s3.accessKeyId, 'not-the-key');
      await stack.server.api.request('DELETE', objectPath('mongodb', 'default', 'orders'), {
        query: { deleteBackups: 'true' },
      });
      expect(await database.blocked('BackupCleanup')).toContain('--keep-backups');
      await applyKeys(stack, 'main', s3.accessKeyId, s3.secretAccessKey);
      await stack.untilGone('orders');
      await expect.poll(() => s3.keys()).toEqual([]);
      expect(await stack.server.api.get(objectPath('backups', 'default'))).toMatchObject({ items: [] });
    },
  );
});

describe.concurrent('schedules:', () => {
  const site = useSite();

  test('A11.2 overlapping ones run in turn, and retention moves the point-in-time window', async () => {
    const { backups, database, s3 } = site;
    const schedules = ['a', 'b'].map((name) => ({ name, cron: '* * * * *', keep: 1, type: 'logical' }));
    await database.change({
      backup: { storage: 'main', schedules, pitr: { enabled: true, oplogSpan: '3s' } },
    });
    const runOf = async (schedule: string): Promise<string> =>
      (await backups.untilSummary(({ running = '' }) => running.startsWith(`orders-${schedule}-`))).running ??
      '';
    const names = await Promise.all([runOf('a'), runOf('b')]);
    const runs = await Promise.all(names.map((name) => backups.finished(name)));
    expect(runs).toMatchObject([{ state: 'Succeeded' }, { state: 'Succeeded' }]);
    await backups.untilSummary(({ restorable }) => restorable.length > 0);
    const [chunk = ''] = (await s3.keys()).filter((key) => key.includes('/pbmPitr/')).sort();
    for (const name of names) await backups.gone(name);
    await site.stack.until(async () => (await s3.keys(chunk)).length === 0, `${chunk} pruned`);
    for (const { pbmName } of runs) expect((await s3.keys()).join()).not.toContain(pbmName);
    expect((await backups.untilSummary(() => true)).restorable).not.toEqual([]);
  });
});

describe.concurrent('full storage:', () => {
  test.skipIf(!has('unshare', '-rm', 'true'))(
    'the backup fails and the earlier one stays (needs mount namespaces)',
    async ({ onTestFinished }) => {
      const stack = await Stack.start({ env: await pbmEnvironment(), agents: [] });
      onTestFinished(() => stack.stop());
      const folder = path.join(stack.dir, 'small');
      mkdirSync(folder);
      await stack.startAgent('local', {
        prefix: ['unshare', '-rm', 'sh', '-c', 'mount -t tmpfs -o size=2m tmpfs "$0" && exec "$@"', folder],
      });
      await stack.apply(documentOf('BackupStorage', 'main', { type: 'Filesystem', path: folder }));
      const database = await Database.create(stack, 'orders', SPEC);
      const backups = new Backups(database);
      await backups.take('small');
      await fill(database);
      await expect(backups.take('large')).rejects.toThrow('no space left');
      await backups.delete('large');
      expect(await backups.condition('Configured')).toContain('the last good backup is small');
    },
  );
});
