import { expect, test } from 'vitest';
import { Archived } from '../../../../test/support/plan/archived.ts';
import { MINUTE, SECOND } from '../../../base/units.ts';
import { directoryNameOf, nextDirectory } from '../../../protocol/backupDirectory.ts';
import { watchArchives } from './archiveWatch.ts';

const scene = new Archived().scene();
const known = directoryNameOf(scene.state.backupPrefix);
const lostAt = scene.now - MINUTE;
const risk = { missingMajority: true, lastWriteAt: new Date(lostAt).toISOString(), seconds: 60 };

/** The signs on a storage whose known directory ends before the loss, and whose directory `growing` gets new segments. */
function signsWith(growing: string) {
  let now = scene.now;
  const folder = (prefix: string, end: number) => ({
    prefix,
    backups: [],
    archiveRanges: { orders: [{ start: 0, end }] },
  });
  const storages = {
    resolve: async () => ({ path: '/backups' }),
    run: async () => ({ ok: true, found: [folder(known, lostAt - SECOND), folder(growing, now)] }),
  };
  const clock = {
    now: () => now,
    at(time: number, callback: () => void) {
      now = time;
      setImmediate(callback);
      return () => {};
    },
  };
  return watchArchives({ storages: storages as never, clock }, scene, [
    { name: 'orders', action: 'Force', message: '', risk },
  ]);
}

test.each([
  ['the known directory', known],
  ['a directory that began after the state backup', nextDirectory(known, lostAt - MINUTE, 'continued')],
])('a lost site still writes if its archive grows in %s', async (_, directory) => {
  expect((await signsWith(directory)).stillWriting).toContain(
    'the archive of orders on BackupStorage main is still growing',
  );
});

test('the archive of another database is no sign', async () => {
  expect(await signsWith(`${known}-eu-0a1b2c3d`)).toEqual({ stillWriting: [], notes: [] });
});
