// @module-tag restore
/** Saving the oplog through a new mount and a restore. The tests build on each other. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Backups, documentOf } from '../../support/backups.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import {
  contents,
  insert,
  ONE_MEMBER,
  readAdmin,
  restore,
  startWithDisk,
  untilRestore,
} from '../../support/restores.ts';
import { commandOf, kill, type Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
let backups: Backups;
let base: string;
let mount: string | undefined;

beforeAll(async () => {
  stack = await startWithDisk();
  const backup = { storage: 'disk', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '1h' } };
  db = await Database.create(stack, 'orders', { ...ONE_MEMBER, members: 3, backup });
  backups = new Backups(db);
  base = (await backups.untilSummary(({ pitr }) => pitr === 'Running')).lastSuccessful!.name;
});
afterAll(async () => {
  if (mount) execFileSync('umount', ['-l', mount]);
  await stack?.stop();
});

async function pbmAgentOf({ serviceId = '' }: { readonly serviceId?: string | undefined }): Promise<number> {
  return (await backups.agents()).find((pid) => commandOf(pid).join().includes(serviceId))!;
}

test.runIf(process.getuid?.() === 0)(
  'a second storage may be named main, and mounted after pbm-agent started',
  async () => {
    const path = join(stack.dir, 'mounted');
    mkdirSync(path);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m,mode=700', 'tmpfs', path]);
    mount = path;
    await stack.apply(documentOf('BackupStorage', 'main', { type: 'Filesystem', path }));
    const { pbmName } = await backups.take('second', { storage: 'main' });
    expect(globSync(`${path}/**/${pbmName}.pbm.json`)).toHaveLength(1);
    // PBM 2.13 reserves the name.
    expect(await readAdmin(db, 'pbmConfig', { profile: true })).toMatchObject([{ name: 'belay_main' }]);
  },
);

test('a restore saves the rest of the oplog although the slicer has died', async () => {
  await insert(db, 'shop.orders', [1]);
  const time = Math.ceil(Date.now() / 1000) * 1000;
  await stack.until(() => Date.now() > time + 1000, 'the next second');
  await insert(db, 'shop.orders', [2]);
  for (const member of await db.members({ state: 'SECONDARY' })) kill(await pbmAgentOf(member));
  await restore(db, 'back', { backup: base });
  expect((await untilRestore(stack, 'back')).message).not.toContain('oplog');
  expect(await contents(db)).toEqual({});

  const pointInTime = new Date(time).toISOString();
  await untilSaved(db, base, pointInTime);
  await restore(db, 'forward', { backup: base, pointInTime });
  expect(await contents(db)).toEqual({ 'shop.orders': [1] });
});
