/** Entry point of a worker thread: runs each seed that it is sent. */
import { parentPort } from 'node:worker_threads';
import { type RunResult, runSeed } from './run.ts';
import type { RunKind } from './scenario.ts';

export interface Job {
  readonly seed: number;
  readonly kind: RunKind;
}

export interface Summary extends Pick<RunResult, 'digest' | 'millis' | 'blocks'> {
  /** The violated invariant, or the stack of a crash. */
  readonly failure: string | null;
}

async function run({ seed, kind }: Job): Promise<Summary> {
  try {
    const { digest, millis, blocks, violation } = await runSeed(seed, kind);
    return { digest, millis, blocks, failure: violation?.message ?? null };
  } catch (error) {
    return { digest: '0', millis: 0, blocks: [], failure: `crash: ${(error as Error).stack}` };
  }
}

parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await run(job)));
