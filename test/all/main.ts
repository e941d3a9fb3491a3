/** `npm run test:all`: runs each test file that has no result on this code yet. See CONTRIBUTING.md. */
import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import path from 'node:path';
import { Command } from 'commander';
import { currentCode, type FileResult, ROOT, readResults } from './record.ts';
import { partOf, validResults } from './selection.ts';

/** Each has a directory in test/ and a script. `npm test` runs all other files. */
const SLOW_SUITES = ['real', 'kubernetes', 'systemd', 'image'];

const program = new Command('test:all')
  .argument('[text...]', 'only the files whose path contains one of these')
  .option('--part <k/n>', 'only one of n parts', '1/1')
  .option('--keep-passed', 'count the files that passed on earlier code')
  .option('--again', 'also run the files that have a result')
  .option('--status', 'run nothing')
  .parse();
const options = program.opts<{ part: string; keepPassed?: true; again?: true; status?: true }>();

function selectedFiles(): string[] {
  const files = globSync('{src,simulator,test,scripts}/**/*.test.ts', { cwd: ROOT })
    .filter((file) => program.args.length === 0 || program.args.some((text) => file.includes(text)))
    .sort();
  if (files.length === 0) program.error(`no test file's path contains ${program.args.join(' or ')}`);
  try {
    return partOf(files, options.part);
  } catch (error) {
    return program.error((error as Error).message);
  }
}

function scriptOf(file: string): string {
  const suite = SLOW_SUITES.find((name) => file.startsWith(`test/${name}/`));
  return suite === undefined ? 'test' : `test:${suite}`;
}

function run(files: readonly string[]): void {
  const reporters = ['default', path.join(import.meta.dirname, 'reporter.ts')];
  for (const script of ['test', ...SLOW_SUITES.map((name) => `test:${name}`)]) {
    const own = files.filter((file) => scriptOf(file) === script);
    if (own.length === 0) continue;
    const args = ['run', script, '--', ...own, ...reporters.map((name) => `--reporter=${name}`)];
    if (spawnSync('npm', args, { cwd: ROOT, stdio: 'inherit' }).signal !== null) return;
  }
}

const files = selectedFiles();
const code = currentCode();
const recorded = (): Map<string, FileResult> =>
  validResults(readResults(), code, options.keepPassed ?? false);

if (!options.status) {
  const done = recorded();
  run(files.filter((file) => options.again || !done.has(file)));
}

const all = recorded();
const results = files.flatMap((file) => all.get(file) ?? []);
const failed = results.filter((result) => result.failed > 0);
const missing = files.filter((file) => !all.has(file));
const sum = (count: 'passed' | 'failed' | 'skipped'): number =>
  results.reduce((total, result) => total + result[count], 0);

for (const file of missing) console.log(`not run: ${file}`);
for (const { file } of failed) console.log(`failed: ${file}`);
const onEarlierCode = results.filter((result) => result.code !== code).length;
console.log(
  `files: ${results.length - failed.length} passed (${onEarlierCode} on earlier code), ${failed.length} failed, ${missing.length} not run`,
);
console.log(`${sum('passed')} passed, ${sum('failed')} failed, ${sum('skipped')} skipped`);
process.exitCode = failed.length + missing.length > 0 ? 1 : 0;
