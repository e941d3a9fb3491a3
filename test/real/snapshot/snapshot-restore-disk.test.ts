// @module-tag restore
/** A snapshot restore on a disk without room for two copies. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { globSync, mkdirSync, rmSync, statfsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { MIB, SECOND } from '../../../src/base/units.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { contents, insert, range, timeBetweenMarks } from '../../support/restores.ts';
import {
  nextBackup,
  snapshotPolicy,
  spareDirectories,
  startWithPassword,
} from '../../support/snapshotRestores.ts';
import { applyPassword } from '../../support/snapshots.ts';

test.skipIf(process.getuid?.() !== 0)(
  'it is refused, and with discard deletes the data only after reading the snapshot',
  async () => {
    const stack = await startWithPassword([]);
    const disk = stack.agentDir();
    mkdirSync(disk);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=2500m,mode=700', 'tmpfs', disk]);
    onTestFinished(() => {
      execFileSync('umount', ['--lazy', disk]);
      return stack.stop();
    });
    await stack.startAgent('local');
    const db = await Database.create(stack, 'orders', {
      type: 'Standalone',
      version: MONGODB,
      maintenance: { interruption: 'Allowed' },
      ...snapshotPolicy('disk', false),
    });
    await insert(db, 'shop.orders', range(100));
    await new Backups(db).take('first', { type: 'snapshot' });
    await insert(db, 'shop.orders', [100]);
    const leaveBeside = async (backup: string, bytes: number): Promise<void> => {
      const { snapshot } = await new Backups(db).finished(backup);
      const { bavail, bsize } = statfsSync(disk);
      const filler = bavail * bsize - (snapshot?.restoredBytes ?? 0) - bytes;
      execFileSync('fallocate', ['--length', String(filler), `${disk}/filler`]);
      // A new agent measures the disk and the data at once.
      await killChild(stack.agents.get('local'));
      await stack.startAgent('local');
    };
    await leaveBeside('first', 650 * MIB);

    const restore = (...args: readonly string[]) =>
      stack.belay(['restore', 'create', 'orders', '--backup', 'first', ...args]);
    await expect
      .poll(async () => (await restore('--plan')).err, { timeout: stack.patience })
      .toMatch(/needs about .*\(--previous-data discard/);
    await applyPassword(stack, 'wrong');
    expect((await restore('--previous-data', 'discard', '--yes')).out).toContain('no data was changed');
    expect(await contents(db)).toEqual({ 'shop.orders': range(101) });
    await applyPassword(stack);
    expect(await restore('--previous-data', 'discard', '--yes')).toMatchObject({ code: 0 });
    await db.ready();
    expect(await contents(db)).toEqual({ 'shop.orders': range(100) });
    expect(spareDirectories(stack)).toEqual([]);

    // The snapshot's files fit, but the oplog after it does not.
    const restoredAt = Date.now() - SECOND;
    rmSync(`${disk}/filler`);
    await db.change(snapshotPolicy('disk', true));
    const backup = await nextBackup(db, restoredAt);
    await db.withClient(async (client) => {
      const blobs = client.db('shop').collection<{ _id: number; bytes: Buffer }>('blobs');
      for (const _id of range(70)) await blobs.insertOne({ _id, bytes: randomBytes(4 * MIB) });
    });
    const time = await timeBetweenMarks(db, backup);
    await stack.until(async () => {
      await db.command({ fsync: 1 });
      return globSync(`${disk}/volumes/*/data/journal/WiredTigerLog.*`).length === 1;
    }, 'mongod has deleted its old journal files');
    await leaveBeside(backup, 740 * MIB);
    const refused = await stack.belay(['restore', 'create', 'orders', '--time', time, '--yes']);
    expect(refused.out + refused.err).toMatch(/and the oplog to replay.*no data was changed/);
    expect(spareDirectories(stack)).toEqual([]);
    await stack.run('restore', 'create', 'orders', '--time', time, '--previous-data', 'discard', '--yes');
    await db.ready();
    expect(await contents(db)).toEqual({
      'shop.orders': range(100),
      'shop.blobs': range(70),
      'shop.marks': [1],
    });
  },
);
