// @module-tag restore
/** A snapshot restore on a disk without room for two copies. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, statfsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { MIB } from '../../../src/base/units.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import { contents, insert, range } from '../../support/restores.ts';
import { snapshotPolicy, spareDirectories, startWithPassword } from '../../support/snapshotRestores.ts';
import { applyPassword } from '../../support/snapshots.ts';

test.skipIf(process.getuid?.() !== 0)(
  'it is refused, and with discard deletes the data only after reading the snapshot',
  async () => {
    const stack = await startWithPassword([]);
    const disk = stack.agentDir();
    mkdirSync(disk);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1500m,mode=700', 'tmpfs', disk]);
    onTestFinished(() => {
      execFileSync('umount', ['--lazy', disk]);
      return stack.stop();
    });
    await stack.startAgent('local');
    const db = await Database.create(stack, 'orders', {
      type: 'Standalone',
      version: MONGODB_8,
      maintenance: { interruption: 'Allowed' },
      ...snapshotPolicy('disk', false),
    });
    await insert(db, 'shop.orders', range(100));
    const { snapshot } = await new Backups(db).take('first', { type: 'snapshot' });
    await insert(db, 'shop.orders', [100]);
    const { bavail, bsize } = statfsSync(disk);
    const filler = bavail * bsize - (snapshot?.restoredBytes ?? 0) - 650 * MIB;
    execFileSync('fallocate', ['--length', String(filler), `${disk}/filler`]);
    // A new agent measures the disk and the data at once.
    await killChild(stack.agents.get('local'));
    await stack.startAgent('local');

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
  },
);
