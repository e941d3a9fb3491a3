import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { newRecord, ROOT, TAGS, type TestFile, testFiles } from './files.ts';
import {
  ciFiles,
  partOf,
  ROTATION_SECONDS,
  SHARES,
  shareOfCommit,
  sharesOf,
  stagesOf,
  totalSeconds,
  validResults,
} from './selection.ts';

const read = (name: string) => readFileSync(`${ROOT}/${name}`, 'utf8');
const file = (path: string, suite: TestFile['suite'], seconds: number): TestFile => ({
  path,
  suite,
  seconds,
  tags: [],
});
const FILES = testFiles();
const SLOW = FILES.filter(({ suite }) => suite !== 'fast');
const commitOf = (share: number): string => share.toString(16).padStart(8, '0');
const COMMITS = Array.from({ length: SHARES }, (_, share) => commitOf(share));
const rotation = (commit: string, areas: readonly string[]) =>
  ciFiles(SLOW, commit, areas).filter(({ tags }) => !tags.includes('core'));

test('every real and Kubernetes file, also a new one, is in the core or in exactly one share', () => {
  const files = [...FILES, file('test/real/restore/new.test.ts', 'real', 150)];
  const shares = sharesOf(files);
  const runs = COMMITS.map((commit) => new Set(ciFiles(files, commit, ['restore'])));
  expect(SLOW.length).toBeGreaterThan(150);
  for (const one of files) {
    const selected = runs.filter((run) => run.has(one)).length;
    if (one.suite === 'fast' || one.tags.includes('core')) expect(selected, one.path).toBe(SHARES);
    else if (one.suite === 'systemd' || one.suite === 'image') expect(selected, one.path).toBe(0);
    else
      expect(
        shares.filter((share, i) => share.includes(one) && runs[i]?.has(one)),
        one.path,
      ).toHaveLength(1);
  }
});

test('the core has a recovery window', () => {
  expect(SLOW.filter(({ tags }) => tags.includes('core') && tags.includes('archive'))).not.toEqual([]);
});

test('the changed areas get the time that the share leaves, and no more', () => {
  const areas = ['seeding', 'console'];
  let preferring = 0;
  for (const [index, share] of sharesOf(SLOW).entries()) {
    const files = rotation(commitOf(index), areas);
    const added = files.slice(share.length);
    expect(files).toEqual([...new Set(files)]);
    expect(totalSeconds(files)).toBeLessThanOrEqual(Math.max(ROTATION_SECONDS, totalSeconds(share)));
    if (areas.every((area, i) => added[i]?.tags.includes(area))) preferring++;
  }
  expect(preferring).toBeGreaterThan(SHARES / 2);
});

test('a commit always gets the same files, and other commits get other files of the area', () => {
  expect(rotation(commitOf(100), ['archive'])).toEqual(rotation(commitOf(100), ['archive']));
  const chosen = COMMITS.flatMap((commit) => rotation(commit, ['console']));
  for (const one of SLOW.filter(({ tags, seconds }) => tags.includes('console') && seconds <= 150))
    expect(chosen.filter((each) => each === one).length, one.path).toBeGreaterThan(5);
});

test('commits reach every share', () => {
  const ids = Array.from({ length: 1000 }, (_, i) => createHash('sha1').update(`${i}`).digest('hex'));
  expect(new Set(ids.map(shareOfCommit))).toEqual(new Set(sharesOf([]).keys()));
});

test('by the recorded durations, the slow files of any commit take two workers at most 24 minutes', () => {
  for (const commit of COMMITS) expect(totalSeconds(ciFiles(SLOW, commit, TAGS)) / 2).toBeLessThan(24 * 60);
});

test('a run records a new file and a changed duration, and keeps the other records', () => {
  expect([newRecord(undefined, 90), newRecord(100, 200), newRecord(100, 50)]).toEqual([90, 200, 50]);
  expect([newRecord(100, 120), newRecord(100, undefined)]).toEqual([100, 100]);
});

test('the longest job starts first, and the Kubernetes files are one job', () => {
  const files = [
    file('a', 'real', 1),
    file('b', 'real', 9),
    file('c', 'kubernetes', 3),
    file('d', 'kubernetes', 3),
    file('e', 'fast', 1),
  ];
  const jobs = stagesOf(files).flat();
  expect(jobs.map((job) => job.map(({ path }) => path).join(''))).toEqual(['e', 'b', 'cd', 'a']);
});

test('tags are known and apply to whole files, so that no test runs without those before it', () => {
  expect(SLOW.flatMap(({ tags }) => tags).filter((tag) => !TAGS.includes(tag))).toEqual([]);
  expect(SLOW.filter(({ path }) => /\((core|quick)\)|tags: \[?'core'/.test(read(path)))).toEqual([]);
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
