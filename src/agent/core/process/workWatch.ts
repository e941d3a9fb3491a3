/** Reports the progress of a mongod that is starting, recovering or shutting down, and so cannot be asked for it. */

import type { Clock } from '../../../base/clock.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { DatabaseFacts, WorkFacts } from '../../../protocol/facts.ts';
import { readTail } from '../../../system/files.ts';
import { isSuspended, usageOf } from '../../../system/procfs.ts';
import { processActivity } from '../../../system/progress.ts';
import { LOG_TAIL } from '../limits.ts';
import type { Supervisor } from './supervisor.ts';

const INTERVAL: Millis = 5 * SECOND;
/** A single `fsync` can take minutes, and shows no activity. */
const IDLE_LIMIT: Millis = 3 * MINUTE;
/** `msg` is a fixed text. The attributes can hold documents. */
const STEP = /"c":"(?:STORAGE|RECOVERY|REPL|INDEX|INITSYNC|ROLLBACK)",.*?"msg":"([^"\\]{1,100})"/;

interface Options {
  readonly clock: Clock;
  readonly logPath: string;
  readonly changed: () => void;
}

type Process = Pick<Supervisor, 'facts' | 'pid' | 'stopping'>;

function phaseOf({ facts, stopping }: Process, database: DatabaseFacts | null): WorkFacts['phase'] | null {
  if (stopping) return 'stopping';
  if (facts.kind === 'starting') return facts.answered ? null : 'starting';
  if (database?.kind !== 'reachable' || !database.initiated || database.tooStale) return null;
  if (database.state === 'STARTUP2') return 'syncing';
  return database.state === 'RECOVERING' || database.state === 'ROLLBACK' ? 'recovering' : null;
}

function lastStep(log: string): string | undefined {
  const line = log.split('\n').findLast((each) => STEP.test(each) || each.includes('"c":"WTRECOV"'));
  return line && (STEP.exec(line)?.[1] ?? 'WiredTiger recovery');
}

export class WorkWatch {
  /** Undefined unless the process is making progress. */
  facts: WorkFacts | undefined;
  readonly #options: Options;
  #watched = '';
  #closed = false;
  #cancel: () => void = () => {};

  constructor(options: Options) {
    this.#options = options;
  }

  follow(process: Process, database: DatabaseFacts | null): void {
    const phase = phaseOf(process, database);
    const { pid } = process;
    if (this.#closed || this.#watched === `${pid} ${phase}`) return;
    this.#watched = `${pid} ${phase}`;
    this.#cancel();
    this.facts = undefined;
    if (pid !== null && phase !== null) this.#watch(pid, phase);
  }

  close(): void {
    this.#closed = true;
    this.#cancel();
  }

  #watch(pid: number, phase: WorkFacts['phase']): void {
    const { clock, logPath, changed } = this.#options;
    const [first, activity] = [usageOf(pid), processActivity(pid, clock)];
    let [count, idle] = [0, 0];
    const sample = (): void => {
      const [usage, before] = [usageOf(pid), count];
      count = activity();
      idle = count === before ? idle + INTERVAL : 0;
      this.facts = undefined;
      if (usage !== null && first !== null && idle < IDLE_LIMIT && !isSuspended(pid)) {
        const step = lastStep(readTail(logPath, LOG_TAIL));
        const [cpuMillis, ioBytes] = [usage.cpuMillis - first.cpuMillis, usage.ioBytes - first.ioBytes];
        this.facts = { phase, cpuMillis, ioBytes, ...(step && { step }) };
      }
      this.#cancel = clock.at(clock.now() + INTERVAL, sample);
      changed();
    };
    this.#cancel = clock.at(clock.now() + INTERVAL, sample);
  }
}
