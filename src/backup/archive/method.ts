/** The oplog archive on a storage. The names of its segments are enough to compute the ranges. */
import { endFields, knownEnd } from '../../model/kinds/rangeEnd.ts';
import type { ForkRecord } from '../../protocol/fork.ts';
import type { OplogRange } from '../../protocol/oplogRanges.ts';
import type { OplogMethod } from '../method.ts';
import { sampleArchived } from '../storage/coldStorage.ts';
import { listFiles, type StorageFiles, type StoredFile } from '../storage/files.ts';
import { archiveRanges, positionAt, rangesUntilFork, segmentsAfter, segmentsToRead } from './chains.ts';
import { segmentBatches, segmentEntries } from './frames.ts';
import { ArchiveKeys } from './keys.ts';
import { ARCHIVE, ARCHIVE_FILE, allSegmentsAmong, directoryOf, endOf } from './layout.ts';

const OWN_FILES = /^oplog\/[^/]+\/(?:key-|\d{10}\/)[^/]+\.age\b/;

/** By replica set. Segments that a lifecycle rule has made unreadable are left out. */
async function rangesOfArchive(
  files: StorageFiles,
  listed: readonly StoredFile[],
  fork: ForkRecord | null,
): Promise<Readonly<Record<string, readonly OplogRange[]>>> {
  const unreadable = await sampleArchived(
    files,
    listed.filter(({ cold }) => cold),
  );
  const readable = listed.filter(({ cold }) => !(cold && unreadable));
  const bySet = Map.groupBy(readable, ({ key }) => ARCHIVE_FILE.exec(key)?.[2]);
  const rangesOf = (set = '', own: readonly StoredFile[]): readonly OplogRange[] => {
    const [segments, last] = [allSegmentsAmong(own), fork?.sets[set]?.last];
    if (last !== undefined) return rangesUntilFork(segments, positionAt(last));
    // A replica set that was not forced has one history, which continues in the next directory.
    return archiveRanges(segments).map((range) => ({ ...(fork && endFields(knownEnd('Forked'))), ...range }));
  };
  return Object.fromEntries([...bySet].map(([set, own]) => [set, rangesOf(set, own)]));
}

export const storedArchive: OplogMethod = {
  listed: [ARCHIVE_FILE],
  listedWhole: /(?:^|\/)oplog\/$/,
  owns: (key) => OWN_FILES.test(key),

  async ranges({ files, matching, fork }, backups) {
    const listed = matching(ARCHIVE_FILE);
    const highestTerm = allSegmentsAmong(listed).reduce(
      (term, { end }) => Math.max(term, Number(end.term)),
      0,
    );
    // Even a directory without backups has its ranges listed, because a continuation in another one may need its oplog.
    const hasArchive = listed.length > 0 || backups.some(({ snapshot }) => snapshot?.source.continuous);
    return { highestTerm, ...(hasArchive && { archiveRanges: await rangesOfArchive(files, listed, fork) }) };
  },

  async filesAfter(files, { replicaSet, password, damaged = [] }, from) {
    const keys = password && new ArchiveKeys(replicaSet, password);
    const requireKeys = (): ArchiveKeys => {
      if (keys === undefined) throw new Error('the oplog archive cannot be read without the password');
      return keys;
    };
    const segments = allSegmentsAmong(await listFiles(files, directoryOf(replicaSet)));
    const untried = segments.filter(({ key }) => !damaged.includes(key));
    return segmentsAfter(segmentsToRead(untried), from).map((segment) => ({
      ...segment,
      start: segment.start.ts,
      end: segment.end.ts,
      suffix: '.zst',
      entries: (cursor) => segmentEntries(files, requireKeys(), segment, cursor),
      batches: (after) => segmentBatches(files, requireKeys(), segment, after),
    }));
  },

  async keysBefore(files, time) {
    const listed = await listFiles(files, ARCHIVE);
    return listed.filter((file) => (endOf(file) ?? time) < time).map(({ key }) => key);
  },
};
