/** The database `shop`: one member on a real agent, with a recovery window and the snapshot `first`. */
import { windowPolicy } from '../test/support/archive.ts';
import { Backups, documentOf } from '../test/support/backups.ts';
import { Database } from '../test/support/database.ts';
import { applyPassword, ENCRYPTION, SNAPSHOT } from '../test/support/snapshots.ts';
import type { Stack } from '../test/support/stack.ts';
import { VERSION } from './build.part.ts';

export async function createShop(stack: Stack): Promise<void> {
  await stack.startAgent('local');
  await applyPassword(stack);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION }),
  );
  const shop = await Database.create(stack, 'shop', {
    type: 'ReplicaSet',
    members: 1,
    version: VERSION,
    maintenance: { interruption: 'Allowed' },
    ...windowPolicy('disk', { archiveInterval: undefined }),
  });
  await new Backups(shop).take('first', SNAPSHOT);
}
