/** Backups under failures, on real mongod, PBM and S3. The tests build on each other. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import type { BackupStatus } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { applyKeys, applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';
import { kill, LONG, Stack } from '../../support/stack.ts';
import { runStorageCommand } from '../../support/storageCommands.ts';

vi.setConfig({ testTimeout: 3 * LONG, hookTimeout: 4 * LONG });

const SPEC = {
  type: 'ReplicaSet',
  members: 1,
  maintenance: { interruption: 'Allowed' },
  backup: { storage: 'main', schedules: PBM_SCHEDULES },
};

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

describe('mistakes and killed processes:', () => {
  const site = useSite();
  const stored = async (): Promise<number> =>
    (await site.s3.keys()).filter((key) => key.endsWith('.pbm.json')).length;

  test('A13.1 a running and a queued backup are cancelled', async () => {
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
    expect(await backups.cancel('running')).toMatchObject({ status: { state: 'Cancelled' } });
  });

  test('BKP-08 pbm-agent is killed; the backup fails with the cause, and the next succeeds', async () => {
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
  });

  test('A2.7 the agent is killed; the backup succeeds once', async () => {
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

  test('wrong keys fail a backup with the reason, and lose no earlier one', async () => {
    const { stack, backups, s3 } = site;
    await backups.take('before-keys');
    await applyKeys(stack, 'main', s3.accessKeyId, 'not-the-key');
    await backups.condition('StorageAccessDenied');
    await expect(backups.take('denied')).rejects.toThrow('BackupStorage main');
    await applyKeys(stack, 'main', s3.accessKeyId, s3.secretAccessKey);
    await expectComplete(site, await backups.take('after-keys'));
    await expectComplete(site, await backups.finished('before-keys'));
  });

  test('A14.1 DEL-09 deleting the database waits for the storage, then removes its backups', async () => {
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
  });
});
