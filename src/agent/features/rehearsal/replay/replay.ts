/** Replays the samples on the temporary copy. */

import type { ClientSession, Db, MongoClient } from 'mongodb';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { storedAs } from '../../../../collections/collectionKind.ts';
import { ignoreRefusal, WHOLE_DEFINITIONS } from '../../../../driver/command.ts';
import { type Sample, SampleReader } from '../sampling/samples.ts';
import { type Execution, execute, explainFailure } from './execute.ts';
import { type Baseline, BEFORE, type Outcome, readBaselines, sameDigests, writeRun } from './outcomes.ts';
import { type Prepared, prepare, type Views } from './prepare.ts';

const PASS_LIMIT: Millis = 10 * MINUTE;
const SAMPLE_LIMIT: Millis = 30 * SECOND;
/** A reference form sorts all its input, so it can be far slower than the sample. */
const REFERENCE_LIMIT: Millis = 3 * SECOND;

export interface ReplayOptions {
  readonly directory: string;
  /** `before`, which comes first, or the name of a stage after the change. */
  readonly run: string;
  readonly signal: AbortSignal;
  /** Called after each sample. */
  readonly progress?: () => void;
  /** The time limit of one sample. */
  readonly limitMillis?: Millis;
}

/** Stores the outcomes in the directory. `before` runs everything twice, to find the results that vary by themselves. */
export async function replaySamples(client: MongoClient, options: ReplayOptions): Promise<void> {
  const { directory, run, signal, progress, limitMillis = SAMPLE_LIMIT } = options;
  await assertCopy(client);
  const samples = new SampleReader(directory);
  const session = client.startSession({ causalConsistency: false });

  const pass = async <T>(work: (pass: Pass, sample: Sample, index: number) => Promise<T>): Promise<T[]> => {
    const current = new Pass(client, session, limitMillis);
    const results: T[] = [];
    for (const sample of samples) {
      signal.throwIfAborted();
      results.push(await work(current, sample, results.length));
      progress?.();
    }
    return results;
  };
  try {
    if (run === BEFORE) {
      const firsts = await pass((current, sample) => current.replay(sample, null));
      const baselines = await pass(async (current, sample, index): Promise<Baseline> => {
        const { namespace, operation, shape, variant, matched } = sample;
        const first = firsts[index] as Outcome;
        const second =
          first.kind === 'timedOut' || first.kind === 'skipped' ? first : await current.replay(sample, first);
        const traits = (await current.prepare(sample))?.traits ?? null;
        return { namespace, operation, shape, variant, matched, traits, first, second };
      });
      writeRun(directory, run, baselines);
    } else {
      const baselines = readBaselines(directory);
      const outcomes = await pass((current, sample, index) =>
        current.replay(sample, baselines[index]?.first ?? null),
      );
      writeRun(directory, run, outcomes);
    }
  } finally {
    samples.close();
    void session.endSession().catch(() => {});
  }
}

/** Guards against a connection to a live member. */
async function assertCopy(client: MongoClient): Promise<void> {
  const admin = client.db('admin');
  const { hosts = [], passives = [], isWritablePrimary } = await admin.command({ hello: 1 });
  const { ttlMonitorEnabled } = await admin.command({ getParameter: 1, ttlMonitorEnabled: 1 });
  if (!isWritablePrimary || hosts.length + passives.length !== 1 || ttlMonitorEnabled)
    throw new Error(
      'samples are replayed only on the primary of a one-member replica set without a TTL monitor',
    );
}

/** One run through the samples. */
class Pass {
  readonly #client: MongoClient;
  readonly #session: ClientSession;
  readonly #limit: Millis;
  readonly #start: Millis = performance.now();
  readonly #views = new Map<string, Views>();
  /** The time taken by each variant's samples, and by their reference forms. */
  readonly #spent = new Map<string, { samples: Millis; references: Millis }>();

  constructor(client: MongoClient, session: ClientSession, limit: Millis) {
    this.#client = client;
    this.#session = session;
    this.#limit = limit;
  }

  async prepare(sample: Sample): Promise<Prepared | null> {
    const db = this.#db(sample);
    const views = this.#views.get(db.databaseName) ?? (await open(db));
    this.#views.set(db.databaseName, views);
    return prepare(sample, views);
  }

  /** `first` is the sample's outcome in the first pass. */
  async replay(sample: Sample, first: Outcome | null): Promise<Outcome> {
    if (first?.kind === 'skipped' && first.reason !== 'TooLarge') return first;
    const prepared = await this.prepare(sample);
    if (prepared === null)
      return { kind: 'skipped', reason: sample.command === null ? 'Truncated' : 'NotReplayable' };
    const spent = this.#spent.get(sample.variant) ?? { samples: 0, references: 0 };
    this.#spent.set(sample.variant, spent);
    // Later passes get more time, so that they reach every sample of the first.
    const slack = first === null ? 1 : 2;
    const started = performance.now();
    if (spent.samples >= slack * this.#limit || started >= this.#start + slack * PASS_LIMIT)
      return { kind: 'skipped', reason: 'TimeLimit' };

    const { command, reference, explained, traits } = prepared;
    const db = this.#db(sample);
    // A sample that nearly reached the limit must not exceed it by chance.
    const limit = Math.max(this.#limit, first?.kind === 'completed' ? slack * first.millis : 0);
    const execution: Execution = { db, session: this.#session, traits, limit, measure: true };
    for (const name of traits.collections) await clearPlanCache(db, name);
    const outcome =
      (explained && (await explainFailure(explained, execution))) ?? (await execute(command, execution));
    const finished = performance.now();
    spent.samples += finished - started;
    if (outcome.kind !== 'completed' || reference === null) return outcome;

    const isNeeded =
      first === null
        ? spent.references < REFERENCE_LIMIT
        : first.kind === 'completed' &&
          first.reference !== undefined &&
          (traits.isWrite || !sameDigests(first.result, outcome.result));
    if (!isNeeded) return outcome;
    const checked = await execute(reference, {
      ...execution,
      limit: slack * REFERENCE_LIMIT,
      measure: false,
    });
    spent.references += performance.now() - finished;
    return checked.kind === 'completed' ? { ...outcome, reference: checked.result } : outcome;
  }

  #db({ namespace }: Sample): Db {
    return this.#client.db(namespace.slice(0, namespace.indexOf('.')));
  }
}

/** Turns the profiler on, and reads the views. Any other special collection counts as a view of its stored documents. */
async function open(db: Db): Promise<Views> {
  await db.command({ profile: 2, filter: 'unset' });
  const listed = await db.listCollections({ type: { $ne: 'collection' } }, WHOLE_DEFINITIONS).toArray();
  return new Map(
    listed.map((each) => [
      each.name,
      { viewOn: each.options?.['viewOn'] ?? storedAs(each).name, pipeline: each.options?.['pipeline'] ?? [] },
    ]),
  );
}

/** A cached plan would make a sample's work depend on the samples before it. The server refuses a view. */
async function clearPlanCache(db: Db, collection: string): Promise<void> {
  await db.command({ planCacheClear: collection }).catch(ignoreRefusal);
}
