/** Shared by the benchmarks: results, statistics and measurements of processes. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';

/** One measurement. Its ratio to a baseline of the same run is comparable between machines. */
export interface BenchResult {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  /** Null if there is no baseline. */
  readonly baseline: number | null;
  /** value / baseline. */
  readonly ratio: number | null;
  /** Null if the measurement has no target. */
  readonly target: string | null;
  /** Whether the target is met; null without one. */
  readonly ok: boolean | null;
  readonly detail: Readonly<Record<string, unknown>>;
}

/** The exports of a benchmark file. */
export interface Bench {
  readonly name: string;
  readonly withoutMongodb?: true;
  /** A generator has each result printed as soon as it is known. */
  run(): Promise<readonly BenchResult[]> | AsyncIterable<BenchResult>;
}

/** A measurement without a baseline. `below` is its target. */
export function measured(
  name: string,
  value: number,
  unit: string,
  options: { readonly below?: number; readonly detail?: Readonly<Record<string, unknown>> } = {},
): BenchResult {
  const { below, detail = {} } = options;
  const target = below === undefined ? null : `< ${below} ${unit}`;
  const ok = below === undefined ? null : value < below;
  return { name, value: round(value), unit, baseline: null, ratio: null, target, ok, detail };
}

/** A number that must be zero. */
export const none = (
  name: string,
  value: number,
  detail: Readonly<Record<string, unknown>>,
): BenchResult => ({
  name,
  value,
  unit: '',
  baseline: null,
  ratio: null,
  target: '0',
  ok: value === 0,
  detail,
});

/** A number against a baseline. `ratioAtMost` and `ratioAtLeast` are its targets. */
export function compared(
  name: string,
  value: number,
  unit: string,
  baseline: number,
  options: {
    readonly ratioAtMost?: number;
    readonly ratioAtLeast?: number;
    readonly detail?: Readonly<Record<string, unknown>>;
  } = {},
): BenchResult {
  const { ratioAtMost, ratioAtLeast, detail = {} } = options;
  const ratio = value / baseline;
  const targets = [
    ...(ratioAtMost === undefined ? [] : [`ratio ≤ ${ratioAtMost}`]),
    ...(ratioAtLeast === undefined ? [] : [`ratio ≥ ${ratioAtLeast}`]),
  ];
  const ok = ratio <= (ratioAtMost ?? Number.POSITIVE_INFINITY) && ratio >= (ratioAtLeast ?? 0);
  return {
    name,
    value: round(value),
    unit,
    baseline: round(baseline),
    ratio: round(ratio),
    target: targets.length === 0 ? null : targets.join(', '),
    ok: targets.length === 0 ? null : ok,
    detail,
  };
}

/** Rounds to four significant digits. */
export const round = (value: number): number =>
  Number.isInteger(value) ? value : Number(value.toPrecision(4));

// ── statistics ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** `part` is from 0 to 1, and `values` must not be empty. */
export function quantile(values: readonly number[], part: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(part * sorted.length))] as number;
}

export const median = (values: readonly number[]): number => quantile(values, 0.5);

/** Of the ratio of two rates, from pairs of neighbouring rounds. */
export function standardError(managed: readonly number[], alone: readonly number[]): number {
  const mean = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0) / values.length;
  const differences = managed.map((rate, i) => (rate - (alone[i] ?? rate)) / mean(alone));
  const bias = mean(differences);
  return round(Math.sqrt(mean(differences.map((each) => (each - bias) ** 2)) / differences.length));
}

/** Slope of the straight line through the points (least squares). */
export function slope(points: readonly (readonly [x: number, y: number])[]): number {
  const meanX = points.reduce((sum, [x]) => sum + x, 0) / points.length;
  const meanY = points.reduce((sum, [, y]) => sum + y, 0) / points.length;
  const over = points.reduce((sum, [x, y]) => sum + (x - meanX) * (y - meanY), 0);
  return over / points.reduce((sum, [x]) => sum + (x - meanX) ** 2, 0);
}

// ── processes ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** Ticks per second of /proc/PID/stat. */
const TICKS = Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' }));

/** Adds up the first `count` of the user and system times of a process and of its children that have ended. */
function sumOfTimes(pid: number, count: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The name in parentheses can contain spaces. Field 3 follows it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const ticks = fields.slice(11, 11 + count).reduce((sum, field) => sum + Number(field), 0);
  return (ticks / TICKS) * 1_000;
}

/** The CPU time that a process has used so far, in milliseconds. */
export const cpuMillis = (pid: number): number => sumOfTimes(pid, 2);
export const cpuMillisWithChildren = (pid: number): number => sumOfTimes(pid, 4);

/** Memory a process holds now (RSS), in bytes. */
export function rssBytes(pid: number): number {
  const line = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
  return Number(line?.[1]) * 1_024;
}

/** The process's CPU use while `during` runs, in percent of one core. */
export async function coreShare(pid: number, during: () => Promise<void>): Promise<number> {
  const [cpu, started] = [cpuMillis(pid), performance.now()];
  await during();
  return ((cpuMillis(pid) - cpu) / (performance.now() - started)) * 100;
}

export const sleep = (millis: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, millis));

/** Polls until the condition holds. Throws after `patience` milliseconds. */
export async function until(
  what: string,
  condition: () => Promise<boolean> | boolean,
  patience = 120_000,
  every = 20,
): Promise<void> {
  const end = performance.now() + patience;
  while (!(await condition())) {
    if (performance.now() > end) throw new Error(`not reached within ${patience} ms: ${what}`);
    await sleep(every);
  }
}

/** The first of `count` consecutive free ports below the ephemeral range. */
export async function freeRange(count: number): Promise<number> {
  for (;;) {
    const first = 20_000 + Math.floor(Math.random() * 10_000);
    const free = await Promise.all(Array.from({ length: count }, (_, i) => isFree(first + i)));
    if (free.every(Boolean)) return first;
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/** The 1-minute load average, which accompanies wall-clock results. */
export const load = (): number => Number(readFileSync('/proc/loadavg', 'utf8').split(' ')[0]);

/** Prints progress to stderr. Results go to stdout. */
export const say = (text: string): void => void process.stderr.write(`${text}\n`);

/** The control plane's metrics that benchmarks read. */
export interface ControlPlaneMetrics {
  readonly converged: number;
  /** Hosts whose channel is open. */
  readonly connected: number;
  readonly storeWrites: number;
  /** The store writes of reconciles. */
  readonly passWrites: number;
  /** The store writes that renewed leases. */
  readonly renewals: number;
  /** The store writes of metric history. */
  readonly historyWrites: number;
  readonly passes: number;
}

export async function metricsOf(server: {
  readonly url: string;
  readonly token: string;
}): Promise<ControlPlaneMetrics> {
  const answer = await fetch(`${server.url}/metrics`, {
    headers: { authorization: `Bearer ${server.token}` },
  });
  const text = await answer.text();
  const one = (metric: string): number =>
    Number(new RegExp(`^${metric} (\\S+)$`, 'm').exec(text)?.[1] ?? Number.NaN);
  return {
    converged: one('belay_engine_converged'),
    connected: one('belay_hosts_connected'),
    storeWrites: one('belay_store_writes_total'),
    passWrites: one('belay_engine_pass_writes_total'),
    renewals: one('belay_lease_renewals_total'),
    historyWrites: one('belay_store_history_writes_total'),
    passes: one('belay_engine_passes_total'),
  };
}

/** The store writes besides the renewals of leases and metric history. An idle control plane has none. */
export const otherWrites = ({ storeWrites, renewals, historyWrites }: ControlPlaneMetrics): number =>
  storeWrites - renewals - historyWrites;

/** Those with which `bin/belay` starts an agent. */
export const AGENT_FLAGS = [
  ...['--max-semi-space-size=4', '--no-allocation-site-pretenuring', '--disable-warning=ExperimentalWarning'],
  ...['--no-concurrent-sparkplug', '--no-concurrent-recompilation', '--expose-gc'],
];
export const AGENT_ENVIRONMENT = { MALLOC_MMAP_THRESHOLD_: String(1024 * 1024) };
