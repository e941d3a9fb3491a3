import { expect, test } from 'vitest';
import { silentLog } from '../../../../../../test/support/engine/bench.ts';
import { ManualClock, settle } from '../../../../../../test/support/engine/clock.ts';
import { openMemoryStore } from '../../../../../../test/support/store/memory.ts';
import { Informer } from '../../../../../engine/informer.ts';
import { BackupIndex } from './objects.ts';

test.each([
  [{ state: 'Running', backup: 'main' }, ['main']],
  [{ state: 'Running', backup: 'copy' }, ['main', 'copy']],
  [{ state: 'Succeeded', backup: 'copy', finishedAt: '2026-01-01T00:00:00Z' }, []],
])('a Restore with the status %j needs the backups %j', async (status, expected) => {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const informer = new Informer({ store, clock, log: silentLog, kinds: ['MongoDB', 'Backup', 'Restore'] });
  const index = new BackupIndex(informer);
  await informer.open();
  const namespace = 'default';
  const spec = { mongodbResourceRef: { name: 'orders' } };
  await store.create({ kind: 'MongoDB', namespace, name: 'orders', spec: {} });
  const backups = await Promise.all(
    ['main', 'copy', 'unused'].map((name) => store.create({ kind: 'Backup', namespace, name, spec })),
  );
  await store.create({ kind: 'Restore', namespace, name: 'back', spec: { ...spec, backup: 'main' }, status });
  await settle();

  const needed = backups.filter((backup) => index.neededBy(backup) === 'Restore default/back');
  expect(needed.map(({ metadata }) => metadata.name)).toEqual(expected);
});
