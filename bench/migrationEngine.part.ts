/** One run of a migration's engine in a process of its own, so that its CPU time and memory can be measured. */
import { once } from 'node:events';
import { MongoClient } from 'mongodb';
import { runMigration } from '../src/migration/run.ts';
import type { MigrationGoal } from '../src/migration/types.ts';
import type { MigrationProgress } from '../src/protocol/migrationProgress.ts';

export interface EngineTask {
  readonly source: { readonly uri: string; readonly ca: string };
  readonly target: { readonly uri: string; readonly ca: string };
  /** `done` asks for the cutover once the run has caught up. */
  readonly until: 'verifying' | 'caughtUp' | 'done';
}

export interface EngineUsage {
  readonly cpuMillis: number;
  readonly peakBytes: number;
  /** The time at which each stage was last entered, and that of `caughtUp`, in milliseconds since the start. */
  readonly times: Readonly<Record<string, number>>;
}

const [task] = (await once(process, 'message')) as [EngineTask];
const [source, target] = [task.source, task.target].map(({ uri, ca }) => new MongoClient(uri, { ca }));
await Promise.all([source!.connect(), target!.connect()]);

const [started, cpuBefore] = [performance.now(), process.cpuUsage()];
const times: Record<string, number> = {};
const stop = new AbortController();
let goal: MigrationGoal = { phase: 'follow' };
let stage = '';

function report(progress: MigrationProgress): void {
  if (progress.retrying) console.error(progress.retrying);
  if (progress.stage !== stage) times[progress.stage] = performance.now() - started;
  stage = progress.stage;
  if (progress.caughtUp) times['caughtUp'] ??= performance.now() - started;
  if (progress.caughtUp) goal = { phase: 'cutover' };
  if (task.until !== 'done' && task.until in times) stop.abort();
}

await runMigration({
  id: 'bench',
  runner: 'bench',
  source: source!,
  target: target!,
  databases: {},
  goal: () => goal,
  report,
  signal: stop.signal,
}).catch((error: unknown) => {
  if (error !== stop.signal.reason) throw error;
});

const { user, system } = process.cpuUsage(cpuBefore);
const usage: EngineUsage = {
  cpuMillis: (user + system) / 1000,
  peakBytes: process.resourceUsage().maxRSS * 1024,
  times,
};
process.send?.(usage, () => process.exit());
