/** Brings the archive up to a member's commit point. */
import type { MongoClient } from 'mongodb';
import { SegmentDraft } from '../../../backup/archive/draft.ts';
import type { Position } from '../../../backup/archive/layout.ts';
import type { ArchiveWriter } from '../../../backup/archive/writer.ts';
import { type Bytes, MIB } from '../../../base/units.ts';
import { batchesOf, findPosition, hasEntry, openTransactions } from './source.ts';

/** A segment is held in memory until it is uploaded. */
const SEGMENT_BYTES: Bytes = 4 * MIB;

interface Upload {
  readonly writer: ArchiveWriter;
  readonly member: MongoClient;
  readonly peers: () => readonly MongoClient[];
  readonly sharded: boolean;
  readonly until: Position;
  /** Called after each segment. Returns whether to continue. */
  readonly uploaded: (alsoByAnother: boolean) => Promise<boolean>;
}

/** A member that has had an initial sync lacks entries that its peers still have. */
async function serverWith(entry: Position, { member, peers }: Upload): Promise<MongoClient | undefined> {
  if (await hasEntry(member, entry)) return member;
  const oldest = await findPosition(member);
  if (oldest === null || oldest.ts <= entry.ts) return undefined;
  // A peer with both entries proves that they belong to one history.
  const links = async (peer: MongoClient): Promise<MongoClient | undefined> =>
    (await hasEntry(peer, entry)) && (await hasEntry(peer, oldest)) ? peer : undefined;
  return (await Promise.all(peers().map((peer) => links(peer).catch(() => undefined)))).find(Boolean);
}

/** Begins a new timeline if no member has the archive's last entry. */
export async function uploadOplog(upload: Upload): Promise<void> {
  const { writer, member, until } = upload;
  const { tip } = writer;
  const server = tip && (await serverWith(tip.end, upload));
  if (tip && server) return copy(upload, server, tip.timeline, tip.end, await openTransactions(server, tip));
  await writer.listAll();
  const start = writer.tip?.key === tip?.key ? await findPosition(member, until) : null;
  if (start !== null) await copy(upload, member, (tip?.timeline ?? 0) + 1, start, new Set());
}

/** One segment is uploaded while the next is compressed, and the server reads a batch meanwhile. */
async function copy(
  { writer, sharded, until, uploaded }: Upload,
  server: MongoClient,
  timeline: number,
  start: Position,
  open: Set<bigint>,
): Promise<void> {
  let draft = new SegmentDraft(timeline, start, open);
  let uploading = Promise.resolve(true);
  const batches = batchesOf(server, start, until);
  for (let next = await batches.next(); !next.done; ) {
    [next] = await Promise.all([batches.next(), draft.add(next.value, sharded)]);
    if (!next.done && draft.plainBytes < SEGMENT_BYTES) continue;
    if (!(await uploading)) return;
    uploading = writer.add(draft).then(uploaded);
    // Its failure is thrown when it is awaited.
    uploading.catch(() => {});
    draft = new SegmentDraft(timeline, draft.end, open);
  }
  await uploading;
}
