import { expect, test } from 'vitest';
import {
  EXITED,
  HOST_DOWN,
  type MemberCondition,
  type MemberConditions,
  situation,
  statusOf,
} from '../../../../test/support/plan/statuses.ts';
import { MINUTE, SECOND } from '../../../base/units.ts';
import { healthSchema } from '../../../model/kinds/health.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { views } from '../core/interpret.ts';
import { failoverEvents } from './failoverEvents.ts';

const stalled = (waitsFor: string, forMillis = 20 * SECOND): MemberCondition => ({
  database: { majorityWrites: { kind: 'stalled', waitsFor, forMillis } },
});
const ACKNOWLEDGED = { majorityWrites: { kind: 'acknowledged' } } as const;
const WATCHED = { serviceId: '' };
const SILENT = { ...HOST_DOWN, unanswered: true } as const;
const NARROW = { lagMillis: 4 * MINUTE };
const BLIND = { cannotReach: [1, 2] };
const SLOW = { slowness: { writes: { millis: 3000, usualMillis: 10 } } };
const HANGING = { facts: { disk: { state: 'hanging', timeoutMillis: MINUTE } } } as const;
const NOT = 'writes are not acknowledged';

// biome-ignore format: a table
test.each<[string, MemberConditions, string, string]>([
  ['a hanging journal', { 0: stalled('journal') }, 'Down Stalled', `${NOT}: the primary orders-0 does not flush its journal to disk`],
  ['a blocked primary', { 0: stalled('primary') }, 'Down Stalled', `${NOT}: the primary orders-0 completes no write`],
  ['secondaries that look healthy', { 0: stalled('secondaries') }, 'Down Stalled', `${NOT}: too few secondaries of orders confirm the primary's writes`],
  ['a narrow and a dead secondary', { 0: stalled('secondaries'), 1: NARROW, 2: EXITED }, 'Down Stalled', `${NOT}: orders-2 stopped unexpectedly; orders-1 has not caught up with the primary`],
  ['the same without agents', { 0: { facts: WATCHED }, 1: NARROW, 2: EXITED }, 'Down Stalled', 'writes appear not to be acknowledged: orders-2 stopped unexpectedly; orders-1 has not caught up with the primary'],
  ['a primary without its agent', { 0: { lost: 'agent' }, 1: stalled('journal') }, 'Down Stalled', `${NOT}: the primary orders-0 does not flush its journal to disk; orders-0 has no connected agent`],
  ['a primary that measures nothing', { 0: { facts: WATCHED }, 1: stalled('primary') }, 'Down Stalled', `${NOT}: the primary orders-0 completes no write`],
  ['a secondary that contradicts the primary', { 1: stalled('primary') }, 'Healthy Available', '3 of 3 members healthy'],
  ['failed heartbeats', { 0: BLIND }, 'Down Stalled', `${NOT}: orders-1 and orders-2 have lost contact with other members`],
  ['failed heartbeats while writes are acknowledged', { 0: { ...BLIND, database: ACKNOWLEDGED } }, 'Degraded Available', 'writes work, but one more failure can stop them: orders-1 and orders-2 have lost contact with other members'],
  ['the same with w: 3', { 0: { ...BLIND, database: ACKNOWLEDGED, replication: { defaultWriteConcern: 3 } } }, 'Down Stalled', `${NOT}: orders-1 and orders-2 have lost contact with other members`],
  ['members that stopped after the measurement', { 0: EXITED, 1: EXITED, 2: { database: ACKNOWLEDGED } }, 'Down Unavailable', 'writes and primary reads are stopped: orders-0 and orders-1 stopped unexpectedly'],
  ['a majority out of sight', { 0: SILENT, 1: SILENT }, 'Unknown Unknown', 'it is unknown whether writes work: orders-0 and orders-1 are unreachable'],
  ['the same while writes arrive', { 0: SILENT, 1: SILENT, 2: { database: ACKNOWLEDGED } }, 'Degraded Available', 'writes work, but one more failure can stop them: orders-0 and orders-1 are unreachable'],
  ['a silent and a dead member', { 0: SILENT, 1: EXITED }, 'Down Unavailable', 'writes and primary reads are stopped: orders-1 stopped unexpectedly; orders-0 is unreachable'],
  ['a hanging primary without a measurement', { 0: HANGING }, 'Down Stalled', 'writes appear not to be acknowledged: orders-0 has a disk that does not complete writes'],
  ['two hanging secondaries without a measurement', { 1: HANGING, 2: HANGING }, 'Down Stalled', 'writes appear not to be acknowledged: orders-1 and orders-2 have disks that do not complete writes'],
  ['one hanging secondary', { 1: HANGING }, 'Degraded Available', 'reads and writes work: orders-1 has a disk that does not complete writes'],
  ['a last secondary that has lost the primary, whose report is old', { 1: { cannotReach: [0, 2] }, 2: EXITED }, 'Down Stalled', `${NOT}: too few members of orders can acknowledge w:majority; orders-2 stopped unexpectedly (and 1 more)`],
  ['slow writes', { 0: { facts: SLOW } }, 'Degraded Delayed', 'writes are slow: majority writes to orders take about 3 s, and usually 10 ms'],
])('%s', (_, conditions, expected, message) => {
  const status = statusOf(situation(conditions));
  const health = healthSchema.parse(status.health);
  expect([`${health.state} ${health.writes}`, status.message]).toEqual([expected, message]);
});

const problemOf = ({ problems }: MongoDBStatus, code: string) => problems?.find((each) => each.code === code);

test('a stall begins when clients felt it, and its renewed report changes no status', () => {
  const first = statusOf(situation({ 0: stalled('journal') }), MINUTE);
  expect(problemOf(first, 'WritesStalled')).toMatchObject({
    since: '1970-01-01T00:00:40.000Z',
    details: { measured: true },
  });
  expect(statusOf(situation({ 0: stalled('journal', 80 * SECOND) }), 2 * MINUTE, first)).toEqual(first);
});

test('the stall of a planned restart stays planned until the member has caught up', () => {
  const restarted = { persisted: { recoveredAt: 0 } };
  const input = situation({ 0: stalled('secondaries'), 1: restarted }, 2);
  expect([SECOND, MINUTE].map((now) => statusOf(input, now).health?.state)).toEqual(['Interrupted', 'Down']);
});

test('a forced reconfiguration is advised only once a host of the unseen majority is declared lost', () => {
  const actions = (first: MemberCondition) =>
    statusOf(situation({ 0: first, 1: SILENT })).remedies?.map(({ action }) => action);
  expect(actions(SILENT)).toContain('DeclareHostLost');
  expect(actions(SILENT)).not.toContain('ForceReconfig');
  expect(actions({ ...SILENT, persisted: { lost: true } })).toContain('ForceReconfig');
});

test('names the narrow link with its sync source, flow control, and the disk that fills', () => {
  const source = situation().observed.members[0]?.facts?.database;
  const link = { limit: 'link', source: source?.kind === 'reachable' ? `${source.primary}` : '' };
  const status = statusOf(
    situation({
      0: {
        ...stalled('secondaries'),
        facts: { slowness: { flowControl: true, diskFullInMillis: 5 * MINUTE } },
      },
      1: { ...NARROW, facts: { slowness: { replication: link } } },
      2: HOST_DOWN,
    }),
  );
  expect(problemOf(status, 'ReplicationLinkSlow')?.message).toContain(
    'orders-1 receives the oplog too slowly from its sync source orders-0',
  );
  expect(problemOf(status, 'HistoryGrowing')?.message).toContain(
    'the disk of orders-0 will be full in about 5 min',
  );
  expect(problemOf(status, 'FlowControlEngaged')?.subject).toBe('orders-0');
  expect(status.remedies?.map(({ action }) => action)).not.toContain('MoveMember');
});

test('a restarted member that stays behind is a fault with a next step', () => {
  const restarted = { ...NARROW, votes: 0, persisted: { stage: 'reloading' } } as const;
  expect(statusOf(situation({ 3: restarted }, 4)).health?.state).toBe('Healthy');
  const status = statusOf(
    situation(
      { 3: { ...restarted, facts: { slowness: { replication: { limit: 'apply', source: 'db1:27017' } } } } },
      4,
    ),
  );
  expect(status.health).toMatchObject({
    state: 'Degraded',
    problems: [{ cause: 'Lagging', expected: false }],
  });
  expect(problemOf(status, 'OplogApplySlow')?.remedies.map(({ action }) => action)).toContain('MoveMember');
});

test('a new process that times out has not stopped', () => {
  const database = { kind: 'unreachable', message: 'no response', stuck: true } as const;
  const process = { kind: 'running', pid: 7, since: 0, adopted: false } as const;
  const { health } = statusOf(situation({ 2: { facts: { database, process } } }), SECOND);
  expect(health?.problems).toMatchObject([{ cause: 'Unresponsive' }]);
});

test('names a failing resolver', () => {
  const lookupFailures = [{ peer: 'db3:27017', error: 'the name db3 cannot be resolved (EAI_AGAIN)' }];
  const status = statusOf(situation({ 0: { facts: { lookupFailures } }, 2: HOST_DOWN }));
  expect(problemOf(status, 'NameResolutionFailing')?.message).toBe(
    'orders-0 cannot connect to other members: the name db3 cannot be resolved (EAI_AGAIN)',
  );
});

const ELECTING = { 0: SILENT, 1: { state: 'SECONDARY' }, 2: { state: 'SECONDARY' } } as const;
const ELECTED = { 0: SILENT, 1: { database: { electedAfterMillis: 10 * SECOND } } } as const;

test('the first election of a replica set that did not serve is no outage', () => {
  const after = situation(ELECTED);
  const before = statusOf(situation());
  const health = before.health && { ...before.health, replicaSets: [] };
  expect(
    failoverEvents(
      { all: views(after.state, after.observed), now: 0 },
      { ...before, health },
      statusOf(after),
    ),
  ).toEqual([]);
});

test.each<[string, MemberConditions, number, readonly string[]]>([
  ['was not seen', {}, SECOND, ['NotWritable 10000', 'Writable 0']],
  ['was seen late', ELECTING, SECOND, ['NotWritable 10000']],
  ['was seen in time', ELECTING, 10 * SECOND, []],
  ['is over', ELECTED, SECOND, []],
])('dates the outage of a silent primary that %s', (_, conditions, now, expected) => {
  const after = situation(ELECTED);
  const input = { all: views(after.state, after.observed), now };
  const events = failoverEvents(input, statusOf(situation(conditions)), statusOf(after, now));
  expect(events.map(({ reason, ageMillis = 0 }) => `${reason} ${ageMillis}`)).toEqual(expected);
});

const FROZEN = { process: { kind: 'running', pid: 7, since: 0, adopted: false }, unanswered: true } as const;

test.each<[string, MemberConditions, MemberConditions, readonly string[]]>([
  ['two secondaries freeze', {}, { 1: FROZEN, 2: FROZEN }, ['NotWritable 10000']],
  [
    'the primary steps down first',
    { 0: { state: 'SECONDARY' }, 1: { state: 'SECONDARY' }, 2: { state: 'SECONDARY' } },
    { 1: FROZEN, 2: FROZEN },
    ['NotWritable 11000'],
  ],
  ['the second one freezes', { 1: EXITED }, { 1: EXITED, 2: FROZEN }, ['NotWritable 10000']],
  ['the second one ends', { 1: FROZEN }, { 1: FROZEN, 2: EXITED }, []],
  [
    'the majority has returned',
    { 0: { state: 'SECONDARY' }, 1: { state: 'SECONDARY' }, 2: { state: 'SECONDARY' } },
    { 0: ELECTED[1] },
    [],
  ],
  [
    'the majority has returned before its last member',
    { 0: { state: 'SECONDARY' }, 1: { state: 'SECONDARY' }, 2: { state: 'RECOVERING' } },
    { 0: ELECTED[1] },
    [],
  ],
])('dates the outage if %s', (_, earlier, later, expected) => {
  const [after, now] = [situation(later), 2 * MINUTE];
  const before = statusOf(situation(earlier), now - SECOND);
  const events = failoverEvents(
    { all: views(after.state, after.observed), now },
    before,
    statusOf(after, now, before),
  );
  expect(events.map(({ reason, ageMillis = 0 }) => `${reason} ${ageMillis}`)).toEqual(expected);
});

test('secondaries that their agents cannot reach are not STARTUP, and writes only appear to work', () => {
  const stuck = { facts: { database: { kind: 'unreachable', stuck: true } } } as MemberCondition;
  const { message, members } = statusOf(situation({ 1: stuck, 2: stuck }));
  expect(message).toMatch(/^reads and writes appear to work/);
  expect(members.map(({ state }) => state)).toEqual(['PRIMARY', 'UNKNOWN', 'UNKNOWN']);
});
