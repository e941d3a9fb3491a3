// @module-tag restore
/** A filesystem storage that some hosts have not mounted. The tests build on each other. */
import { execSync } from 'node:child_process';
import { mkdirSync, readdirSync, renameSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { BackupStorage } from '../../../src/model/index.ts';
import { Backups, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killHost } from '../../support/hosts.ts';
import { canMount, Mounts } from '../../support/mounts.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { contents, insert, ONE_MEMBER, restore, timeBetweenMarks } from '../../support/restores.ts';
import { nextBackup, startWithPassword } from '../../support/snapshotRestores.ts';
import type { Stack } from '../../support/stack.ts';

type StorageStatus = NonNullable<BackupStorage['status']>;

const SNAPSHOT = { type: 'snapshot' };

let stack: Stack;
let mounts: Mounts;
let database: Database;
let backups: Backups;

const untilStorage = (reached: (status: StorageStatus) => boolean): Promise<StorageStatus> =>
  untilStatus(stack, 'backupstorages', 'disk', reached);

async function start(hosts: Readonly<Record<string, boolean>>, spec: Record<string, unknown>): Promise<void> {
  stack = await startWithPassword([]);
  mounts = new Mounts(stack);
  for (const [host, mounted] of Object.entries(hosts)) await mounts.startHost(host, { mounted });
  database = await Database.create(stack, 'orders', spec);
  backups = new Backups(database);
}

describe.runIf(canMount())('three members', () => {
  let lost: string;

  // The host without the mount is the first to check the new storage.
  beforeAll(() =>
    start(
      { db3: false, db1: true, db2: true },
      {
        ...ONE_MEMBER,
        members: 3,
        backup: { storage: 'disk', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } },
      },
    ),
  );
  afterAll(() => stack?.stop());

  test('a new storage is the directory that most hosts share, and the other host is named', async () => {
    expect(await backups.condition('StorageNotMounted')).toContain('host db3 does not see the marker');
    expect(await backups.finished(await nextBackup(database))).toHaveProperty('snapshot');
    const status = await untilStorage(({ identity }) => identity?.confirmed === true);
    expect(status).toMatchObject({ phase: 'Ready', hostsWithoutMarker: ['db3'], missing: [] });
    expect(mounts.localFiles('db3')).toEqual([]);
    mounts.regain('db3');
    await backups.condition('Configured');
    await untilStorage(({ warnings }) => warnings.length === 0);
  });

  test('a host that loses the mount gets no snapshot, no logical backup and no oplog', async () => {
    const { snapshot } = await backups.take('first', SNAPSHOT);
    lost = (await database.member({ name: snapshot?.member ?? '' })).hostName ?? '';
    mounts.lose(lost);
    expect(await backups.condition('StorageNotMounted')).toContain(`host ${lost} does not see`);
    expect((await backups.take('second', SNAPSHOT)).snapshot?.member).not.toBe(snapshot?.member);
    expect((await backups.take('dump')).warnings).toEqual([
      expect.stringContaining('encrypts only snapshots'),
    ]);
    await timeBetweenMarks(database, 'dump');
    expect(await backups.untilSummary(() => true)).toMatchObject({ restorable: [{}] });
    expect(await untilStorage(() => true)).toMatchObject({ hostsWithoutMarker: [lost], missing: [] });
    expect(mounts.localFiles(lost)).toEqual([]);
  });
});

describe.runIf(canMount())('one member and a spare host without the mount', () => {
  beforeAll(async () => {
    await start(
      { db1: true },
      {
        ...ONE_MEMBER,
        maintenance: { interruption: 'Allowed' },
        backup: { storage: 'disk', schedules: PBM_SCHEDULES },
      },
    );
    await mounts.startHost('db2', { mounted: false });
    await insert(database, 'shop.orders', [1, 2]);
    await backups.take('only', SNAPSHOT);
    await untilStorage((status) => status.backups === 1);
  });
  afterAll(() => stack?.stop());

  test('after the host is lost, the backup is not Missing, and the advice is to check the mount', async () => {
    await killHost(stack, 'db1');
    await stack.run('host', 'lost', 'db1', '--yes');
    const { remedies = [] } = await backups.untilDatabase((status) =>
      JSON.stringify(status.remedies ?? []).includes('is missing on db2; check that the storage is mounted'),
    );
    expect(remedies.map(({ action }) => action)).not.toContain('DeleteDatabase');
    expect(await backups.finished('only')).toMatchObject({ state: 'Succeeded' });
    mounts.regain('db2');
    await restore(database, 'recovered', { backup: 'only' });
    expect(await contents(database)).toEqual({ 'shop.orders': [1, 2] });
    expect(mounts.localFiles('db2')).toEqual([]);
  });

  test('an emptied storage is accepted with the advised command, and its backups are Missing', async () => {
    await nextBackup(database, Date.parse((await backups.finished('only')).finishedAt ?? ''));
    const away = path.join(stack.dir, 'away');
    mkdirSync(away);
    for (const name of readdirSync(mounts.path))
      renameSync(path.join(mounts.path, name), path.join(away, name));
    const { message = '' } = await untilStorage(({ phase }) => phase === 'Failed');
    execSync(message.slice(message.indexOf('touch ')));
    await backups.until('only', ({ state }) => state === 'Missing');
    const restoreOnly = ['restore', 'create', 'orders', '--backup', 'only', '--yes'];
    expect((await stack.belay(restoreOnly)).err).toContain('is Missing');
  });
});
