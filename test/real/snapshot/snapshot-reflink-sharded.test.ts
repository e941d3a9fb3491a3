// @module-tag restore
// @module-tag sharding
/** Snapshots of sharded clusters on XFS. */
import { expect, onTestFinished, test } from 'vitest';
import { GIB } from '../../../src/base/units.ts';
import { Backups } from '../../support/backups.ts';
import {
  bankSpec,
  inspectBank,
  openBank,
  readBooks,
  soundBank,
  TOTAL,
  underTransfers,
} from '../../support/bank.ts';
import { Database } from '../../support/database.ts';
import { killHost, startHost } from '../../support/hosts.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { restore } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import { canMountXfs, XfsDisk } from '../../support/xfs.ts';

test.skipIf(!canMountXfs)(
  'every replica set is cloned under transfers, and the restored accounts balance',
  async () => {
    const stack = await startWithPassword([]);
    const disk = new XfsDisk(stack.agentDir(), 16 * GIB);
    onTestFinished(() => {
      disk.unmount();
      return stack.stop();
    });
    await stack.startAgent('local');
    const db = await Database.create(stack, 'bank', {
      ...bankSpec(1),
      backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    });
    const backups = new Backups(db);
    await openBank(db);
    await underTransfers(db, async () => {
      await backups.take('first', SNAPSHOT);
    });
    const cloned = { method: 'reflink', stalledWrites: true };
    expect((await backups.finished('first')).snapshot).toMatchObject({
      ...cloned,
      parts: [cloned, cloned, cloned],
    });
    expect(disk.clones).toEqual([]);
    await restore(db, 'back', { backup: 'first' });
    expect((await readBooks(db)).total).toBe(TOTAL);
    expect(await inspectBank(db)).toEqual(soundBank(db));
  },
);

test.skipIf(!canMountXfs)(
  'a snapshot succeeds without the host of a config server and of a shard member',
  async () => {
    const stack = await startWithPassword([]);
    const hosts = ['db1', 'db2', 'db3'];
    const disks = hosts.map((host) => new XfsDisk(stack.agentDir(host)));
    onTestFinished(() => {
      for (const disk of disks) disk.unmount();
      return stack.stop();
    });
    await Promise.all(hosts.map((host) => startHost(stack, host)));
    const backup = { storage: 'disk', schedules: PBM_SCHEDULES, maxWriteStall: '10s' };
    const db = await Database.create(stack, 'bank', { ...bankSpec(3), shardCount: 1, backup });
    const backups = new Backups(db);
    await backups.condition('Configured');
    const router = await db.member({ name: 'bank-mongos-0' });
    await killHost(stack, hosts.findLast((host) => host !== router.hostName) ?? '');
    await backups.untilDatabase(
      ({ members = [] }) => members.filter(({ health }) => health !== 'healthy').length === 2,
    );
    const cloned = { method: 'reflink', stalledWrites: true };
    expect((await backups.take('first', SNAPSHOT)).snapshot?.parts).toMatchObject([cloned, cloned]);
  },
);
