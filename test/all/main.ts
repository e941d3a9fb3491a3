/** `npm run test:all`, `test:area` and `test:ci`: selects whole test files, runs them and sums up. See CONTRIBUTING.md. */
import { Command, Option } from 'commander';
import { changedAreas, recentChanges } from './areas.ts';
import { saveDurations, TAGS, type TestFile, testFiles } from './files.ts';
import { currentCode, type FileResult, git, readResults } from './record.ts';
import { runFiles } from './run.ts';
import { ciFiles, longestFirst, partOf, SHARES, shareOfCommit, validResults } from './selection.ts';

interface Options {
  readonly tag?: readonly string[];
  readonly ci?: string | true;
  readonly part: string;
  readonly keepPassed?: true;
  readonly again?: true;
  readonly status?: true;
  readonly list?: true;
}

const program: Command = new Command('test:all')
  .argument('[text...]', 'only the files whose path contains one of these')
  .addOption(new Option('--tag <tags...>', 'only the slow files with one of these tags').choices(TAGS))
  .option('--ci [commit]', 'only the files that CI runs for a commit (default: HEAD)')
  .option('--part <k/n>', 'only one of n parts', '1/1')
  .option('--keep-passed', 'count the files that passed on earlier code')
  .option('--again', 'also run the files that have a result')
  .option('--status', 'run nothing')
  .option('--list', 'print the selected files')
  .parse();
const options = program.opts<Options>();

function filesOfCommit(commit: string | true): readonly TestFile[] {
  // A source archive has no commit, and gets the first share.
  const id =
    commit === true ? (git('rev-parse', 'HEAD') ?? '0') : git('rev-parse', '--verify', `${commit}^{commit}`);
  if (id === undefined) program.error(`${commit} is not a commit of this clone`);
  const changes = recentChanges(id);
  const areas = changedAreas(changes);
  console.log(`commit ${id.slice(0, 8)}: npm test, the core and share ${shareOfCommit(id) + 1} of ${SHARES}`);
  console.log(`areas of the last ${changes.length} commits: ${areas.join(', ') || 'none'}`);
  return ciFiles(testFiles(), id, areas);
}

function selectedFiles(): TestFile[] {
  const files = (options.ci === undefined ? testFiles() : filesOfCommit(options.ci))
    .filter(({ tags }) => options.tag?.some((tag) => tags.includes(tag)) ?? true)
    .filter(({ path }) => program.args.length === 0 || program.args.some((text) => path.includes(text)));
  if (files.length === 0) program.error(`no test file matches ${process.argv.slice(2).join(' ')}`);
  try {
    return partOf(files, options.part);
  } catch (error) {
    return program.error((error as Error).message);
  }
}

async function runAndReport(files: readonly TestFile[]): Promise<void> {
  const code = currentCode();
  const ignored = options.again && !options.status ? readResults().length : 0;
  const recorded = (): Map<string, FileResult> =>
    validResults(readResults().slice(ignored), code, options.keepPassed ?? false);
  const done = recorded();
  // The reporters record under this id, also if files are edited during the run.
  process.env['BELAY_TEST_CODE'] = code;
  const commands = options.status ? [] : await runFiles(files.filter(({ path }) => !done.has(path)));

  const all = recorded();
  const results = files.flatMap(({ path }) => all.get(path) ?? []);
  const failed = results.filter((result) => result.failed > 0);
  const passed = results.filter((result) => result.failed === 0 && result.passed > 0);
  const missing = files.filter(({ path }) => !all.has(path));
  const sum = (count: 'passed' | 'failed' | 'skipped'): number =>
    results.reduce((total, result) => total + result[count], 0);
  if (options.ci === undefined && !options.status)
    saveDurations(new Map(passed.map(({ file, seconds }) => [file, seconds])));

  // Errors are repeated here, because a log is often read only from its end.
  for (const { path } of missing) console.log(`not run: ${path}`);
  for (const { file, errors = [] } of failed) console.log([`failed: ${file}`, ...errors].join('\n'));
  for (const command of commands) console.log(`failed: ${command}`);
  const onEarlierCode = results.filter((result) => result.code !== code).length;
  console.log(
    `files: ${results.length - failed.length} passed (${onEarlierCode} on earlier code), ${failed.length} failed, ${missing.length} not run`,
  );
  console.log(
    `${sum('passed')} passed, ${Math.max(sum('failed'), commands.length)} failed, ${sum('skipped')} skipped`,
  );
  process.exitCode = failed.length + missing.length + commands.length > 0 ? 1 : 0;
}

if (options.list)
  for (const { path, seconds, tags } of longestFirst(selectedFiles()))
    console.log(`${String(seconds).padStart(5)} s  ${path}  ${tags.join(' ')}`);
else await runAndReport(selectedFiles());
