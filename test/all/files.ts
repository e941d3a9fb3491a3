/** The repository's test files, with their tags and recorded durations. */
import { globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';

export const ROOT: string = path.resolve(import.meta.dirname, '../..');
export const TEST_FILES = '{src,simulator,test,scripts}/**/*.test.ts';
/** Each has a directory in test/ and a script. `npm test` runs all other files. */
export const SLOW_SUITES = ['real', 'kubernetes', 'systemd', 'image'] as const;
export type Suite = (typeof SLOW_SUITES)[number] | 'fast';
export const TAGS: readonly string[] = ['core', ...SLOW_SUITES, ...readdirSync(path.join(ROOT, 'test/real'))];

export interface TestFile {
  /** Relative to the repository. */
  readonly path: string;
  readonly suite: Suite;
  /** The directories of a slow file, and its module tags. */
  readonly tags: readonly string[];
  readonly seconds: number;
}

export const DURATIONS = 'test/all/durations.json';
const recorded: Readonly<Record<string, number>> = JSON.parse(
  readFileSync(path.join(ROOT, DURATIONS), 'utf8'),
);
/** Seconds of a file without a record. */
const ASSUMED: Readonly<Record<Suite, number>> = {
  fast: 1,
  real: 150,
  kubernetes: 300,
  systemd: 1800,
  image: 1800,
};

const suiteOf = (file: string): Suite =>
  SLOW_SUITES.find((name) => file.startsWith(`test/${name}/`)) ?? 'fast';
export const secondsOf = (file: string): number => recorded[file] ?? ASSUMED[suiteOf(file)];

const tagsOf = (file: string): readonly string[] => [
  ...file.split('/').slice(1, -1),
  ...(readFileSync(path.join(ROOT, file), 'utf8').match(/(?<=@module-tag )[\w-]+/g) ?? []),
];

export const testFiles = (): TestFile[] =>
  globSync(TEST_FILES, { cwd: ROOT })
    .sort()
    .map((file) => {
      const suite = suiteOf(file);
      return { path: file, suite, tags: suite === 'fast' ? [] : tagsOf(file), seconds: secondsOf(file) };
    });

/** A record stays while the measurement is within a quarter of it, so that a run rewrites few lines. */
export function newRecord(record: number | undefined, measured: number | undefined): number | undefined {
  if (record === undefined || measured === undefined) return record ?? measured;
  return Math.abs(measured - record) <= record / 4 ? record : measured;
}

/** Keeps the records of the other files that still exist. Fast files of about a second need none. */
export function saveDurations(measured: ReadonlyMap<string, number>): void {
  const entries = testFiles().flatMap((file) => {
    const seconds = newRecord(recorded[file.path], measured.get(file.path));
    return seconds === undefined || (file.suite === 'fast' && seconds <= ASSUMED.fast)
      ? []
      : [[file.path, seconds]];
  });
  writeFileSync(path.join(ROOT, DURATIONS), `${JSON.stringify(Object.fromEntries(entries), null, 2)}\n`);
}
