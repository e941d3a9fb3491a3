// @module-tag restore
/** Kept data across an upgrade from the second build of 0.2.0, and across a recovery of the control plane. The tests run in order. */
import { globSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { installRelease } from '../../support/release.ts';
import { contents, insert, ONE_MEMBER, restore, untilRestore } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { applyPassword, ENCRYPTION } from '../../support/snapshots.ts';
import { Stack, terminate } from '../../support/stack.ts';

let stack: Stack;
let db: Database;

const at = (name: string): string => path.join(stack.dir, name);
const setAside = (): readonly string[] => globSync(`${stack.agentDir()}/volumes/*/kept/*`);
const backUpState = (file: string) => stack.run('state', 'backup', at(file), '--data', at('server'));

/** Applying the document ends the pause. */
async function restoreState(file: string): Promise<void> {
  await terminate(stack.server.process);
  await stack.run('state', 'restore', at(file), '--data', at('server'), '--replace');
  stack.server = await stack.startServer('server');
  await db.change({});
}

async function undo(name: string): Promise<void> {
  await stack.until(async () => (await stack.object('restores', name)) !== null, `Restore ${name}`);
  await untilRestore(stack, name);
  await stack.run('restore', 'undo', name, '--previous-data', 'discard', '--yes');
  await db.ready();
}

beforeAll(async () => {
  stack = await Stack.start({
    executable: await installRelease('0.2.0-d9a6a3c'),
    env: await pbmEnvironment(),
  });
  await applyPassword(stack);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: at('backups'), ...ENCRYPTION }),
  );
  db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    maintenance: { interruption: 'Allowed' },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  await insert(db, 'shop.items', [1]);
  await stack.run('backup', 'create', 'orders', '--name', 'first', '--type', 'snapshot');
  await insert(db, 'shop.items', [2]);
  await backUpState('old.db');
  const since = Date.now();
  await restore(db, 'released', { backup: 'first' });
  await nextBackup(db, since);
});
afterAll(() => stack?.stop());

test('the upgrade restarts no member, and keeps the kept data', async () => {
  const pids = stack.mongods();
  await stack.upgrade();
  await db.change({});
  expect([stack.mongods(), setAside().length]).toEqual([pids, 1]);
});

test("with a state backup from before that release's restore, the data gets a Restore and is returned to", async () => {
  await restoreState('old.db');
  await undo('orders-kept-0');
  expect(await contents(db)).toEqual({ 'shop.items': [1, 2] });
});
