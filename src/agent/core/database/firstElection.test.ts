import { expect, test } from 'vitest';
import { type StatusMember, shouldStepUp } from './firstElection.ts';

interface Row {
  readonly state?: string;
  readonly priority?: number;
  readonly votes?: 0 | 1;
  readonly term?: number;
  readonly seconds?: number;
}

/** The ids of the members that would call an election. */
function candidates(rows: readonly Row[]): readonly number[] {
  const members = rows.map(({ priority = 1, votes = 1 }, _id) => ({
    _id,
    host: `h${_id}:1`,
    priority,
    votes,
  }));
  const statusOn = (self: number): readonly StatusMember[] =>
    rows.map(({ state = 'SECONDARY', term = 1, seconds = 1 }, _id) => ({
      _id,
      stateStr: state,
      self: _id === self,
      optime: { t: term, ts: { t: seconds, i: 1 } },
    }));
  return [...rows.keys()].filter((id) => shouldStepUp({ members }, statusOn(id)));
}

test.each<[string, Row[], number[]]>([
  ['the lowest id among equals', [{}, {}, {}], [0]],
  ['the initiating member while the others sync', [{}, { state: 'STARTUP2' }, { state: 'STARTUP2' }], [0]],
  ['the member with the newest write', [{}, {}, { seconds: 2 }], [2]],
  ['the member with the newest term', [{ seconds: 9 }, { term: 2 }, {}], [1]],
  ['the highest priority', [{}, { priority: 2 }, {}], [1]],
  ['one member although a non-voter is down', [{}, {}, { votes: 0, priority: 0, state: 'DOWN' }], [0]],
  ['no member while the preferred one syncs', [{}, { priority: 2, state: 'STARTUP2' }, {}], []],
  ['no member while a voter is unreachable', [{}, {}, { state: '(not reachable/healthy)' }], []],
  ['no member when there is a primary', [{}, {}, { state: 'PRIMARY' }], []],
  ['no member of a one-member set', [{}], []],
])('the first election is called by %s', (_, rows, expected) => {
  expect(candidates(rows)).toEqual(expected);
});
