/**
 * Runs the agent's sampling and replay in a process of their own, which can be killed or measured. Each message is a request,
 * and its response has the largest heap that the request needed.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { MongoClient } from 'mongodb';
import { replaySamples } from '../../../src/agent/features/rehearsal/replay/replay.ts';
import { sampleWorkload } from '../../../src/agent/features/rehearsal/sampling/sample.ts';

interface Request {
  readonly uri: string;
  readonly directory: string;
  /** Without it, the samples are replayed. */
  readonly durationMillis?: number;
  readonly measureHeap?: boolean;
}

interface Response {
  readonly samples: number;
  readonly heapBytes: number;
}

export class SamplerProcess {
  readonly child: ChildProcess = fork(import.meta.filename, { execArgv: ['--expose-gc'] });
  readonly #exited = once(this.child, 'exit');

  async request(request: Request): Promise<Response> {
    this.child.send(request);
    const [response] = await Promise.race([once(this.child, 'message'), this.#exited]);
    if (typeof response !== 'object' || response === null) throw new Error('the sampler process has ended');
    return response;
  }
}

if (import.meta.main) {
  const clients = new Map<string, MongoClient>();
  const { signal } = new AbortController();
  process.on('disconnect', () => process.exit());
  process.on('message', async ({ uri, directory, durationMillis, measureHeap }: Request) => {
    const client = clients.get(uri) ?? new MongoClient(uri, { appName: 'belay-agent' });
    clients.set(uri, client);
    let [heapBytes, samples] = [0, 0];
    const measure = (): void => {
      globalThis.gc?.();
      const { heapUsed, external } = process.memoryUsage();
      heapBytes = Math.max(heapBytes, heapUsed + external);
    };
    const timer = measureHeap ? setInterval(measure, 250) : undefined;
    if (durationMillis === undefined) await replaySamples(client, { directory, run: 'before', signal });
    else
      ({ samples } = await sampleWorkload({
        members: [{ name: 'member', client }],
        directory,
        durationMillis,
        signal,
      }));
    clearInterval(timer);
    process.send?.({ samples, heapBytes });
  });
}
