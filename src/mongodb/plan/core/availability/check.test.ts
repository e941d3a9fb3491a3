import { expect, test } from 'vitest';
import { checkAvailability, type ReplicaSetModel, type SetMember } from './check.ts';

const KINDS: Record<string, Partial<SetMember>> = {
  P: { primary: true },
  S: {},
  west: { tags: { zone: 'west' } },
  down: { healthy: false },
  arbiter: { arbiter: true, priority: 0 },
  passive: { priority: 0 },
  nonVoting: { votes: 0, priority: 0 },
  delayed: { delayed: true, priority: 0 },
  syncing: { newlyAdded: true, healthy: false },
  frozen: { frozen: true },
  locked: { fsyncLocked: true },
  lockedP: { primary: true, fsyncLocked: true },
  chained: { syncBlocked: true },
};

// The last member is stopped.
test.each([
  ['P S S', 'majority', null],
  ['P S down S', 'majority', 'WouldLoseMajority'],
  ['P S syncing S', 'majority', null],
  ['P S down syncing', 'majority', 'WouldLoseMajority'],
  ['P locked S', 1, 'WouldLoseMajority'],
  ['P S locked', 'majority', null],
  ['lockedP S S S S', 'majority', 'WriteConcernUnsatisfiable'],
  ['P chained S', 'majority', 'WriteConcernUnsatisfiable'],
  ['frozen passive P', 'majority', 'NoElectableMember'],
  ['P frozen S', 'majority', null],
  ['P arbiter S', 1, 'WriteConcernUnsatisfiable'],
  ['P S arbiter arbiter arbiter', 'majority', null],
  ['P delayed S', 'majority', 'WriteConcernUnsatisfiable'],
  ['P delayed nonVoting S', 2, 'WriteConcernUnsatisfiable'],
  ['P S S', 3, 'WriteConcernUnsatisfiable'],
  ['P S nonVoting S', 3, null],
  ['P west S', 'zones', null],
  ['P S west', 'zones', 'WriteConcernUnsatisfiable'],
  ['P S S', 'undefinedMode', 'WriteConcernUnsatisfiable'],
])('C2.5 %s with w:%s: %s', (kinds, writeConcern, problem) => {
  const members = kinds.split(' ').map(
    (kind, i): SetMember => ({
      name: `m${i}`,
      healthy: true,
      votes: 1,
      priority: 1,
      tags: { zone: 'east' },
      ...KINDS[kind],
    }),
  );
  const set: ReplicaSetModel = {
    members,
    writeConcern,
    writeConcernTags: writeConcern === 'zones' ? { zone: 2 } : undefined,
  };
  expect(checkAvailability(set, [`m${members.length - 1}`]).problem).toBe(problem);
});
