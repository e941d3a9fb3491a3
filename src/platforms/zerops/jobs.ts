/**
 * A job is one platform operation, made of several Zerops requests. Jobs are kept in memory only: after a restart the
 * planner issues the step again, and the new job continues from the state of the services.
 */
import type { Clock } from '../../base/clock.ts';
import { asBelayError, BelayError } from '../../base/error.ts';
import { HOUR, SECOND } from '../../base/units.ts';
import type { Fence } from '../../engine/store.ts';
import type { OperationFacts } from '../../protocol/facts.ts';
import type { Attempt, Started } from '../platform.ts';
import { Project } from './project.ts';

/** Spans about a minute. */
const REQUEST_ATTEMPTS = 10;
/** A job starts over when a response is lost. */
const RUNS = 4;

export type JobResult = Extract<OperationFacts, { kind: 'succeeded' }>['result'];

export interface Job extends Attempt {
  readonly project: Project;
  progress(detail: string): void;
}

type Work = (job: Job) => Promise<JobResult> | Promise<void>;

interface Deps {
  readonly project: Project;
  readonly clock: Clock;
  readonly holds: (fence: Fence) => boolean;
  readonly ended: (clusterUid: string) => void;
}

export class Jobs {
  readonly #deps: Deps;
  readonly #facts = new Map<string, OperationFacts>();

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  facts(stepId: string): OperationFacts | undefined {
    return this.#facts.get(stepId);
  }

  async start(clusterUid: string, { stepId, fence }: Attempt, work: Work): Started {
    if (this.#facts.has(stepId)) return { operationId: stepId };
    const { project, clock, holds, ended } = this.#deps;
    // Zerops has no fencing, so a job stops when its control plane loses the lease.
    const check = (): void => {
      if (!holds(fence)) throw new BelayError('LeaseLost', 'another control plane manages the database');
    };
    const job: Job = {
      stepId,
      fence,
      project: new Project(project.api.with({ attempts: REQUEST_ATTEMPTS, check }), project.id),
      progress: (detail) => void this.#facts.set(stepId, { kind: 'running', detail }),
    };
    job.progress('waiting for Zerops');
    void run(job, work).then((facts) => {
      this.#facts.set(stepId, facts);
      clock.at(clock.now() + HOUR, () => this.#facts.delete(stepId));
      ended(clusterUid);
    });
    return { operationId: stepId };
  }
}

async function run(job: Job, work: Work): Promise<OperationFacts> {
  for (let runs = 1; ; runs++) {
    try {
      if (runs > 1) await job.project.api.sleep(2 * SECOND);
      return { kind: 'succeeded', result: (await work(job)) ?? {} };
    } catch (failure) {
      const { code, message, retry } = asBelayError(failure);
      if (code === 'LeaseLost' || code === 'Closed') return { kind: 'unknown' };
      if (code === 'PlatformCancelled') return { kind: 'cancelled', message };
      if (retry !== 'unknown-outcome' || runs === RUNS) return { kind: 'failed', code, message };
    }
  }
}
