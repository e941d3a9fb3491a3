/** Identifies the code that a test file's result depends on, so that an edited test or page voids few results. */
import { spawnSync } from 'node:child_process';
import { hash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { attempt } from '../../src/base/attempt.ts';
import { COSTS } from './costs.ts';
import { ROOT, type TestFile } from './files.ts';

/** The commit and each file's code, as they were when a run began. */
export interface Checkout {
  readonly commit: string;
  readonly codeOf: (file: Pick<TestFile, 'path' | 'suite'>) => string;
}

const IMPORT = /(?:from |import\()'(\.[^']+)'/g;
const COMMENT = /^\s*(\/\/|\/?\*).*/gm;
const NAMES_PAGE = /\.md\b|\bdocs\//;
const LISTS_FILES = /trackedFiles|ls-files|globSync|\.test\.ts/;

const isTest = (name: string): boolean => name.endsWith('.test.ts');
const isPage = (name: string): boolean => name.endsWith('.md');

/** Undefined if the command fails, as it does in a source archive. */
export function git(...args: string[]): string | undefined {
  const { status, stdout } = spawnSync('git', ['--git-dir=.git', ...args], { cwd: ROOT, encoding: 'utf8' });
  return status === 0 ? stdout.trim() : undefined;
}

/**
 * Every file depends on itself, the product and the fixtures. It depends on the pages if it or one of its fixtures names
 * one. A file of `npm test` that lists files depends on everything. `tree` has the hash of each tracked file.
 */
export function codeIn(
  tree: ReadonlyMap<string, string>,
  read: (name: string) => string,
): Checkout['codeOf'] {
  const digestOf = (matches: (name: string) => boolean): string =>
    hash('sha1', [...tree].filter(([name]) => matches(name)).join());
  // A run rewrites the costs.
  const shared = digestOf((name) => !isTest(name) && !isPage(name) && name !== COSTS);
  const [pages, tests] = [digestOf(isPage), digestOf(isTest)];
  const sources = new Map(
    [...tree.keys()]
      .filter((name) => isTest(name) || /^(test|scripts|bench)\/.*\.ts$/.test(name))
      .map((name) => {
        const text = read(name).replace(COMMENT, '');
        const imports = [...text.matchAll(IMPORT)].map(([, to = '']) => path.join(name, '..', to));
        return [name, { imports, namesPage: NAMES_PAGE.test(text), listsFiles: LISTS_FILES.test(text) }];
      }),
  );
  return (file) => {
    const names = new Set([file.path]);
    for (const name of names) for (const imported of sources.get(name)?.imports ?? []) names.add(imported);
    const used = [...names].flatMap((name) => sources.get(name) ?? []);
    const readsAll = file.suite === 'fast' && used.some(({ listsFiles }) => listsFiles);
    const readsPages = readsAll || used.some(({ namesPage }) => namesPage);
    const own = tree.get(file.path) ?? read(file.path);
    return hash('sha1', [shared, own, readsPages && pages, readsAll && tests].join());
  };
}

/** Includes uncommitted changes, for which the commit gets a plus sign. Without git, no result outlasts its run. */
export function currentCheckout(): Checkout {
  const changes = git('stash', 'create');
  const entries = git('ls-tree', '-r', changes || 'HEAD')?.split('\n') ?? [`${randomUUID()}\t.`];
  const tree = new Map(entries.map((entry) => entry.split('\t').reverse() as [string, string]));
  return {
    commit: `${git('rev-parse', '--short', 'HEAD') ?? 'unknown'}${changes ? '+' : ''}`,
    codeOf: codeIn(tree, (name) => attempt(() => readFileSync(path.join(ROOT, name), 'utf8'), '')),
  };
}
