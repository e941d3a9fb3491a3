/** `npm run test:all`, `test:area` and `test:ci`: selects whole test files, runs them and sums up. See CONTRIBUTING.md. */
import { Command, Option } from 'commander';
import { currentCheckout } from './code.ts';
import { costOf, saveCosts } from './costs.ts';
import { TAGS, type TestFile, testFiles } from './files.ts';
import { type FileResult, historyText, readResults } from './record.ts';
import { runFiles } from './run.ts';
import { nextRunNumber } from './runNumber.ts';
import { startOrder } from './schedule.ts';
import { ciFiles, partOf, SHARES, validResults } from './selection.ts';

interface Options {
  readonly tag?: readonly string[];
  readonly ci?: string | true;
  readonly part: string;
  readonly keepPassed?: true;
  readonly again?: true;
  readonly bail?: true;
  readonly status?: true;
  readonly list?: true;
}

/** A file that keeps failing is not worth more of a run's time. */
const PASSES = 3;

const program: Command = new Command('test:all')
  .argument('[text...]', 'only the files whose path contains one of these')
  .addOption(new Option('--tag <tags...>', 'only the slow files with one of these tags').choices(TAGS))
  .option('--ci [share]', 'only the files of a run of CI (default: the next share)')
  .option('--part <k/n>', 'only one of n parts', '1/1')
  .option('--keep-passed', 'count the files that passed on earlier code')
  .option('--again', 'also run the files that have a result')
  .option('--bail', 'end each slow file at its first failure')
  .option('--status', "run nothing, and show each file's last pass and recent failures")
  .option('--list', 'print the selected files')
  .parse();
const options = program.opts<Options>();

function filesOfShare(given: string | true): readonly TestFile[] {
  const share =
    given === true ? (nextRunNumber(!options.list && !options.status) % SHARES) + 1 : Number(given);
  if (!Number.isInteger(share) || share < 1 || share > SHARES)
    program.error(`the share must be from 1 to ${SHARES}`);
  console.log(`npm test, the core and share ${share} of ${SHARES}`);
  return ciFiles(testFiles(), share);
}

function runnable(files: readonly TestFile[]): readonly TestFile[] {
  if (!process.env['BELAY_WITHOUT_CGROUP_V1']) return files;
  console.log('without the tests of Kubernetes, the image, Compose and slow disks, which need cgroup v1');
  return files.filter(
    ({ suite, tags }) => suite !== 'kubernetes' && suite !== 'image' && !tags.includes('compose'),
  );
}

function selectedFiles(): TestFile[] {
  const files = runnable(options.ci === undefined ? testFiles() : filesOfShare(options.ci))
    .filter(({ tags }) => options.tag?.some((tag) => tags.includes(tag)) ?? true)
    .filter(({ id }) => program.args.length === 0 || program.args.some((text) => id.includes(text)));
  if (files.length === 0) program.error(`no test file matches ${process.argv.slice(2).join(' ')}`);
  try {
    return partOf(files, options.part);
  } catch (error) {
    return program.error((error as Error).message);
  }
}

async function runAndReport(files: readonly TestFile[]): Promise<void> {
  const checkout = currentCheckout();
  const codes = new Map(files.map((file) => [file.id, checkout.codeOf(file)]));
  const isCurrent = ({ file, code }: FileResult): boolean => code === codes.get(file);
  const ignored = options.again && !options.status ? readResults().length : 0;
  const recorded = (): Map<string, FileResult> =>
    validResults(readResults().slice(ignored), isCurrent, options.keepPassed ?? false);
  const done = recorded();
  const commands = options.status
    ? []
    : await runFiles(
        files.filter(({ id }) => !done.has(id)),
        { ...checkout, passes: options.bail ? 1 : PASSES },
      );

  const all = recorded();
  const results = files.flatMap(({ id }) => all.get(id) ?? []);
  const failed = results.filter((result) => result.failed > 0);
  const passed = results.filter((result) => result.failed === 0 && result.passed > 0);
  const missing = files.filter(({ id }) => !all.has(id));
  const sum = (count: 'passed' | 'failed' | 'skipped'): number =>
    results.reduce((total, result) => total + result[count], 0);
  if (options.ci === undefined && !options.status)
    saveCosts(new Map(passed.flatMap(({ file, cost }) => (cost ? [[file, cost]] : []))));

  const history = Map.groupBy(readResults(), ({ file }) => file);
  for (const { id } of options.status ? files : missing)
    console.log(`${all.has(id) ? 'run' : 'not run'}: ${id}  ${historyText(history.get(id) ?? [])}`);
  // Errors are repeated here, because a log is often read only from its end.
  for (const { file, errors = [] } of failed) console.log([`failed: ${file}`, ...errors].join('\n'));
  for (const command of commands) console.log(`failed: ${command}`);
  const onEarlierCode = results.filter((result) => !isCurrent(result)).length;
  console.log(
    `files: ${results.length - failed.length} passed (${onEarlierCode} on earlier code), ${failed.length} failed, ${missing.length} not run`,
  );
  console.log(
    `${sum('passed')} passed, ${Math.max(sum('failed'), commands.length)} failed, ${sum('skipped')} skipped`,
  );
  process.exitCode = failed.length + missing.length + commands.length > 0 ? 1 : 0;
}

function list(files: readonly TestFile[]): void {
  for (const file of startOrder(files.filter(({ suite }) => suite !== 'fast'))) {
    const { seconds, cpuSeconds, memoryMiB } = costOf(file);
    const columns = [`${seconds} s`, `${cpuSeconds} CPU s`, `${memoryMiB} MiB`].map((text) =>
      text.padStart(10),
    );
    console.log([...columns, file.id, ...file.tags].join('  '));
  }
}

if (options.list) list(selectedFiles());
else await runAndReport(selectedFiles());
