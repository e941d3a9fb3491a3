/**
 * Parses YAML request bodies. A large one can take seconds, which would delay health checks and lease renewals, so it
 * is parsed in a worker thread. This file is also the entry point of that thread.
 */
import { once } from 'node:events';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { parseDocuments, type SourceProblem } from '../../model/input/yaml.ts';

interface YamlBody {
  readonly values: readonly unknown[];
  readonly problems: readonly SourceProblem[];
}

/** Below this length, parsing is faster than starting a thread. */
const INLINE_LENGTH = 32 * 1024;

/** Workers run one at a time to bound memory use. */
let queue: Promise<unknown> = Promise.resolve();

/** The documents of a request body, or its errors. */
export async function parseYamlBody(text: string): Promise<YamlBody> {
  if (text.length <= INLINE_LENGTH) return parse(text);
  const result = queue.then(async () => {
    const worker = new Worker(new URL(import.meta.url), { workerData: { yamlBody: text } });
    const [body] = await once(worker, 'message');
    return body as YamlBody;
  });
  const settled = (): void => {};
  queue = result.then(settled, settled);
  return result;
}

function parse(text: string): YamlBody {
  const { documents, problems } = parseDocuments(text, 'body');
  return { values: documents.map(({ value }) => value), problems };
}

if (typeof workerData?.yamlBody === 'string') parentPort?.postMessage(parse(workerData.yamlBody));
