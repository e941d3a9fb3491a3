/**
 * Runs one test file in Vitest processes of its own.
 *
 * The tests of a file share their servers, which a failed test may leave in any state. So a pass over the file ends at its
 * first failure, and the next pass runs the other tests on new servers. A test that has failed does not run again.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { Checkout } from './code.ts';
import { ROOT, type TestFile } from './files.ts';
import { type FileResult, readResults } from './record.ts';
import type { Surroundings } from './sandbox.ts';
import { Meter, type ProcessTable } from './usage.ts';

export const REPORTERS: readonly string[] = ['default', path.join(import.meta.dirname, 'reporter.ts')].map(
  (name) => `--reporter=${name}`,
);
const VITEST = [process.execPath, path.join(ROOT, 'node_modules/vitest/vitest.mjs'), 'run'];
const END_WITH_RUN = ['setpriv', '--pdeathsig', 'KILL'];
const LOGS = 'artifacts/test-logs';

export interface JobOptions extends Checkout {
  /** The most passes over a file. */
  readonly passes: number;
}

type Outcome = Required<
  Pick<FileResult, 'passed' | 'failed' | 'skipped' | 'failedTests' | 'hasRemainingTests' | 'errors'>
>;

/** Copies the logs of Vitest, of Belay and of the members, and says where they are. */
function keepLogs(directory: string, target: string): string {
  for (const log of fs.globSync('**/*.log', { cwd: directory }))
    fs.cpSync(path.join(directory, log), path.join(ROOT, target, log), { recursive: true });
  return `logs: ${target}`;
}

export class Job {
  readonly file: TestFile;
  readonly #surroundings: Surroundings;
  readonly #options: JobOptions;
  #meter: Meter | undefined;
  #sharedCpuSeconds = 0;
  #peakMiB = 0;

  constructor(file: TestFile, surroundings: Surroundings, options: JobOptions) {
    this.file = file;
    this.#surroundings = surroundings;
    this.#options = options;
  }

  /** `shared` is this job's part of what the Kubernetes cluster has used since the last sample. */
  sample(table: ProcessTable, shared = { cpuSeconds: 0, memoryMiB: 0 }): void {
    this.#meter?.sample(table);
    this.#sharedCpuSeconds += shared.cpuSeconds;
    this.#peakMiB = Math.max(this.#peakMiB, (this.#meter?.memoryMiB ?? 0) + shared.memoryMiB);
  }

  async run(): Promise<FileResult> {
    const startedAt = performance.now();
    const logs = path.join(LOGS, this.file.id.replace('.test.ts', ''));
    fs.rmSync(path.join(ROOT, logs), { recursive: true, force: true });
    const outcomes: Outcome[] = [];
    let last: Outcome;
    do {
      const failedBefore = outcomes.flatMap(({ failedTests }) => failedTests);
      last = await this.#pass(failedBefore, path.join(logs, `pass-${outcomes.length + 1}`));
      outcomes.push(last);
    } while (this.#continuesAfter(last, outcomes.length));
    const failedEarlier = outcomes.slice(0, -1).flatMap(({ failedTests }) => failedTests).length;
    return {
      file: this.file.id,
      code: this.#options.codeOf(this.file),
      commit: this.#options.commit,
      passed: last.passed,
      failed: last.failed + failedEarlier,
      skipped: last.skipped - failedEarlier,
      errors: outcomes.flatMap(({ errors }) => errors),
      cost: {
        seconds: Math.ceil((performance.now() - startedAt) / 1000),
        cpuSeconds: Math.round((this.#meter?.cpuSeconds ?? 0) + this.#sharedCpuSeconds),
        memoryMiB: Math.round(this.#peakMiB),
        programs: {
          ...(this.#sharedCpuSeconds > 0 && { cluster: Math.round(this.#sharedCpuSeconds) }),
          ...this.#meter?.programs(),
        },
      },
    };
  }

  /** A failed hook would fail again. */
  #continuesAfter({ failedTests, hasRemainingTests }: Outcome, passes: number): boolean {
    return failedTests.length > 0 && hasRemainingTests && passes < this.#options.passes;
  }

  async #pass(failedBefore: readonly string[], logs: string): Promise<Outcome> {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'bt-'));
    // Some tests run Belay as another user.
    fs.chmodSync(directory, 0o1777);
    const [record, output] = [path.join(directory, 'result.jsonl'), path.join(directory, 'vitest.log')];
    const exitCode = await this.#vitest(output, {
      TMPDIR: directory,
      BELAY_TEST_RECORD: record,
      BELAY_TEST_FAILED: JSON.stringify(failedBefore),
    });
    const nothing = {
      passed: 0,
      failed: 0,
      skipped: 0,
      failedTests: [],
      hasRemainingTests: false,
      errors: [],
    };
    const outcome = { ...nothing, ...readResults(record).at(-1) };
    const hasPassed = exitCode === 0 && outcome.failed === 0;
    const causes =
      outcome.errors.length > 0 ? outcome.errors : [fs.readFileSync(output, 'utf8').slice(-6000)];
    const errors = hasPassed ? [] : [...causes, keepLogs(directory, logs)];
    await fs.promises.rm(directory, { recursive: true, force: true, maxRetries: 5 });
    return { ...outcome, failed: hasPassed ? 0 : Math.max(1, outcome.failed), errors };
  }

  async #vitest(output: string, variables: NodeJS.ProcessEnv): Promise<number | null> {
    const { suite, path: file, build } = this.file;
    const { prefix, env } = this.#surroundings;
    const log = fs.openSync(output, 'a');
    const [program = '', ...args] = [
      ...END_WITH_RUN,
      ...prefix,
      ...VITEST,
      '--project',
      suite,
      '--bail=1',
      file,
      ...REPORTERS,
    ];
    const child = spawn(program, args, {
      cwd: ROOT,
      // Linux shares the CPU among sessions, and each member has its own. In one session, all files' daemons would starve.
      detached: true,
      stdio: ['ignore', log, log],
      env: {
        ...process.env,
        ...env,
        ...variables,
        ...(build && { BELAY_TEST_VERSION: build, BELAY_TEST_PERIODS: 'short' }),
        NODE_COMPILE_CACHE: path.join(ROOT, 'node_modules/.cache/compile'),
        BELAY_KEEP: '1',
      },
    });
    fs.closeSync(log);
    this.#meter = new Meter(child.pid ?? -1);
    const [exitCode] = await once(child, 'exit');
    return exitCode;
  }
}
