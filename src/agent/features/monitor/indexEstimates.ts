/** Runs the estimates of a member's shapes one at a time, only on request, and keeps their results. */
import type { Clock } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import { HOUR, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { type IndexEstimate, MAX_SHAPES } from '../../../protocol/queryStatistics.ts';
import { bounded } from '../../../system/clock.ts';
import { type Estimate, noEstimate } from './indexBenefit.ts';
import { readLogRange } from './logReader.ts';
import { SlowEntries, type SlowEntry } from './slowEntries.ts';
import { shapeId, type TrackedShape } from './slowTotals.ts';

/** How long a request waits. The estimates continue, and a later request gets them. */
const WAIT: Millis = 2 * SECOND;
const KEEP: Millis = HOUR;
/** For a shape that has been slow again since. */
const KEEP_WHILE_SLOW: Millis = 10 * MINUTE;
const RETRY: Millis = 10 * SECOND;

interface Options {
  readonly logPath: string;
  readonly shape: (id: string) => Readonly<TrackedShape> | undefined;
  readonly estimate: (entries: readonly SlowEntry[]) => Promise<Estimate>;
  readonly clock: Clock;
}

interface Job {
  readonly latest: TrackedShape['latest'];
  done?: { readonly at: Millis; readonly failed: boolean; readonly estimate: Estimate };
}

export class IndexEstimates {
  readonly #options: Options;
  readonly #jobs = new Map<string, Job>();
  #queue: Promise<void> = Promise.resolve();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Leaves out those that are not ready. */
  async of(ids: readonly string[]): Promise<readonly IndexEstimate[]> {
    const { shape, clock } = this.#options;
    if (this.#jobs.size > MAX_SHAPES)
      for (const id of this.#jobs.keys()) if (shape(id) === undefined) this.#jobs.delete(id);
    for (const id of ids) this.#start(id);
    await bounded(clock, this.#queue, WAIT).catch(() => {});
    return ids.flatMap((id) => {
      const job = this.#jobs.get(id);
      const estimate = job ? job.done?.estimate : noEstimate('its executions are no longer in the log');
      return estimate ? { id, ...estimate } : [];
    });
  }

  #start(id: string): void {
    const { logPath, estimate, clock } = this.#options;
    const [shape, previous] = [this.#options.shape(id), this.#jobs.get(id)];
    if (shape === undefined || (previous && !isOutdated(previous, shape, clock.now()))) return;
    const job: Job = { latest: shape.latest };
    this.#jobs.set(id, job);
    this.#queue = this.#queue.then(async () => {
      try {
        const result = await estimate(examplesOf(logPath, id, shape));
        job.done = { at: clock.now(), failed: false, estimate: result };
      } catch (failure) {
        const result = noEstimate(`its collection could not be sampled: ${asBelayError(failure).message}`);
        job.done = { at: clock.now(), failed: true, estimate: result };
      }
    });
  }
}

function isOutdated({ latest, done }: Job, shape: Readonly<TrackedShape>, now: Millis): boolean {
  if (done === undefined) return false;
  const keep = done.failed ? RETRY : latest.at === shape.latest.at ? KEEP : KEEP_WHILE_SLOW;
  return latest.plan !== shape.latest.plan || Math.abs(now - done.at) >= keep;
}

/** Keeps the digits of a 64-bit integer. */
const exact = (_key: string, value: unknown, context?: { readonly source?: string }): unknown =>
  !Number.isSafeInteger(value) && /^-?\d{16,19}$/.test(context?.source ?? '')
    ? { $numberLong: context?.source }
    : value;

/** Reads the entries back from the log, so that the agent stores no values. Totals of older agents have no examples. */
function examplesOf(log: string, id: string, { examples, latest }: Readonly<TrackedShape>): SlowEntry[] {
  const entries = new SlowEntries();
  return (examples.length > 0 ? examples : [latest.at]).flatMap((at) => {
    const line = readLogRange(log, { since: at, until: at, cursor: null }).lines.find((each) => {
      const entry = entries.parse(each, 0);
      return entry !== null && entry.plan === latest.plan && shapeId(entry.query) === id;
    });
    return (line && entries.parse(JSON.stringify(JSON.parse(line, exact)), 0)) || [];
  });
}
