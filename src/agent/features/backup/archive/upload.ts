/** Brings the archive up to a member's commit point, and fills its gaps. */
import type { MongoClient } from 'mongodb';
import type { Gap } from '../../../../backup/archive/chains.ts';
import { SegmentDraft } from '../../../../backup/archive/frames.ts';
import type { Position, Segment } from '../../../../backup/archive/layout.ts';
import type { ArchiveWriter } from '../../../../backup/archive/writer.ts';
import type { StorageFiles } from '../../../../backup/storage/files.ts';
import { type Bytes, MIB } from '../../../../base/units.ts';
import { timeOf } from '../../../../collections/oplog/timestamp.ts';
import { isLaterHistory } from '../../../../protocol/dataDirectory.ts';
import { findBoundary, findHistoryStart } from './history.ts';
import { batchesOf, findPosition, hasEntry, openTransactions, type Reading } from './source.ts';
import type { WriteRateMeter } from './writeRate.ts';

/** A segment is held in memory until it is uploaded. */
const SEGMENT_BYTES: Bytes = 4 * MIB;

interface Upload extends Reading {
  readonly writer: ArchiveWriter;
  readonly files: StorageFiles;
  readonly member: MongoClient;
  readonly peers: () => readonly MongoClient[];
  /** For a secondary. It begins no timeline unless the primary has answered, which might continue the old one beside it. */
  readonly primary?: MongoClient;
  readonly sharded: boolean;
  /** As in `ArchiveGoal`. */
  readonly continuesRestore?: boolean;
  /** The member may turn out to have outdated data, which must not become the archive's latest timeline. */
  readonly mayBeOutdated?: (() => boolean) | undefined;
  readonly meter?: WriteRateMeter;
  /** Called after each segment. Returns whether to continue. */
  readonly uploaded: (segment: Segment) => Promise<boolean>;
}

/** A member that has had an initial sync lacks entries that its peers still have. */
async function serverWith(
  entry: Position,
  { member, peers, primary }: Upload,
): Promise<MongoClient | undefined> {
  if (await hasEntry(member, entry)) return member;
  const oldest = await findPosition(member);
  if (oldest === null || oldest.ts <= entry.ts) return undefined;
  // A peer with both entries proves that they belong to one history.
  const links = async (peer: MongoClient): Promise<MongoClient | undefined> =>
    (await hasEntry(peer, entry)) && (await hasEntry(peer, oldest)) ? peer : undefined;
  // One failed request must not end the restorable range.
  const askTwice = (peer: MongoClient): Promise<MongoClient | undefined> =>
    links(peer)
      .catch(() => links(peer))
      .catch(() => undefined);
  return (await Promise.all(peers().map(askTwice))).find(Boolean) ?? (primary && links(primary));
}

/** Uploads the entries after the known tip. Returns false if no member has the tip's last entry. */
export async function continueTimeline(upload: Upload): Promise<boolean> {
  const { tip } = upload.writer;
  const server = tip && (await serverWith(tip.end, upload));
  if (tip === undefined || server === undefined) return false;
  await copy(upload, server, tip.timeline, tip.end, await openTransactions(server, tip));
  return true;
}

/** Its number must follow all others in the storage. */
export const beginTimeline = (upload: Upload, start: Position): Promise<void> =>
  copy(upload, upload.member, (upload.writer.tip?.timeline ?? 0) + 1, start, new Set());

/** Uploads the entries that follow a segment, or an entry at which no transaction is open. */
export const archiveBetween = async (
  upload: Upload,
  timeline: number,
  after: Pick<Segment, 'end' | 'openSince'>,
): Promise<void> =>
  copy(upload, upload.member, timeline, after.end, await openTransactions(upload.member, after));

/** Data that has returned may have more entries of the tip's term. Those of later terms may be from after its return. */
async function finishTerm(upload: Upload): Promise<void> {
  const { member, until } = upload;
  const { tip } = upload.writer;
  if (tip === undefined || !(await hasEntry(member, tip.end))) return;
  const { before } = await findBoundary(member, tip.end, until, ({ term }) => term > tip.end.term);
  await continueTimeline({ ...upload, until: before, shared: undefined });
}

/** Continues the archive, or else begins a new timeline. */
export async function uploadOplog(upload: Upload): Promise<void> {
  const { writer, files, member, until } = upload;
  const beginsHistory =
    upload.continuesRestore && isLaterHistory(Number(writer.tip?.end.term ?? 0), Number(until.term));
  if (beginsHistory) await finishTerm(upload);
  const { tip } = writer;
  if (!beginsHistory && (await continueTimeline(upload))) return;
  await writer.listAll(files);
  if (writer.tip?.key !== tip?.key || (tip && !beginsHistory && upload.mayBeOutdated?.())) return;
  const first = beginsHistory ? await findHistoryStart(member, until) : null;
  const start = first?.after ?? (await findPosition(member, until));
  if (start !== null) await beginTimeline(upload, start);
}

/** Uploads the entries of a gap again. Returns false if no member has them any more. */
export async function fillGap({ after, until }: Gap, source: Omit<Upload, 'until'>): Promise<boolean> {
  const upload = { ...source, until };
  const server = await serverWith(after.end, upload);
  if (server === undefined || !(await hasEntry(server, until))) return false;
  // Retention deletes the oldest segments first. If it has overtaken the listing, the segment before the gap is gone too.
  if ((await upload.files.size(after.key).catch(() => 0)) !== after.size) return false;
  await copy(upload, server, after.timeline, after.end, await openTransactions(server, after));
  return true;
}

/** One segment is uploaded while the next is compressed, and the server reads a batch meanwhile. */
async function copy(
  { writer, files, sharded, uploaded, meter, ...reading }: Upload,
  server: MongoClient,
  timeline: number,
  start: Position,
  open: Set<bigint>,
): Promise<void> {
  let draft = new SegmentDraft(timeline, start, open);
  let uploading = Promise.resolve(true);
  const batches = batchesOf(server, start, reading);
  for (let next = await batches.next(); !next.done;) {
    [next] = await Promise.all([batches.next(), draft.add(next.value, sharded)]);
    if (!next.done && draft.plainBytes < SEGMENT_BYTES) continue;
    if (!(await uploading)) return;
    const { entries, oplogBytes } = draft;
    uploading = writer.add(files, draft).then((segment) => {
      meter?.add({
        since: timeOf(segment.start.ts),
        until: timeOf(segment.end.ts),
        entries,
        oplogBytes,
        storedBytes: segment.size,
      });
      return uploaded(segment);
    });
    // Its failure is thrown when it is awaited.
    uploading.catch(() => {});
    draft = new SegmentDraft(timeline, draft.end, open);
  }
  await uploading;
}
