/** Runs test files: the slow ones each in a process of its own, as many at once as the machine allows. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { MIB, SECOND } from '../../src/base/units.ts';
import { buildBelay } from '../support/build.ts';
import { SharedCluster } from '../support/kubernetes/provide.ts';
import { ROOT, type Suite, type TestFile } from './files.ts';
import { Job, type JobOptions, REPORTERS } from './job.ts';
import { installProgramsOf } from './programs.ts';
import { type FileResult, saveResult } from './record.ts';
import { hasNamespaces, type Surroundings, sandbox } from './sandbox.ts';
import { nextFile, startOrder } from './schedule.ts';
import { Meter, readProcesses, spareSeconds } from './usage.ts';

type Files = readonly TestFile[];

/** A file starts at most this often, so that the load of the previous one has begun to show. */
const SAMPLES_PER_START = 4;

function report({ file, failed, cost }: FileResult): void {
  const byProgram = Object.entries(cost?.programs ?? {})
    .slice(0, 5)
    .map((entry) => entry.join(' '));
  const usage = `${cost?.seconds} s, ${cost?.memoryMiB} MiB, ${cost?.cpuSeconds} CPU s (${byProgram.join(', ')})`;
  console.log(`${failed === 0 ? 'ok  ' : 'FAIL'}  ${file}  ${usage}`);
}

class Run {
  readonly #jobs = new Set<Job>();
  readonly #options: JobOptions;
  readonly #isolates = hasNamespaces();
  #waiting: Files;
  #cluster: { readonly shared: SharedCluster; readonly meter: Meter } | undefined;

  constructor(files: Files, options: JobOptions) {
    this.#waiting = startOrder(files);
    this.#options = options;
  }

  async all(): Promise<void> {
    if (!this.#isolates) console.log('This user cannot create namespaces, so the files share the network.');
    process.once('SIGINT', () => {
      console.log('The running files may finish. Press Ctrl-C again to end them.');
      this.#waiting = [];
    });
    try {
      await this.#startCluster();
      for (let spareCores = 0; this.#waiting.length + this.#jobs.size > 0;) {
        this.#startNext(spareCores);
        spareCores = await this.#measure();
        if (!this.#needsCluster()) await this.#stopCluster();
      }
    } finally {
      await this.#stopCluster();
    }
  }

  #running(): Files {
    return [...this.#jobs].map(({ file }) => file);
  }

  #needsCluster(): boolean {
    return [...this.#waiting, ...this.#running()].some(({ suite }) => suite === 'kubernetes');
  }

  /** Without a cluster, the other files still run. */
  async #startCluster(): Promise<void> {
    if (!this.#needsCluster()) return;
    try {
      const shared = await SharedCluster.provide();
      this.#cluster = { shared, meter: new Meter(shared.pid) };
      this.#cluster.meter.sample(readProcesses());
    } catch (error) {
      console.log(`The Kubernetes cluster did not start: ${error}`);
      this.#waiting = this.#waiting.filter(({ suite }) => suite !== 'kubernetes');
    }
  }

  async #stopCluster(): Promise<void> {
    const cluster = this.#cluster;
    this.#cluster = undefined;
    await cluster?.shared.release();
  }

  #surroundingsOf({ suite, tags }: TestFile): Surroundings {
    if (suite === 'kubernetes' && this.#cluster) return this.#cluster.shared.entrance();
    return this.#isolates ? sandbox(tags) : { prefix: [], env: {} };
  }

  #startNext(spareCores: number): void {
    const machine = { cores: os.availableParallelism(), memoryMiB: os.totalmem() / MIB, spareCores };
    const file = nextFile(this.#waiting, this.#running(), machine);
    if (file === undefined) return;
    this.#waiting = this.#waiting.filter((other) => other !== file);
    const job = new Job(file, this.#surroundingsOf(file), this.#options);
    this.#jobs.add(job);
    void job.run().then((result) => {
      saveResult(result);
      report(result);
      this.#jobs.delete(job);
    });
  }

  /** Samples the jobs for a few seconds, and returns the cores that were spare meanwhile. */
  async #measure(): Promise<number> {
    const [spareBefore, startedAt] = [spareSeconds(), performance.now()];
    for (let count = 0; count < SAMPLES_PER_START; count++) {
      await sleep(SECOND);
      this.#sample();
    }
    return ((spareSeconds() - spareBefore) * SECOND) / (performance.now() - startedAt);
  }

  /** The files in the cluster each get an equal part of its usage. */
  #sample(): void {
    const table = readProcesses();
    const meter = this.#cluster?.meter;
    const cpuBefore = meter?.cpuSeconds ?? 0;
    meter?.sample(table);
    const users = this.#running().filter(({ suite }) => suite === 'kubernetes');
    const part = meter && {
      cpuSeconds: (meter.cpuSeconds - cpuBefore) / users.length,
      memoryMiB: meter.memoryMiB / users.length,
    };
    for (const job of this.#jobs) job.sample(table, users.includes(job.file) ? part : undefined);
  }
}

/** Runs the files of a suite that has its own script, and returns that command if it failed. */
async function runScript(
  script: string,
  files: Files,
  { codeOf, commit }: JobOptions,
): Promise<readonly string[]> {
  if (files.length === 0) return [];
  // The reporter records these, also if files are edited during the run.
  const versions = `${os.tmpdir()}/belay-test-versions-${process.pid}.json`;
  const entries = files.map((file) => [file.path, { code: codeOf(file), commit }]);
  writeFileSync(versions, JSON.stringify(Object.fromEntries(entries)));
  const env = { ...process.env, BELAY_TEST_VERSIONS: versions };
  const args = ['run', '--silent', script, '--', ...files.map(({ path }) => path), ...REPORTERS];
  const [code] = await once(
    spawn('npm', args, { cwd: ROOT, env, stdio: ['ignore', 'inherit', 'inherit'] }),
    'exit',
  );
  rmSync(versions);
  return code === 0 ? [] : [`npm run ${script}`];
}

async function runScheduled(files: Files, options: JobOptions): Promise<readonly string[]> {
  if (files.length === 0) return [];
  const failures = await installProgramsOf(files);
  process.env['BELAY_TEST_BUILD'] = await buildBelay();
  await new Run(files, options).all();
  return failures;
}

/** Returns the commands and installations that failed, which they can also do outside any test. */
export async function runFiles(files: Files, options: JobOptions): Promise<readonly string[]> {
  const of = (...suites: readonly Suite[]): Files => files.filter(({ suite }) => suites.includes(suite));
  return [
    ...(await runScript('test', of('fast'), options)),
    ...(await runScheduled(of('real', 'kubernetes'), options)),
    ...(await runScript('test:systemd', of('systemd'), options)),
    ...(await runScript('test:image', of('image'), options)),
  ];
}
