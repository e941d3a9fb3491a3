import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { DAY, SECOND } from '../../../../base/units.ts';

/** The distinct hashes of the goals that the members have been sent. */
const hashesOf = ({ state }: BackupFixture): readonly number[] => [
  ...new Set(Object.values(state.backup?.goals ?? {}).map(({ hash }) => hash)),
];

// Another hash would send the goal again after an upgrade. The numbers are those of Belay 0.4.0.
test('the goal of a database with PBM keeps its hash', () => {
  expect(hashesOf(new BackupFixture())).toEqual([253265372]);
});

test('the goal of a database with a recovery window keeps its hash', () => {
  const f = new BackupFixture({ pitr: true, continuous: { window: DAY, interval: 10 * SECOND } });
  f.features = [...f.features, 'oplogArchive'];
  f.storage = { encrypted: true, passwordRevision: '1' };
  f.perform();
  expect(hashesOf(f)).toEqual([500756234]);
});
