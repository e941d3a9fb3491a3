import { expect, test } from 'vitest';
import { Archived } from '../../../../../test/support/plan/archived.ts';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { DAY, SECOND } from '../../../../base/units.ts';
import { GOAL_STEP } from '../../core/stepNames.ts';
import { disturbsJob, goalSteps } from './goals.ts';
import { withBackup } from './state.ts';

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
  f.storage = { encrypted: true, passwordRevision: '1' };
  f.perform();
  expect(hashesOf(f)).toEqual([500756234]);
});

test('rotated keys reach the archives while a snapshot to another storage runs', () => {
  const db = new Archived();
  db.state = withBackup(db.state, { applied: null, goals: {} });
  db.addCopy('second');
  db.perform(goalSteps(db.scene()));
  db.add('long', 'Waiting', { type: 'snapshot', storage: 'second' });
  db.perform();
  expect(db.state.backup?.job?.task).toMatchObject({ name: 'long' });
  db.storage = { ...db.storage, revision: 'rotated' };
  expect(db.steps().filter(({ kind }) => kind === GOAL_STEP)).toHaveLength(3);
});

test('during a logical backup, rotated keys reach the archives, but a goal that restarts PBM waits', () => {
  const db = new Archived();
  db.add('long', 'Waiting', { type: 'logical' });
  for (let pass = 0; pass < 4; pass++) db.perform();
  expect(db.state.backup?.job).not.toBeNull();
  db.storage = { ...db.storage, revision: 'rotated' };
  const goals = db.steps().filter((step) => step.kind === GOAL_STEP);
  expect(goals.map(({ pbm }) => pbm)).toEqual([true, true, true]);
  const input = { ...db.scene(), state: withBackup(db.state, { caPem: 'another' }) };
  expect(goals.map((goal) => disturbsJob(input, goal))).toEqual([true, true, true]);
});
