import { Worker } from 'node:worker_threads';
import type { Job, Summary } from './worker.ts';

/** A worker thread that runs one seed at a time. */
export class Thread {
  readonly #worker: Worker;

  constructor() {
    // Most allocations are short-lived.
    const resourceLimits = { maxYoungGenerationSizeMb: 64 };
    this.#worker = new Worker(new URL('./worker.ts', import.meta.url), { resourceLimits });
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
