import { expect, test } from 'vitest';
import { EXITED, situation, statusOf } from '../../../../test/support/plan/statuses.ts';
import { MINUTE } from '../../../base/units.ts';
import { type MongoDBStatus, mongodbStatusSchema } from '../../../model/kinds/mongodbStatus.ts';
import type { MemberFacts } from '../../../protocol/facts.ts';
import { advance } from '../updateState.ts';
import { eventsFor } from './events.ts';

const clients = [{ address: '10.0.0.7', application: 'importer', connections: 84 }];
const FULL = {
  refusing: { limit: 'Connections' },
  limits: [{ name: 'Connections', reached: true, used: 100, max: 100, clients }],
};
const LOCKED_OUT = { ...FULL, database: { kind: 'unreachable', message: 'closed', stuck: true } } as const;
const STARVED = { database: { kind: 'unreachable', message: 'late', starved: true } } as const;

/** The status after the reports have lasted a minute. The first member is the primary. */
function statusWith(...changes: readonly Partial<MemberFacts>[]): MongoDBStatus {
  const { desired, state, observed: healthy } = situation({}, changes.length);
  const members = healthy.members.map((one, i) => ({ ...one, facts: { ...one.facts!, ...changes[i] } }));
  const observed = { ...healthy, members };
  const later = advance(advance(state, desired, observed, 0), desired, observed, MINUTE);
  return mongodbStatusSchema.parse(statusOf({ desired, state: later, observed }, MINUTE));
}

test.each([
  ['the primary is full', [FULL, {}, {}], 'Down', 'ClientsRefused RefusingClients'],
  ['it refuses its agent too', [LOCKED_OUT, {}, {}], 'Down', 'ClientsRefused RefusingClients'],
  ['the only member refuses its agent', [LOCKED_OUT], 'Down', 'ClientsRefused RefusingClients'],
  ['a secondary is full', [{}, FULL, {}], 'Degraded', 'RefusingClients'],
  ['every agent is starved', [STARVED, STARVED, STARVED], 'Unknown', 'NotObserved AgentStarved'],
  ['a secondary sees the others', [STARVED, STARVED, {}], 'Degraded', 'AgentStarved'],
])('%s', (_, changes, state, causes) => {
  const { phase, health, blocks } = statusWith(...changes);
  expect([phase, health?.state, blocks]).toEqual(['Degraded', state, undefined]);
  expect(health?.problems.map(({ cause }) => cause).join(' ')).toBe(causes);
});

test('a crash loop at a limit gets its fix and its log, and no advice to discard data', () => {
  const { remedies = [], problems } = statusWith(
    {},
    {
      process: { ...EXITED.process, since: MINUTE, failures: 3 },
      database: null,
      crash: { at: MINUTE, exitCode: 14, signal: null, logLines: ['no files'], limit: 'OpenFiles' },
    },
    {},
  );
  expect(remedies.map(({ action }) => action)).toEqual(['Manual', 'RestartMembers', 'ReadLogs']);
  expect(remedies[2]?.command).toContain('--since 1970-01-01T00:00:00Z --until 1970-01-01T00:01:01Z');
  expect(problems?.[0]?.details?.crashes).toMatchObject([{ member: 'orders-1', logLines: ['no files'] }]);
});

test('a kill for lack of memory is one event, although the member is already running again', () => {
  const crash = { at: 0, exitCode: null, signal: 'SIGKILL', logLines: [] };
  const [healthy, killed] = [statusWith({}), statusWith({ crash: { ...crash, outOfMemory: true } })];
  expect(eventsFor(healthy, killed, MINUTE)).toEqual([
    { type: 'Warning', reason: 'MemberOutOfMemory', message: 'orders-0 ran out of memory and was killed' },
  ]);
  expect(eventsFor(killed, killed, MINUTE)).toEqual([]);
  expect(eventsFor(healthy, statusWith({ crash }), MINUTE)).toEqual([]);
});

test("a newer agent's limit is ignored, and a near one leaves the database Ready", () => {
  const limits = ['Future', 'Inodes'].map((name) => ({ name, reached: false, used: 96, max: 100 }));
  const { phase, problems = [] } = statusWith({ limits }, {}, {});
  expect(phase).toBe('Ready');
  expect(problems.filter(({ code }) => code === 'LimitNear')).toMatchObject([
    { subject: 'orders-0', details: { limit: { name: 'Inodes' } } },
  ]);
});

test('a volume without inodes does not have enough space', () => {
  const limits = [{ name: 'Inodes', reached: true, used: 100, max: 100 }];
  const { conditions } = statusWith({ limits, volume: { id: 'v', totalBytes: 100, freeBytes: 90 } }, {}, {});
  expect(conditions.find(({ type }) => type === 'DiskSpace')).toMatchObject({
    status: 'False',
    message: expect.stringContaining('few or no inodes are free on the volume of orders-0'),
  });
});
