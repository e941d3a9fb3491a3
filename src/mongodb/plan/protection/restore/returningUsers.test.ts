import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import type { AppliedUser, DesiredUser } from '../../changes/users/types.ts';
import { disabledUsers } from './returningUsers.ts';
import type { ActiveRestore } from './types.ts';

const [START, END] = [10_000, 20_000];
const scene = new BackupFixture().scene();
const APP = { uid: 'u', username: 'app', db: 'admin' };
const LOGICAL = {
  database: scene.desired.name,
  namespace: scene.desired.namespace,
  prefix: scene.state.backupPrefix,
  pbmName: new Date(START).toISOString(),
  restoreTo: END,
};
const PHYSICAL = { ...LOGICAL, physical: true };
const since = (time: number) => ({ password: { fingerprint: 'now', since: time } });

function disabled(
  restore: object,
  applied: Partial<AppliedUser>,
  user: Partial<DesiredUser> = {},
  passwordsRotatedAt = {},
) {
  const users = [
    {
      ...APP,
      name: 'app',
      roles: [],
      passwordRef: 's',
      passwordFingerprint: 'now',
      deleting: false,
      ...user,
    },
  ];
  const state = { ...scene.state, passwordsRotatedAt, users: [{ ...APP, hash: '', ...applied }] };
  const input = { ...scene, all: [], state, observed: { ...scene.observed, users } };
  const active = { source: LOGICAL, time: null, namespaces: [], ...restore } as unknown as ActiveRestore;
  return disabledUsers(input, active).replacedPasswords;
}

test.each([
  ['changed while the dump ran', {}, since(START + 1)],
  ['changed before the time that a dump is replayed to', { time: END + 2 }, since(END + 1)],
  ['changed after the files were copied', { source: PHYSICAL }, since(END + 1)],
  ['was applied by an earlier release', {}, {}],
  ["may differ in another database's backup", { source: { ...LOGICAL, database: 'other' } }, since(1)],
])('a password that %s is disabled', (_, restore, applied) =>
  expect(disabled(restore, applied)).toEqual(['admin.app']),
);

test.each([
  ['is older than the backup', {}, since(START - 1), {}],
  ['is in the recovered files', { source: PHYSICAL, time: END + 2 }, since(END + 1), {}],
  ['a rollback returns to', { failure: {} }, {}, {}],
  ['a selective restore does not touch', { namespaces: ['a.b'] }, {}, {}],
  ['Belay could not set again', {}, {}, { passwordFingerprint: null }],
  ['Belay does not manage', {}, { unproven: { passwordRef: 's' } }, { keepOther: true as const }],
])('a password that %s stays', (_, restore, applied, user) =>
  expect(disabled(restore, applied, user)).toBeUndefined(),
);

test('PBM keeps the login that it restores with', () => {
  const rotated = { backup: END, userAdmin: END, clusterAdmin: 1 };
  expect(disabled({}, since(1), {}, rotated)).toEqual(['admin.userAdmin']);
  expect(disabled({ time: END }, since(1), {}, rotated)).toEqual(['admin.backup', 'admin.userAdmin']);
});
