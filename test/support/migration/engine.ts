/** Runs the engine of a migration between two plain deployments, without a control plane or an agent. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BSON, Document, MongoClient } from 'mongodb';
import { expect } from 'vitest';
import { MigrationFailure, type MigrationFailureReport } from '../../../src/migration/failure.ts';
import { runMigration } from '../../../src/migration/run.ts';
import type { MigrationGoal, MigrationInput, MigrationResult } from '../../../src/migration/types.ts';
import type { MigrationProgress } from '../../../src/protocol/migrationProgress.ts';
import { differences, type RecordedState, recordData } from '../../../src/selftest/state.ts';
import { withoutServerDetails } from './equality.ts';
import { type Login, READER, type Source } from './source.ts';

const PATIENCE = 150_000;

/** The roles that the engine needs on the target. */
const COPIER: Login = {
  user: 'copier',
  pwd: 'copier-secret-4',
  roles: [
    'readWriteAnyDatabase',
    'dbAdminAnyDatabase',
    'clusterMonitor',
    'backup',
    'restore',
    'enableSharding',
  ],
};

export interface Item extends Document {
  _id: string | number | boolean | Date | BSON.BSONValue | Map<string, unknown>;
}

export class EngineRun {
  goal: MigrationGoal;
  progress: MigrationProgress | undefined;
  /** Called with each report, before the engine continues. */
  onProgress = (_progress: MigrationProgress): void => {};
  readonly result: Promise<MigrationResult>;
  readonly #stop = new AbortController();
  readonly #errors = new Set<string>();

  constructor(input: Omit<MigrationInput, 'goal' | 'report' | 'signal'>, goal: MigrationGoal) {
    this.goal = goal;
    const report = (progress: MigrationProgress): void => {
      this.progress = progress;
      if (progress.retrying) this.#errors.add(progress.retrying);
      this.onProgress(progress);
    };
    this.result = runMigration({
      stallLimit: 120_000,
      ...input,
      goal: () => this.goal,
      report,
      signal: this.#stop.signal,
    });
    this.result.catch(() => {});
  }

  async until(isReached: (progress: MigrationProgress) => boolean): Promise<MigrationProgress> {
    for (const end = Date.now() + PATIENCE; Date.now() < end; await Promise.race([this.result, sleep(20)]))
      if (this.progress && isReached(this.progress)) return this.progress;
    await this.stop();
    throw new Error(
      `not reached: ${isReached}\n${JSON.stringify([this.progress, ...this.#errors], null, 1)}`,
    );
  }

  caughtUp(): Promise<MigrationProgress> {
    return this.until(({ caughtUp }) => caughtUp);
  }

  async cutOver(): Promise<MigrationResult> {
    this.goal = { phase: 'cutover' };
    await this.until(({ stage }) => stage === 'done');
    return this.result;
  }

  /** Ends the run at once. Its commands in flight lose their connections, as they do when a process is killed. */
  async stop(): Promise<void> {
    this.#stop.abort(new Error('stopped'));
    await this.result.catch((error: unknown) => {
      if (error !== this.#stop.signal.reason) throw error;
    });
  }

  async failure(): Promise<MigrationFailureReport> {
    const error: unknown = await this.until(({ stage }) => stage === 'done').catch((thrown) => thrown);
    if (error instanceof MigrationFailure) return error.report;
    throw new Error('the migration did not fail', { cause: error });
  }
}

/** A source and a target, with the engine's clients and with clients that may do anything. */
export class Pair {
  readonly source: MongoClient;
  readonly target: MongoClient;
  readonly engine: Pick<MigrationInput, 'source' | 'target'>;
  readonly #runs: EngineRun[] = [];

  private constructor(source: MongoClient, target: MongoClient, engine: Pair['engine']) {
    this.source = source;
    this.target = target;
    this.engine = engine;
  }

  static async connect(from: Source, to: Source): Promise<Pair> {
    const [source, target] = await Promise.all([from.connect(), to.connect()]);
    const { user, ...fields } = COPIER;
    if ((await target.db('admin').command({ usersInfo: user }))['users'].length === 0)
      await target.db('admin').command({ createUser: user, ...fields });
    return new Pair(source, target, { source: await from.connect(READER), target: await to.connect(COPIER) });
  }

  /** Returns a function that starts or resumes one migration of these databases. */
  migration(...include: string[]): (goal?: MigrationGoal, input?: Partial<MigrationInput>) => EngineRun {
    const id = randomUUID();
    return (goal = { phase: 'follow' }, input = {}) => {
      const run = new EngineRun(
        { id, runner: 'test', ...this.engine, databases: { include }, ...input },
        goal,
      );
      this.#runs.push(run);
      return run;
    };
  }

  async stopRuns(): Promise<void> {
    await Promise.allSettled(this.#runs.splice(0).map((run) => run.stop()));
  }

  /** Compares with code that the engine does not use. */
  async expectEqual(...databases: string[]): Promise<void> {
    const stateOf = async (client: MongoClient): Promise<RecordedState> =>
      Object.fromEntries(
        Object.entries(await recordData(client))
          .filter(([key]) => databases.some((name) => key.startsWith(`${name}.`)))
          .map(([key, value]) => [key, withoutServerDetails(value)]),
      );
    const [expected, actual] = await Promise.all([stateOf(this.source), stateOf(this.target)]);
    expect(Object.keys(expected)).not.toEqual([]);
    expect(differences(expected, actual)).toEqual([]);
  }
}
