import { expect, test } from 'vitest';
import { FILLING_DISK, pausedAndFailing, statusOf } from '../../../test/support/plan/problems.ts';
import { EXITED, HOST_DOWN, statusWith } from '../../../test/support/plan/statuses.ts';
import { problemOverview } from './problems.ts';
import { summarize } from './summary.ts';

const metadata = { namespace: 'shop', name: 'orders' };

test.each([
  ['a crash', statusWith({ 1: EXITED })],
  ['an outage', statusWith({ 0: HOST_DOWN, 1: HOST_DOWN })],
  ['a pause with a failing archive', statusOf(pausedAndFailing(), null, FILLING_DISK)],
])('after %s, every problem is shown, and each remedy once', (_, status) => {
  const { steps, faults, warnings } = problemOverview({ metadata, status });
  const listed = [...faults, ...warnings];
  const texts = [summarize({ metadata, status }).message, ...listed.map(({ message }) => message)];
  const remedies = [...steps, ...listed.flatMap((problem) => problem.remedies)].map(
    ({ description, command }) => `${description} ${command}`,
  );
  expect(remedies).toEqual([...new Set(remedies)]);
  for (const problem of status.problems ?? []) {
    expect(texts.join()).toContain(problem.message);
    for (const { description, command } of problem.remedies)
      expect(remedies).toContain(`${description} ${command}`);
  }
});

test('a problem of a newer release keeps its remedy, and a warning of an earlier one is still shown', () => {
  const remedies = [{ action: 'Manual', description: 'look', losesData: false }];
  const problems = [{ code: 'Novel', since: '', message: 'something new', remedies }];
  const status = statusWith({}, { problems, remedies, warnings: ['something old'] });
  expect(problemOverview({ metadata, status })).toMatchObject({
    steps: [],
    faults: [{ message: 'something new', remedies }],
    warnings: [{ message: 'something old' }],
  });
});
