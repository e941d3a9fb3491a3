/** An S3 storage with a long history, and a proxy that counts the requests to it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Timestamp } from 'mongodb';
import { chunkKey } from '../../src/agent/features/backup/pbm/ownChunks.ts';
import { inBatches } from '../../src/backup/storage/files.ts';
import { s3Files } from '../../src/backup/storage/s3.ts';
import { SECOND } from '../../src/base/units.ts';
import { RawDocument } from '../../src/collections/rawDocument.ts';
import type { BackupStatus } from '../../src/mongodb/plan/protection/backup/types.ts';
import { type Gateway, relay, serveGateway } from './gateway.ts';
import { range } from './restores.ts';
import type { TestS3 } from './s3.ts';

/** The full size is 1,000. */
export const OLD_BACKUPS = Number(process.env['BELAY_OLD_BACKUPS'] ?? 60);
export const OLD_CHUNKS = 50 * OLD_BACKUPS;
const CHUNK_SECONDS = 600;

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

/**
 * Gives the folder of a logical backup a history that ends an hour before it. The old backups have its metadata, its manifest
 * and one small file, so they pass a listing but cannot be restored.
 */
export async function addHistory(
  s3: TestS3,
  { prefix, pbmName = '', replicaSets: [set = ''] = [] }: BackupStatus,
  { backups, chunks } = { backups: OLD_BACKUPS, chunks: OLD_CHUNKS },
): Promise<void> {
  const files = s3Files(s3.storage(prefix), new AbortController().signal);
  const first = Date.parse(pbmName) / SECOND - 3_600 - chunks * CHUNK_SECONDS;
  const startOf = (chunk: number): Timestamp => new Timestamp({ t: first + chunk * CHUNK_SECONDS, i: 1 });
  await inBatches(range(chunks), (chunk) =>
    files.write(
      chunkKey(set, startOf(chunk), startOf(chunk + 1)),
      RawDocument.from({ op: 'n', ts: startOf(chunk) }).bytes,
    ),
  );
  const metadata = String(await files.read(`${pbmName}.pbm.json`));
  const manifest = JSON.parse(String(await files.read(`${pbmName}/belay.json`)));
  await inBatches(range(backups), async (index) => {
    const { t } = startOf((index * chunks) / backups);
    const name = new Date(t * SECOND).toISOString().replace('.000', '');
    const times = { start_ts: t, last_transition_ts: t, last_write_ts: { T: t, I: 1 } };
    await files.write(`${name}/${set}/shop.orders`, 'dump');
    await files.write(
      `${name}/belay.json`,
      JSON.stringify({ ...manifest, sizes: { [`${set}/shop.orders`]: 4 } }),
    );
    await files.write(
      `${name}.pbm.json`,
      JSON.stringify({ ...JSON.parse(metadata.replaceAll(pbmName, name)), ...times }),
    );
  });
  files.close?.();
}
