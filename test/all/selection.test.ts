import { expect, test } from 'vitest';
import { partOf, validResults } from './selection.ts';

const result = (file: string, code: string, failed = 0) => ({
  file,
  code,
  failed,
  passed: 1,
  skipped: 0,
  seconds: 1,
});

test('the parts contain each file once', () => {
  const files = [...'abcdefg'];
  expect(['1/3', '2/3', '3/3'].map((part) => partOf(files, part).join(''))).toEqual(['adg', 'be', 'cf']);
});

test.each(['0/3', '4/3', '2', 'a/b', '1/0'])('--part %s is refused', (part) => {
  expect(() => partOf([], part)).toThrow('like 2/4');
});

const results = [
  result('passed', 'new'),
  result('failed', 'new', 1),
  result('passed before', 'old'),
  result('failed before', 'older'),
  result('failed before', 'old', 1),
];

test('a failure on this code stays, and results on other code do not count', () => {
  expect([...validResults(results, 'new', false).values()]).toEqual(results.slice(0, 2));
});

test('--keep-passed counts a pass on other code, unless the file has failed since', () => {
  expect([...validResults(results, 'new', true).keys()].sort()).toEqual([
    'failed',
    'passed',
    'passed before',
  ]);
});
