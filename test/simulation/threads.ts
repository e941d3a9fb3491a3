import { parentPort, Worker } from 'node:worker_threads';
import type { RunResult } from './run.ts';
import type { RunKind } from './scenario.ts';

export type SeedKind = RunKind | 'archive';

interface Job {
  readonly seed: number;
  readonly kind: SeedKind;
  readonly withTrace?: boolean | undefined;
}

export interface SeedResult extends Pick<RunResult, 'digest' | 'millis' | 'blocks' | 'lines' | 'violation'> {
  readonly scenario: unknown;
}

interface Summary extends Pick<RunResult, 'digest' | 'millis' | 'blocks'> {
  /** The violated invariant, or the stack of a crash. */
  readonly failure: string | null;
  readonly trace?: string;
}

/** In a worker thread: runs each seed that it is sent. */
export function serveSeeds(runSeed: (seed: number, kind: SeedKind) => Promise<SeedResult>): void {
  const run = async ({ seed, kind, withTrace }: Job): Promise<Summary> => {
    try {
      const { digest, millis, blocks, violation, scenario, lines } = await runSeed(seed, kind);
      const trace = withTrace && { trace: [JSON.stringify(scenario, null, 1), ...lines].join('\n') };
      return { digest, millis, blocks, failure: violation?.message ?? null, ...trace };
    } catch (error) {
      return { digest: '0', millis: 0, blocks: [], failure: `crash: ${(error as Error).stack}` };
    }
  };
  parentPort?.on('message', async (job: Job) => parentPort?.postMessage(await run(job)));
}

/** A worker thread that runs one seed at a time. */
export class Thread {
  readonly #worker: Worker;

  /** A thread for the kind `archive` runs no other kind. */
  constructor(kind?: SeedKind) {
    // Most allocations are short-lived.
    const resourceLimits = { maxYoungGenerationSizeMb: 64 };
    this.#worker = new Worker(
      new URL(kind === 'archive' ? './archive/worker.ts' : './worker.ts', import.meta.url),
      { resourceLimits },
    );
  }

  run(job: Job): Promise<Summary> {
    return new Promise((resolve, reject) => {
      const worker = this.#worker;
      const end = (): void => {
        worker.off('message', finished);
        worker.off('error', failed);
      };
      const finished = (result: Summary): void => {
        end();
        resolve(result);
      };
      const failed = (failure: Error): void => {
        end();
        reject(failure);
      };
      worker.on('message', finished);
      worker.on('error', failed);
      worker.postMessage(job);
    });
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }
}
