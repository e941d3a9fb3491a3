import { expect, test } from 'vitest';
import { Continuity } from './continuity.ts';

function recordOf(values: readonly number[], floor?: number): Continuity {
  const record = new Continuity();
  record.numbers.push(...values.map((value, at) => ({ value, sentAt: at, ackedAt: at })));
  if (floor !== undefined) record.rewinds.push({ from: 0, until: 10, floor });
  return record;
}

test.each([
  [[1, 2, 4], undefined, 0],
  [[1, 2, 2], undefined, 1],
  [[1599, 640, 641], 639, 0],
  [[1599, 1, 2, 640], 639, 1],
  [[1599, 640, 641, 640], 639, 1],
])('the numbers %j with a restored counter of %s have %i problems', (values, floor, count) => {
  expect(recordOf(values, floor).problems([])).toHaveLength(count);
});

test('only a restore to a time before the first write excuses an empty answer', () => {
  const problems = [0, 5].map((floor) => {
    const record = recordOf([], floor);
    record.emptyAnswers.push({ at: 3, collection: 'counters' });
    return record.problems([]).length;
  });
  expect(problems).toEqual([0, 1]);
});

test('a change stream may miss writes only around a restore', () => {
  const writes = [5, 100_000].map((at) => ({ id: at, isTransaction: false, sentAt: at, ackedAt: at }));
  expect(recordOf([], 1).problems(writes)).toEqual([expect.stringContaining('missed write 100000')]);
});
