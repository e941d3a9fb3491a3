/** A proxy that counts the requests to an S3 storage. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Gateway, relay, serveGateway } from './gateway.ts';
import type { TestS3 } from './s3.ts';

export interface CountingProxy extends Gateway {
  /** `line` is the method and the decoded URL. */
  readonly requests: { readonly at: number; readonly line: string }[];
  /** The size of all response bodies so far. */
  sentBytes(): number;
  /** Holds back each request that matches, for `millis` or until the returned function is called. */
  hold(matches: (line: string) => boolean, millis?: number): () => void;
  /** Answers the requests that have this header with 403. */
  refuseHeader(name: string): void;
}

/** Breaks the connection of each response after `maxBytes`. */
export async function startCountingProxy(
  { endpointUrl }: Pick<TestS3, 'endpointUrl'>,
  maxBytes = Number.POSITIVE_INFINITY,
): Promise<CountingProxy> {
  const requests: CountingProxy['requests'] = [];
  let sentBytes = 0;
  const refused: string[] = [];
  let delay = (_line: string): unknown => null;
  const gateway = await serveGateway(endpointUrl, async (incoming, outgoing, forward) => {
    const { method, url: path = '', headers } = incoming;
    const line = `${method} ${decodeURIComponent(path)}`;
    requests.push({ at: Date.now(), line });
    await delay(line);
    if (refused.some((name) => name in headers)) return void outgoing.writeHead(403).end();
    forward((answer) => {
      relay(answer, outgoing);
      let sent = 0;
      answer.on('data', ({ length }: Buffer) => {
        sent += length;
        sentBytes += length;
        if (sent > maxBytes) for (const side of [answer, outgoing]) side.destroy();
      });
    });
  });
  return {
    ...gateway,
    requests,
    sentBytes: () => sentBytes,
    hold: (matches, millis) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      delay = (line) => matches(line) && Promise.race([promise, ...(millis ? [sleep(millis)] : [])]);
      return resolve;
    },
    refuseHeader: (name) => void refused.push(name),
  };
}
