/** The repository's test files, with their tags and MongoDB builds. */
import { globSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { moduleTagsIn, seriesIn } from './header.ts';

export const ROOT: string = path.resolve(import.meta.dirname, '../..');
export const TEST_FILES = '{src,simulator,test,scripts}/**/*.test.ts';
/** Each has a directory in test/. `npm test` runs all other files. */
export const SLOW_SUITES = ['real', 'kubernetes', 'systemd', 'image'] as const;
export type Suite = (typeof SLOW_SUITES)[number] | 'fast';

export const AREAS: readonly string[] = readdirSync(path.join(ROOT, 'test/real'));
/** CONTRIBUTING.md explains them. */
const MODULE_TAGS = ['core', 'real-periods', 'downloads', 'exclusive', 'nightly'];
export const TAGS: readonly string[] = [...MODULE_TAGS, ...SLOW_SUITES, ...AREAS];

/** A test file on one MongoDB build. */
export interface TestFile {
  /** The path, followed by the build unless that is the file's first. */
  readonly id: string;
  /** Relative to the repository. */
  readonly path: string;
  readonly suite: Suite;
  /** The directories of a slow file, and its module tags. */
  readonly tags: readonly string[];
  /** The release series, for each build after the file's first. */
  readonly build?: string;
}

function runsOf(file: string): TestFile[] {
  const suite = SLOW_SUITES.find((name) => file.startsWith(`test/${name}/`));
  if (suite === undefined) return [{ id: file, path: file, suite: 'fast', tags: [] }];
  const source = readFileSync(path.join(ROOT, file), 'utf8');
  const tags = [...file.split('/').slice(1, -1), ...moduleTagsIn(source)];
  // The core and the real periods are tested on the first build.
  const furtherTags = tags.filter((tag) => tag !== 'core' && tag !== 'real-periods');
  const further = seriesIn(source)
    .slice(1)
    .map((build) => ({ id: `${file}@${build}`, path: file, suite, tags: furtherTags, build }));
  return [{ id: file, path: file, suite, tags }, ...further];
}

export const testFiles = (): TestFile[] => globSync(TEST_FILES, { cwd: ROOT }).sort().flatMap(runsOf);
