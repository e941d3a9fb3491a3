import { expect, test } from 'vitest';
import { desired, observed, running } from '../../../../../test/support/plan/fixtures.ts';
import type { State } from '../../core/types.ts';
import { withBackup } from '../../protection/backup/state.ts';
import { abortNotes } from './abort.ts';
import type { AdoptionState } from './types.ts';

const ARBITER = { _id: 0, host: 'old:27017', votes: 1, priority: 0, arbiterOnly: true } as const;
/** As an earlier release stored it. */
const UNRECORDED: AdoptionState = {
  stage: 'AwaitingFinish',
  original: [ARBITER],
  users: 'created',
  sent: [],
};
const RECORDED: AdoptionState = { ...UNRECORDED, writeConcern: { original: 1, implicit: false } };

const want = desired();
const notesOf = (state: State, spec = want): readonly string[] =>
  abortNotes({ state, desired: spec, observed: observed() });

test('an abort names the users and roles that it keeps, but no user that Belay has left alone', () => {
  const user = (username: string) => ({ uid: username, username, db: 'shop', hash: '' });
  const users = [user('app'), { ...user('own'), unproven: { passwordRef: null, other: true as const } }];
  const roles = [{ role: 'reporter', db: 'shop', privileges: [], roles: [], authenticationRestrictions: [] }];
  expect(notesOf({ ...running(want), adoption: RECORDED, users }, desired({ roles }))).toEqual([
    expect.stringMatching(/are kept, with the passwords .*: user shop.app and role shop.reporter$/),
  ]);
});

test('an abort names what an earlier release changed without a record', () => {
  const state = withBackup(running(want), { goals: { 'orders-0': { version: 1, hash: 1 } } });
  expect(notesOf({ ...state, adoption: UNRECORDED })).toEqual([
    expect.stringContaining('a default write concern that Belay has set stays'),
    expect.stringContaining("PBM keeps Belay's configuration"),
  ]);
  expect(notesOf({ ...state, adoption: { ...RECORDED, pbm: 'held' } })).toEqual([]);
});
