/** Static checks of the documentation. test/real/manual/docs.test.ts runs its commands. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { MODULES } from '../scripts/layers.ts';
import { buildProgram } from '../src/cli/program.ts';
import { parseDocuments, validate } from '../src/model/index.ts';
import { parseValues } from '../src/model/input/yaml.ts';
import { PROBLEM_CODES, PROBLEMS } from '../src/model/kinds/problemTable.ts';
import { transformSchema } from '../src/model/kinds/transform.ts';
import type { Manifest } from '../src/operator/plan/objects.ts';
import { check } from '../src/operator/plan/validate.ts';
import {
  blocksOf,
  brokenLinks,
  commandsOf,
  inlineCommandsOf,
  trackedFiles,
  usageProblem,
} from './support/markdown.ts';
import { firstWord, isRun, PAGES, read, SPELLING_ONLY } from './support/pages.ts';
import { ROOT } from './support/stack.ts';

/** First words that are not run, and why. Anything else in a console block is an error. */
const NOT_RUN: Readonly<Record<string, string>> = {
  npm: 'run by CI itself; its scripts are looked up below',
  export: 'the test sets what these set',
  'docker compose': 'run by test/real/compose/compose.test.ts',
  docker: 'needs a Docker engine; the Kubernetes tests assemble an image with the same layout',
  'cd examples/compose': 'run by test/real/compose/compose.test.ts',
  './prepare.sh': 'run by test/real/compose/compose.test.ts',
  helm: 'run by test/kubernetes/docs.test.ts',
  kubectl: 'run by test/kubernetes/docs.test.ts',
  'belay selftest': 'run by test/real/selftest/selftest.test.ts',
  vault: 'run by test/kubernetes/vault.test.ts',
  bsondump: 'run by test/real/health/rollback.test.ts',
  'cat "$FILES"': 'run by test/real/health/abandoned-writes.test.ts',
  mongodump: 'run by test/real/manual/backups-only.test.ts',
  mongosh: 'run by test/real/manual/backups-only.test.ts',
  mongorestore: 'run by test/real/health/rollback.test.ts',
  mongoexport: 'run by test/real/health/rollback.test.ts',
  mongod: 'run by test/real/health/rollback.test.ts',
  ps: 'run by test/real/manual/leave.test.ts',
  ssh: 'names machines that are only examples',
  scp: 'names machines that are only examples',
  openssl: 'another program, on files of the page before',
  sqlite3: 'another program, on files of the machine described',
  sudo: 'changes the machine: users, units, packages',
  'simulator/bin/mongod --dbpath': 'goes on until it is stopped',
};

const reasonNotToRun = (text: string): string | undefined =>
  Object.entries(NOT_RUN).find(([start]) => text.startsWith(start) || firstWord(text) === start)?.[1];

test('every command in a console block is run, spelled right, or not run for a reason', () => {
  const unknown = PAGES.flatMap((page) =>
    commandsOf(read(page))
      .filter(({ text }) => !isRun(text) && reasonNotToRun(text) === undefined && !SPELLING_ONLY.test(text))
      .map(({ line, text }) => `${page}:${line} ${text}`),
  );
  expect(unknown).toEqual([]);
});

test('verbs and options of belay exist wherever a page names them', () => {
  const program = buildProgram('0');
  const wrong = PAGES.flatMap((page) =>
    [...commandsOf(read(page)).map((c) => c.text), ...inlineCommandsOf(read(page))]
      .filter((text) => firstWord(text) === 'belay')
      .flatMap((text) => {
        const problem = usageProblem(text, program);
        return problem === null ? [] : [`${page}: ${text}: ${problem}`];
      }),
  );
  expect(wrong).toEqual([]);
});

test('npm scripts that a page names exist', () => {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> };
  const named = PAGES.flatMap((page) =>
    [...read(page).matchAll(/npm (?:run (?:-s )?([a-z][\w:]*)|(test))\b/g)].map((m) => m[1] ?? m[2] ?? ''),
  );
  expect(named.filter((name) => scripts[name] === undefined)).toEqual([]);
  expect(named).toContain('demo');
  expect(named).toContain('test');
});

test('links between files of the repository lead somewhere', () => {
  const broken = PAGES.flatMap((page) => brokenLinks(path.join(ROOT, page)).map((to) => `${page} → ${to}`));
  expect(broken).toEqual([]);
});

test('files that a page names exist', () => {
  const tops = [
    ...MODULES.map((module) => module.name),
    'src',
    'test',
    'scripts',
    'bench',
    'docs',
    'packaging',
    'examples',
  ];
  const there = (file: string): boolean =>
    ['', 'src'].some((under) => existsSync(path.join(ROOT, under, file)));
  const named = PAGES.flatMap((page) =>
    [...read(page).matchAll(/`([a-z]+\/[\w./-]+)`/g)].map((m) => ({ page, file: m[1] as string })),
  ).filter(({ file }) => tops.includes(file.split('/')[0] as string));
  expect(named.length).toBeGreaterThan(50);
  expect(named.filter(({ file }) => !there(file))).toEqual([]);
});

test('what the README shows of the demo is in its recording', () => {
  const recording = read('docs/demo.txt').split('\n');
  const [shown] = blocksOf(read('README.md')).filter((b) => b.language === 'text');
  expect(shown?.lines.length).toBeGreaterThan(3);
  expect(shown?.lines.filter((line) => !recording.includes(line))).toEqual([]);
});

test('every page below docs is in its index', () => {
  const index = read('docs/README.md');
  const pages = PAGES.filter((p) => /^docs\/(?!development\/adr\/|README)/.test(p)).map((p) =>
    p.slice('docs/'.length),
  );
  expect(pages.filter((page) => !index.includes(`(${page})`))).toEqual([]);
});

test('documents shown in pages are valid', () => {
  for (const page of PAGES)
    for (const { language, lines, line } of blocksOf(read(page)).filter((b) => b.language === 'yaml')) {
      if (lines[0]?.endsWith('.patch.yaml')) continue;
      if (lines[0]?.endsWith('.transform.yaml')) {
        transformSchema.parse(parseValues(lines.join('\n'), page).documents[0]?.value);
        continue;
      }
      const { documents, problems } = parseDocuments(lines.join('\n'), `${page}:${line}`);
      expect(problems, `${page}:${line} ${language}`).toEqual([]);
      const checked = /kubernetes-(recovery|adopt)|tasks\/(from-|migrate)/.test(page)
        ? (value: unknown) => check(value as Manifest)
        : validate;
      for (const { value } of documents) expect(checked(value).problems, `${page}:${line}`).toEqual([]);
    }
});

/** Codes in `new BelayError('Code'` of the product, tests and played parts left out. */
function codesInSource(): readonly string[] {
  const files = trackedFiles(ROOT).filter(
    (n) => /^src\/.*\.ts$/.test(n) && !/\.test\.ts$|\/testing\//.test(n),
  );
  const codes = files.flatMap((name) =>
    [...read(name).matchAll(/(?:new BelayError|permanent)\(\s*'(\w+)'/g)].map((m) => m[1] as string),
  );
  return [...new Set(codes)].sort();
}

/** One section of the page of codes. A code can also be in the generated tables, which do not say what to do. */
const codesUnder = (heading: string): string =>
  read('docs/reference/codes.md')
    .split('\n## ')
    .find((section) => section.startsWith(`${heading}\n`)) ?? '';

test('every error code of the source is explained', () => {
  const page = codesUnder('Errors');
  const codes = codesInSource();
  expect(codes.length).toBeGreaterThan(50);
  expect(codes.filter((code) => !page.includes(`| \`${code}\` |`))).toEqual([]);
});

/** The names in a union type of the planner's vocabulary. */
function reasonsOf(type: string): readonly string[] {
  if (type === 'BlockReason') return PROBLEM_CODES.filter((code) => PROBLEMS[code].source === 'Blocked');
  const [, body = ''] =
    new RegExp(`export type ${type} =([^;]*);`).exec(read('src/mongodb/plan/core/decisions.ts')) ?? [];
  return [...body.matchAll(/'(\w+)'/g)].map((m) => m[1] as string);
}

test.each(['BlockReason', 'WaitReason'])('L3 every %s is explained with what to do', (type) => {
  const page = codesUnder(type === 'BlockReason' ? 'A database is blocked' : 'A database is waiting');
  const reasons = reasonsOf(type);
  expect(reasons.length).toBeGreaterThan(5);
  expect(reasons.filter((reason) => !page.includes(`| \`${reason}\` |`))).toEqual([]);
});

test('L3 every reason of a step is listed', () => {
  const reasons = reasonsOf('Reason');
  expect(reasons.length).toBeGreaterThan(5);
  expect(reasons.filter((reason) => !codesUnder('Why a step runs').includes(`\`${reason}\``))).toEqual([]);
});

test('every variable of the simulator is explained', () => {
  const sources = trackedFiles(ROOT).filter((n) => /^(src\/simulator|simulator)\//.test(n));
  const named = sources.flatMap((n) => read(n).match(/BELAY_SIM_[A-Z_]*[A-Z]/g) ?? []);
  expect([...new Set(named)].filter((name) => !read('docs/simulator.md').includes(`\`${name}\``))).toEqual(
    [],
  );
});
