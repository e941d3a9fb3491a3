/** Oplog archives that are written without a server, and searches of them. */
import * as fc from 'fast-check';
import { BSON, type Document, Long, Timestamp, UUID } from 'mongodb';
import { SegmentDraft } from '../../src/backup/archive/frames.ts';
import { ArchiveKeys } from '../../src/backup/archive/keys.ts';
import { ArchiveWriter } from '../../src/backup/archive/writer.ts';
import { DDL_COORDINATORS } from '../../src/backup/oplog/breaks.ts';
import type { Scan } from '../../src/backup/search/scan.ts';
import type { StorageFiles } from '../../src/backup/storage/files.ts';
import { secret } from '../../src/base/secret.ts';
import { MIB, SECOND } from '../../src/base/units.ts';
import { timestampAt } from '../../src/collections/oplog/timestamp.ts';
import type { SearchQuery, SearchResult } from '../../src/protocol/oplogSearch.ts';

export const HISTORY_PASSWORD = secret('password');
/** The second before a history's first entry. */
const FIRST_SECOND = 1_800_000_000;

/** The entries of a second, counted from 1, without their timestamps. A null leaves its timestamp to another replica set. */
export type History = (second: number) => readonly (Document | null)[];

export async function saveHistory(
  files: StorageFiles,
  replicaSet: string,
  history: History,
  { seconds, segmentSeconds }: { readonly seconds: number; readonly segmentSeconds: number },
): Promise<void> {
  const keys = new ArchiveKeys(replicaSet, HISTORY_PASSWORD);
  const writer = new ArchiveWriter(keys);
  let end = { ts: timestampAt(FIRST_SECOND * SECOND), term: 1n };
  let draft = new SegmentDraft(1, end, new Set());
  let [batch, bytes] = [[] as Uint8Array[], 0];
  const endBatch = async (): Promise<void> => {
    if (bytes > 0) await draft.add({ start: draft.end, end, entries: Buffer.concat(batch) });
    [batch, bytes] = [[], 0];
  };
  for (let second = 1; second <= seconds; second++) {
    const wall = new Date((FIRST_SECOND + second) * SECOND);
    const endsSegment = second % segmentSeconds === 0 || second === seconds;
    const note = endsSegment ? [{ op: 'n', ns: '', o: {} }] : [];
    for (const [index, entry] of [...history(second), ...note].entries()) {
      if (entry === null) continue;
      end = { ts: timestampAt(wall.getTime(), index + 1), term: 1n };
      batch.push(
        BSON.serialize({ ...entry, ts: new Timestamp(end.ts), t: Long.ONE, v: Long.fromInt(2), wall }),
      );
      bytes += batch.at(-1)!.length;
      if (bytes >= 2 * MIB) await endBatch();
    }
    if (!endsSegment) continue;
    await endBatch();
    await writer.add(files, draft);
    draft = new SegmentDraft(1, end, new Set());
  }
}

/** For all writes in the first seconds of a history. */
export const historyQuery = (replicaSets: readonly string[], seconds: number): SearchQuery => ({
  replicaSets: [...replicaSets],
  continuous: true,
  rangeStart: FIRST_SECOND * SECOND,
  since: FIRST_SECOND * SECOND,
  until: (FIRST_SECOND + seconds) * SECOND,
  all: true,
  limit: 10_000,
});

export async function finishScan(scan: Scan, files: StorageFiles, query: SearchQuery): Promise<SearchResult> {
  await scan.read(files, query.until, { signal: new AbortController().signal, advance: () => {} });
  return scan.result(query);
}

const repeat = <T>(count: number, value: T): T[] => Array(count).fill(value);
const command = (db: string, o: Document, numRecords = 7): Document => ({
  op: 'c',
  ns: `${db}.$cmd`,
  o,
  o2: { numRecords },
});

/** One command or workload, as the entries of consecutive seconds. */
function actionOf(kind: number, db: string, name: string, size: number): readonly (readonly Document[])[] {
  const ns = `${db}.${name}`;
  const update = { op: 'u', ns, o: { _id: 1 } };
  const remove = { ...update, op: 'd' };
  const drop = command(db, { drop: name }, size);
  const coordinator = (op: string, operationType: string): Document => ({
    op,
    ns: `config.${DDL_COORDINATORS}`,
    o: { _id: { operationType, namespace: ns } },
  });
  const pause = repeat<Document[]>(size * 8, []);
  const rename = (from: string): Document =>
    command(db, { renameCollection: from, to: ns, dropTarget: new UUID() });
  const actions = [
    [[{ op: 'i', ns, o: { _id: 1 } }]],
    [repeat(2, remove), repeat(size, remove), [remove]],
    // A workload that outlasts the warm-up, and a burst on top of it.
    [...repeat(size * 10, repeat(11, update)), repeat(size * 3, update)],
    repeat(size, repeat(3, { txnNumber: Long.ONE, ...update })),
    [[{ txnNumber: Long.ONE, ...command('admin', { applyOps: [...repeat(size, remove), update] }) }]],
    [[command('admin', { applyOps: [command('admin', { applyOps: repeat(size, update) }), drop] })]],
    // The passes of the TTL monitor.
    repeat(6, [repeat(size, remove), ...repeat<Document[]>(59, [])]).flat(),
    [repeat(size, { ...remove, fromMigrate: true })],
    [[drop]],
    [[drop], [command(db, { drop: 'other' })], ...pause, [command(db, { dropDatabase: 1 })]],
    [[rename(`${db}.tmp.agg_out.1`), rename(`${db}.old`), command(db, { create: name })]],
    [
      [
        { op: 'd', ns: `${db}.system.views`, o: { _id: ns } },
        command(db, { drop: `system.buckets.${name}` }),
      ],
    ],
    [repeat(size, { ...remove, ns: `${db}.system.buckets.${name}` })],
    [
      [coordinator('i', 'dropCollection_V3')],
      ...pause,
      [{ ...drop, fromMigrate: true }, drop],
      [coordinator('d', 'dropCollection_V3')],
    ],
    [[coordinator('i', 'movePrimary'), drop, coordinator('d', 'movePrimary')]],
  ];
  return actions[kind % actions.length]!;
}

/** Overlapping workloads and mistakes of every kind, whose entries are dealt out to the replica sets. */
export async function randomHistories(
  seed: number,
  seconds: number,
  replicaSets: number,
): Promise<readonly History[]> {
  const action = fc.record({
    start: fc.integer({ min: 1, max: seconds }),
    kind: fc.nat(1_000),
    db: fc.constantFrom('shop', 'café', 'a', 'b', 'c', 'd', 'config'),
    name: fc.constantFrom('orders', 'carts'),
    size: fc.integer({ min: 1, max: 60 }),
  });
  const bySecond = Array.from({ length: seconds + 1 }, (): Document[] => []);
  const numRuns = Math.ceil(seconds / 30);
  for (const { start, kind, db, name, size } of await fc.sample(fc.noBias(action), { seed, numRuns }))
    for (const [offset, entries] of actionOf(kind, db, name, size).entries())
      bySecond[start + offset]?.push(...entries);
  return Array.from(
    { length: replicaSets },
    (_, set): History =>
      (second) =>
        bySecond[second]!.map((entry, index) => ((second + index) % replicaSets === set ? entry : null)),
  );
}
