import { expect, test } from 'vitest';
import {
  EXITED,
  type MemberConditions,
  situation,
  statusOf,
} from '../../../../test/support/plan/statuses.ts';
import { MINUTE, SECOND } from '../../../base/units.ts';
import { nextSteps } from '../../../model/display/summary.ts';
import { type MongoDBStatus, mongodbStatusSchema } from '../../../model/kinds/mongodbStatus.ts';
import { PROBLEMS, type ProblemCode } from '../../../model/kinds/problemTable.ts';
import { advance } from '../updateState.ts';

const exit = (fields: object) => ({ process: { ...EXITED.process, failures: 3, ...fields } });
const DAMAGED = exit({ dataDamaged: true, failures: 1, message: 'the data files are damaged' });
const starting = (since: number) => ({ process: { kind: 'starting', pid: 7, since } }) as const;
const FROZEN = { process: { kind: 'starting', pid: 7, since: 0, answered: true } } as const;
const SILENT = { lost: 'host' } as const;

/** Reconciles one observation after the other, keeping the state. */
function history(count: number) {
  let { state, desired } = situation({}, count);
  let now = 0;
  return (conditions: MemberConditions, { after = SECOND, edited = false } = {}): MongoDBStatus => {
    const { observed } = situation(conditions, count);
    if (edited) desired = { ...desired, generation: desired.generation + 1 };
    now += after;
    state = advance(state, desired, observed, now);
    return mongodbStatusSchema.parse(statusOf({ state, desired, observed }, now));
  };
}

const blockedMessage = ({ conditions }: MongoDBStatus) =>
  conditions.find(({ type }) => type === 'Blocked')?.message;
const actions = ({ remedies = [] }: MongoDBStatus) => remedies.map(({ action }) => action);

test('members with one cause share a block and a log, and the condition counts the other blocks', () => {
  const crash = exit({ message: 'a fatal error occurred' });
  const status = history(7)({ 4: crash, 5: crash, 6: DAMAGED });
  expect(status.blocks).toEqual([
    {
      reason: 'ProcessFailing',
      members: ['orders-4', 'orders-5'],
      message: 'on orders-4 and orders-5, a fatal error occurred',
    },
    {
      reason: 'ProcessFailing',
      members: ['orders-6'],
      message: 'orders-6 stopped: the data files are damaged',
    },
  ]);
  expect(blockedMessage(status)).toBe(
    'on orders-4 and orders-5, a fatal error occurred (and 1 other problem)',
  );
  expect(actions(status).filter((action) => action === 'ReadLogs')).toHaveLength(2);
  expect(actions(status).filter((action) => action === 'ResyncMember')).toHaveLength(3);
  expect(JSON.stringify({ ...status, remedies: [], problems: [] })).not.toMatch(/belay [a-z]/);
});

test('a lost majority has no general advice beside that for each lost member', () => {
  const status = history(3)({ 1: DAMAGED, 2: DAMAGED });
  expect(status.blocks?.map(({ reason }) => reason)).toEqual(['ProcessFailing', 'QuorumLost']);
  expect(actions(status)).toEqual(['ReadLogs', 'ForceReconfig']);
});

test.each([
  ['damaged files', DAMAGED, true],
  ['a failing start', exit({}), false],
])('the diagnosis of %s stays until the member answers', (_, failed, hasEvidence) => {
  const observe = history(1);
  const { blocks, remedies = [] } = observe({ 0: failed });
  expect(remedies.some(({ action }) => action === 'DeleteDatabase')).toBe(hasEvidence);
  const afterAgentRestart = { process: { ...failed.process, since: 9, failures: 1 } };
  for (const next of [
    starting(5),
    SILENT,
    { process: { kind: 'absent' } } as const,
    afterAgentRestart,
    starting(10),
  ])
    expect(observe({ 0: next })).toMatchObject({ blocks, remedies: expect.arrayContaining([...remedies]) });
  expect(observe({})).not.toHaveProperty('blocks');
  expect(observe({ 0: starting(20) })).not.toHaveProperty('blocks');
});

test('a changed spec gives a failing start another chance, but does not repair damaged files', () => {
  const observe = history(5);
  observe({ 3: exit({}), 4: DAMAGED });
  const { blocks } = observe({ 3: starting(5), 4: starting(5) }, { edited: true });
  expect(blocks?.map(({ members }) => members)).toEqual([['orders-4']]);
});

test('a frozen member stays blocked while its agent is silent, until it is restarted', () => {
  const observe = history(1);
  expect(observe({ 0: FROZEN })).not.toHaveProperty('blocks');
  const { blocks } = observe({ 0: FROZEN }, { after: MINUTE });
  expect(blocks).toMatchObject([{ reason: 'MemberUnresponsive', members: ['orders-0'] }]);
  for (const next of [SILENT, FROZEN]) {
    const status = observe({ 0: next });
    expect([status.blocks, actions(status)]).toEqual([blocks, expect.arrayContaining(['RestartMembers'])]);
  }
  expect(observe({ 0: starting(MINUTE) })).not.toHaveProperty('blocks');
});

test('an out-of-memory kill is named during the restart, and never leads to a restore', () => {
  const observe = history(1);
  observe({ 0: exit({ outOfMemory: true, failures: 1 }) });
  const restarting = observe({ 0: starting(5) });
  expect(restarting.health?.problems.map(({ cause }) => cause)).toContain('OutOfMemory');
  expect(restarting).not.toHaveProperty('blocks');
  expect(actions(observe({ 0: exit({ outOfMemory: true, since: 9 }) }))).toEqual(['Manual', 'EditSpec']);
});

test('the command for a warning is a remedy, which waits while another is urgent', () => {
  const withWarning = (conditions: MemberConditions): MongoDBStatus => {
    const input = situation(conditions);
    const retired = [
      { ...input.state.members[0]!, name: 'orders-9', host: 'db9', stage: 'removing' as const },
    ];
    return statusOf({ ...input, state: { ...input.state, retired } });
  };
  const steps = (status: MongoDBStatus) =>
    nextSteps({ metadata: { namespace: 'default', name: 'orders', generation: 1 }, status }).map(
      ({ action }) => action,
    );
  const healthy = withWarning({});
  expect(healthy.warnings.join()).toMatch(/cleanup finishes when host db9 reconnects$/);
  expect(healthy.remedies).toMatchObject([{ source: 'Warning', command: 'belay delete host db9' }]);
  expect(steps(healthy)).toEqual(['DeleteHost']);
  const damaged = withWarning({ 2: DAMAGED });
  expect(actions(damaged).at(-1)).toBe('DeleteHost');
  expect(steps(damaged)).toEqual(['ReadLogs', 'ResyncMember', 'ReplaceMember']);
});

test('a pause hides neither the remedies of warnings nor that of a fault', () => {
  const input = situation({ 2: starting(0) });
  const retired = [{ ...input.state.members[0]!, name: 'orders-9', host: 'db9', stage: 'removing' as const }];
  const paused = {
    ...input,
    desired: { ...input.desired, paused: true },
    state: { ...input.state, retired },
  };
  const status = statusOf(paused, 10 * MINUTE);
  const steps = nextSteps({ metadata: { namespace: 'default', name: 'orders', generation: 1 }, status });
  expect(steps.map(({ action }) => action)).toEqual(['ReadLogs', 'EditSpec', 'DeleteHost']);
});

test('a block hides neither a failing step nor a stalled wait of another member', () => {
  const input = situation({ 4: SILENT, 5: DAMAGED }, 7);
  const failing = (member: string) =>
    ({
      action: 'resizeOplog',
      member,
      failures: 10,
      persists: true,
      code: 'Failed',
      message: 'no',
      nextTryAt: 5 * MINUTE,
    }) as const;
  const advanced = advance(input.state, input.desired, input.observed, 0);
  const state = { ...advanced, retries: [failing('orders-3'), failing('orders-5')] };
  const { problems = [] } = statusOf({ ...input, state }, 6 * MINUTE, statusOf({ ...input, state }));
  const blocks = problems.filter(({ code }) => PROBLEMS[code as ProblemCode].source === 'Blocked');
  expect(blocks.map(({ code, subject }) => [code, subject])).toEqual([
    ['ProcessFailing', 'orders-5'],
    ['KeepsFailing', 'orders-3'],
    ['Stalled', 'orders-4'],
  ]);
});
