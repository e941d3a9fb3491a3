/** A member's data moves between disks of its host. The tests build on each other. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readdirSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MIB } from '../../../src/base/units.ts';
import { expectRestorableNow } from '../../support/application.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { dataDirectoryOf, killChild, killHost } from '../../support/hosts.ts';
import { isolated } from '../../support/namespaces.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';
import { XfsDisk } from '../../support/xfs.ts';

let stack: Stack;
let db: Database;
let large: string;

const moveTo = (directory: string): ReturnType<Stack['belay']> =>
  stack.belay(['move-data', 'shop', 'shop-0', '--to', directory]);
const volumes = (): string[] => readdirSync(`${stack.agentDir()}/volumes`);
const patiently = <T>(read: () => T) => expect.poll(read, { timeout: stack.patience, interval: 10 });

isolated(
  'belay move-data',
  import.meta.filename,
  () => {
    beforeAll(async () => {
      stack = await startWithoutPbm();
      large = new XfsDisk(`${stack.dir}/large`).path;
      db = await Database.create(stack, 'shop', {
        ...ONE_MEMBER,
        maintenance: { interruption: 'Allowed' },
        ...windowPolicy(),
      });
    });
    afterAll(async () => {
      execFileSync('umount', ['--lazy', ...globSync(`${stack.dir}/{large,small}`)]);
      await stack.stop();
    });

    test('a missing or small disk is refused without a restart', async () => {
      const pids = stack.mongods();
      const small = new XfsDisk(`${stack.dir}/small`, 320 * MIB).path;
      expect(await moveTo(`${stack.dir}/unmounted`)).toMatchObject({
        code: 1,
        out: expect.stringContaining('mount its disk'),
      });
      expect(await moveTo(small)).toMatchObject({
        code: 1,
        out: expect.stringContaining('choose a larger disk'),
      });
      await patiently(() => readdirSync(small)).toEqual([]);
      expect(stack.mongods()).toEqual(pids);
    });

    test('an agent that is killed during the last pass starts the member on its old disk', async () => {
      await db.underWrites(async () => {
        const moved = moveTo(large);
        await patiently(() => globSync(`${large}/*/second.json`)).toHaveLength(1);
        await killChild(stack.agents.get('local'));
        await stack.startAgent('local');
        expect(await moved).toMatchObject({ code: 1, out: expect.stringContaining('was not moved') });
        await db.ready();
      });
      await patiently(() => readdirSync(large)).toEqual([]);
      expect(dataDirectoryOf(stack.mongods()[0]!)).toContain(stack.agentDir());
    });

    test('the data moves with one restart, and its backups continue', async () => {
      const restarts = async (): Promise<number> =>
        (await db.journal()).filter(({ step }) => step === 'reload').length;
      const before = await restarts();
      await db.underWrites(async () => {
        expect(await moveTo(large)).toMatchObject({
          code: 0,
          out: expect.stringContaining(`is in ${large}/belay-vol-`),
        });
      });
      expect(await moveTo(large)).toMatchObject({ code: 0 });
      expect([await restarts(), volumes().length]).toEqual([before + 1, 1]);
      expect(dataDirectoryOf(stack.mongods()[0]!)).toContain(large);
      await new Backups(db).take('moved', SNAPSHOT);
      await expectRestorableNow(() => db.status());
      expect(await db.status()).toMatchObject({ backup: { restorable: [{}] } });
    });

    test('without its disk the member waits, and with it the member has its data', async () => {
      const count = await db.countWrites();
      await killHost(stack, 'local');
      execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', large]);
      await stack.startAgent('local');
      await patiently(async () => JSON.stringify(await db.status())).toContain('is missing');
      expect([stack.mongods(), readdirSync(large)]).toEqual([[], []]);
      execFileSync('umount', [large]);
      await db.ready();
      expect(await db.countWrites()).toBe(count);
    });

    test('the data moves on to a third place, and goes with its database', async () => {
      const third = mkdtempSync(`${stack.dir}/third-`);
      expect(await moveTo(third)).toMatchObject({ code: 0 });
      expect(readdirSync(large)).toEqual([]);
      await db.delete();
      expect([readdirSync(third), volumes()]).toEqual([[], []]);
    });
  },
  resticEnvironment,
);
