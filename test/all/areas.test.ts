import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { changedAreas, recentChanges, SOURCES } from './areas.ts';
import { ROOT, TAGS } from './files.ts';

test('each area is a tag, and its pattern matches a file', () => {
  const paths = globSync('{src,docs}/**/*.{ts,md}', { cwd: ROOT });
  for (const [area, pattern] of Object.entries(SOURCES)) {
    expect(TAGS).toContain(area);
    expect(
      paths.some((file) => pattern.test(file)),
      area,
    ).toBe(true);
  }
});

test('the area that most commits changed is first', () => {
  const commits = [
    ['src/web/a.tsx', 'src/web/b.tsx', 'src/web/c.tsx'],
    ['src/agent/features/backup/archive/archiver.ts', 'src/base/units.ts'],
    ['test/real/archive/archive.test.ts', 'src/operator/operator.ts'],
  ];
  expect(changedAreas(commits)).toEqual(['archive', 'console', 'kubernetes']);
});

test('a shallow clone has the same changes, as far as its history goes', () => {
  const dir = mkdtempSync(path.join(tmpdir(), 'belay-areas-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const env = { PATH: process.env['PATH'] };
  const gitIn =
    (clone: string) =>
    (...args: string[]): string =>
      execFileSync('git', args, { cwd: path.join(dir, clone), env, encoding: 'utf8' }).trim();
  mkdirSync(path.join(dir, 'full'));
  const git = gitIn('full');
  git('init', '-q', '-b', 'main');
  for (const name of ['a', 'b', 'c']) {
    writeFileSync(path.join(dir, 'full', name), '');
    git('add', name);
    git('-c', 'user.name=Test', '-c', 'user.email=test@example.com', 'commit', '-qm', name);
  }
  for (const depth of ['1', '2']) git('clone', '-q', '--depth', depth, `file://${dir}/full`, `../${depth}`);
  expect(['full', '2', '1'].map((clone) => recentChanges('HEAD', gitIn(clone)))).toEqual([
    [['c'], ['b']],
    [['c']],
    [],
  ]);
});
