import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { desired } from '../../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../../test/support/plan/play.ts';
import type { StepOutcome } from '../../core/decisions.ts';
import { UNCONFIRMED } from '../../core/limits.ts';
import type { State } from '../../core/types.ts';
import { applyOutcome, startStep } from '../../steps.ts';
import { unprovenOf } from './steps.ts';
import type { DesiredUser } from './types.ts';

const NAMED: DesiredUser = {
  uid: 'u1',
  name: 'app',
  username: 'app',
  db: 'shop',
  roles: [],
  passwordRef: 'secret',
  passwordFingerprint: 'print',
  deleting: false,
};
const GENERATED: DesiredUser = { ...NAMED, keepOther: true };
const LOST: StepOutcome = { kind: 'unknown', message: '' };
const EXISTS: StepOutcome = { kind: 'failed', code: 'UserExists', message: '', retry: 'never' };
const done = (userCreated: boolean): StepOutcome => ({ kind: 'done', result: { userCreated } });
const { state: EMPTY } = new BackupFixture().scene();

function attempt(state: State, user: DesiredUser, outcome: StepOutcome): State {
  const step = { kind: 'applyUser', via: 'orders-0', user, hash: 'hash' } as const;
  return applyOutcome(startStep(state, step, 'id', 0), step, 'id', outcome, 0);
}

test('a user with a generated password is unproven until a reply confirms it', () => {
  const lost = attempt(EMPTY, GENERATED, LOST);
  expect(unprovenOf(lost, GENERATED)).toEqual({ passwordRef: 'secret' });
  expect(unprovenOf(attempt(lost, GENERATED, done(false)), GENERATED)).toBeUndefined();
});

test('naming a password Secret takes over a user that was refused', () => {
  const refused = attempt(attempt(EMPTY, GENERATED, EXISTS), GENERATED, LOST);
  expect(unprovenOf(refused, GENERATED)).toEqual({ passwordRef: 'secret', other: true });
  expect(unprovenOf(attempt(refused, NAMED, LOST), NAMED)).toBeUndefined();
});

test.each(['hash', UNCONFIRMED])('a user that an earlier release recorded stays managed: %j', (hash) => {
  const released = { ...EMPTY, users: [{ uid: 'u1', username: 'app', db: 'shop', hash }] };
  expect(unprovenOf(attempt(released, GENERATED, LOST), GENERATED)).toBeUndefined();
});

test('an X.509 user is managed only if Belay created it', () => {
  const user = { ...GENERATED, db: '$external', passwordRef: null, passwordFingerprint: null };
  const twice = (created: boolean): State => attempt(attempt(EMPTY, user, done(created)), user, done(false));
  expect([true, false].map((created) => unprovenOf(twice(created), user))).toEqual([
    undefined,
    { passwordRef: null },
  ]);
});

test('a refused login of userAdmin makes Belay check the system users once', () => {
  const set = new Play(desired());
  const refused = { ...EXISTS, code: 'CredentialRepairRequired' };
  set.state = attempt(set.state, NAMED, refused);
  const steps = set.toTheEnd().map((line) => line.split(' ')[0]);
  expect(steps).toEqual(['reconcileSystemUsers', 'dropUser', 'converged']);
});
