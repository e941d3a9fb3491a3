import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { buildOf } from '../support/mongodb.ts';
import { costOf, newRecord } from './costs.ts';
import { ROOT, TAGS, testFiles } from './files.ts';
import { seriesIn } from './header.ts';
import { historyText } from './record.ts';
import { ciFiles, cpuSecondsOf, partOf, SHARES, sharesOf, validResults } from './selection.ts';

const read = (name: string) => readFileSync(`${ROOT}/${name}`, 'utf8');
const FILES = testFiles();
const SLOW = FILES.filter(({ suite }) => suite !== 'fast');

test('every real and Kubernetes file, also a new one, is in the core or in exactly one share', () => {
  const added = { id: 'new', path: 'new', suite: 'real', tags: [] } as const;
  const files = [...FILES, added];
  const runs = Array.from({ length: SHARES }, (_, index) => new Set(ciFiles(files, index + 1)));
  const expected = ({ suite, tags }: (typeof files)[number]): number => {
    if (suite === 'fast' || tags.some((tag) => tag === 'core')) return SHARES;
    return suite === 'systemd' || suite === 'image' || tags.some((tag) => tag === 'nightly') ? 0 : 1;
  };
  expect(SLOW.length).toBeGreaterThan(150);
  for (const file of files) expect(runs.filter((run) => run.has(file)).length, file.id).toBe(expected(file));
});

test('by the recorded costs, the slow files of any run of CI take two cores at most 14 minutes', () => {
  for (let share = 1; share <= SHARES; share++)
    expect(cpuSecondsOf(ciFiles(SLOW, share)) / 2).toBeLessThan(14 * 60);
});

test('no file of a share takes over 15 minutes by itself', () => {
  const slow = sharesOf(SLOW)
    .flat()
    .filter((file) => costOf(file).seconds > 15 * 60);
  expect(slow.map(({ id }) => id)).toEqual([]);
});

test('the core has a recovery window', () => {
  expect(SLOW.filter(({ tags }) => tags.includes('core') && tags.includes('archive'))).not.toEqual([]);
});

test('a run records a new file and a changed cost, and keeps the other records', () => {
  const record = { seconds: 100, cpuSeconds: 40, memoryMiB: 800, programs: { mongod: 30 } };
  expect(newRecord(undefined, record)).toBe(record);
  expect(newRecord(record, undefined)).toBe(record);
  expect(newRecord(record, { seconds: 120, cpuSeconds: 35, memoryMiB: 900 })).toBe(record);
  for (const change of [{ seconds: 50 }, { cpuSeconds: 60 }, { memoryMiB: 1100 }])
    expect(newRecord(record, { ...record, ...change })).toMatchObject(change);
});

test('the tags and builds in the headers are known', () => {
  expect(SLOW.flatMap(({ tags }) => tags).filter((tag) => !TAGS.includes(tag))).toEqual([]);
  expect(
    SLOW.flatMap(({ path }) => seriesIn(read(path))).filter((series) => buildOf(series) === series),
  ).toEqual([]);
});

test('CI names no test file, and CONTRIBUTING.md has the number of shares', () => {
  expect(read('.ci/run')).not.toContain('.test.ts');
  expect(read('CONTRIBUTING.md')).toContain(`${SHARES} shares`);
});

const result = (file: string, code: string, failed = 0) => ({
  file,
  code,
  failed,
  passed: 1,
  skipped: 0,
});

test('the parts contain each file once', () => {
  const files = [...'abcdefg'];
  expect(['1/3', '2/3', '3/3'].map((part) => partOf(files, part).join(''))).toEqual(['adg', 'be', 'cf']);
});

test.each(['0/3', '4/3', '2', 'a/b', '1/0'])('--part %s is refused', (part) => {
  expect(() => partOf([], part)).toThrow('like 2/4');
});

const isNew = ({ code }: { code: string }) => code === 'new';
const results = [
  result('passed', 'new'),
  result('failed', 'new', 1),
  result('passed before', 'old'),
  result('failed before', 'older'),
  result('failed before', 'old', 1),
];

test('a failure on this code stays, and results on other code do not count', () => {
  expect([...validResults(results, isNew, false).values()]).toEqual(results.slice(0, 2));
});

test('--keep-passed counts a pass on other code, unless the file has failed since', () => {
  expect([...validResults(results, isNew, true).keys()].sort()).toEqual([
    'failed',
    'passed',
    'passed before',
  ]);
});

test("--status shows a file's last pass and its recent failures", () => {
  const runs = [0, 1, 0, 1].map((failed, n) => ({ ...result('file', '', failed), commit: `c${n}` }));
  expect(historyText(runs)).toBe('passed at c2; failed 2 of the last 4 runs, at c1, c3');
  expect(historyText([])).toBe('never passed');
});
