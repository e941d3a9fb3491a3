import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { nextDirectory } from './backupDirectory.ts';
import { EPOCH_STEP } from './dataDirectory.ts';
import { decideServing, type KnownHistory, type OwnHistory } from './serving.ts';

const RECOVERED_AT = Date.parse('2026-11-29T10:00:00Z');
const FORK = { kind: 'fork', survivors: ['b1:1', 'b2:1'], term: 4 } as const;
const LOST = { kind: 'writes', lostWrites: { term: 2, lastAt: 5000 } } as const;
const RECOVERY = {
  kind: 'writes',
  laterDirectories: [nextDirectory('shop-0123abcd', RECOVERED_AT, 'continued')],
} as const;
const BACKUPS = { kind: 'backups', directories: ['default/shop-b'] } as const;
const CUT_OFF = ['b1:1', 'b2:1'];

const CASES: readonly (readonly [string, OwnHistory, KnownHistory, string])[] = [
  ['data that the state has left', { epoch: 7 }, { kind: 'abandoned', epoch: 7 }, 'Superseded'],
  ['the directory of its resync', { epoch: 8 }, { kind: 'abandoned', epoch: 7 }, 'serve'],
  ['a volume from before a fork', { term: 5 }, { kind: 'reached', epoch: 0, term: 1005 }, 'Superseded'],
  ['a host from before a resync', { epoch: 0 }, { kind: 'reached', epoch: 7, term: 5 }, 'Superseded'],
  ['an ordinary rollback', { term: 4 }, { kind: 'reached', epoch: 0, term: 5 }, 'serve'],
  ['an undo to older data', { epoch: 8, term: 1 }, { kind: 'reached', epoch: 7, term: 1005 }, 'serve'],
  ['a member that has not answered', {}, { kind: 'reached', epoch: 0, term: 1005 }, 'serve'],
  ['a recorded loss', {}, { kind: 'recorded' }, 'Outdated'],
  ['a forced configuration', { term: 5 }, { kind: 'configuration', term: 1005 }, 'Superseded'],
  ['an ordinary removal', { term: 5 }, { kind: 'configuration', term: 6 }, 'serve'],
  ['a restored peer', { term: 5 }, { kind: 'generation', term: EPOCH_STEP }, 'ForeignData'],
  [
    'a peer of the same restore',
    { epoch: EPOCH_STEP, term: 5 },
    { kind: 'generation', term: EPOCH_STEP },
    'serve',
  ],
  ['a member that reaches no survivor', { term: 5, unreachable: CUT_OFF }, FORK, 'Superseded'],
  ['a survivor that misses the other', { term: 5, unreachable: ['b2:1'] }, FORK, 'serve'],
  ['a member that has joined the survivors', { term: 1005, unreachable: CUT_OFF }, FORK, 'serve'],
  ['a record without survivors', { term: 5, unreachable: CUT_OFF }, { ...FORK, survivors: [] }, 'serve'],
  ['archived writes', {}, LOST, 'Outdated'],
  ['writes that a restore has replaced', { restored: { at: 0, epoch: EPOCH_STEP } }, LOST, 'serve'],
  ['a recovery elsewhere', {}, RECOVERY, 'Outdated'],
  ['a recovery before a restore', { restored: { at: RECOVERED_AT + 1, epoch: 0 } }, RECOVERY, 'serve'],
  ['empty volumes over backups', { isNew: true }, BACKUPS, 'Outdated'],
  ['a clone over its own backups', { isNew: true, source: 'default/other-a' }, BACKUPS, 'Outdated'],
  ['a clone of its latest backups', { isNew: true, source: 'default/shop-b' }, BACKUPS, 'serve'],
  ['a database that has served since those backups', {}, BACKUPS, 'serve'],
  ['new volumes and a silent storage', { isNew: true }, { kind: 'unread' }, 'wait'],
  ['a restart and a silent storage', {}, { kind: 'unread' }, 'serve'],
];

test.for(CASES)('%s', ([, own, known, expected]) => {
  const serving = decideServing(own, [known]);
  expect(serving.kind === 'withhold' ? serving.code : serving.kind).toBe(expected);
});

test('no other answer lifts a refusal, whatever the order, and a restart never waits', async () => {
  const own = fc.constantFrom(...CASES.map(([, history]) => history));
  const known = fc.array(fc.constantFrom(...CASES.map(([, , history]) => history)));
  await fc.assert(
    fc.property(own, known, (history, answers) => {
      const serving = decideServing(history, answers);
      const isRefused = answers.some((answer) => decideServing(history, [answer]).kind === 'withhold');
      expect(serving.kind === 'withhold').toBe(isRefused);
      expect(decideServing(history, answers.toReversed())).toEqual(serving);
      if (!history.isNew) expect(serving.kind).not.toBe('wait');
    }),
  );
});
