/** A storage whose snapshots and segments hold numbered writes, and a restore from it that uses none of Belay's rules. */

import { posix } from 'node:path';
import { keyFileOf, segmentKey } from '../../../src/backup/archive/layout.ts';
import { storedArchive } from '../../../src/backup/archive/method.ts';
import type { StoredFile } from '../../../src/backup/storage/files.ts';
import { withCheckedContinuations } from '../../../src/backup/stored/continuations.ts';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { endFields, knownEnd } from '../../../src/model/kinds/rangeEnd.ts';
import { snapshotBackup } from '../../../src/protocol/backupInfo.ts';
import type { OpTime } from '../../../src/protocol/oplogRanges.ts';
import type { SnapshotMetadata } from '../../../src/protocol/snapshot.ts';
import type { StorageCommand, StoredBackups } from '../../../src/protocol/storageCommands.ts';

/** Each write is known by its time. */
export type Data = readonly Millis[];

interface Segment {
  readonly archive: string;
  readonly after: OpTime;
  readonly last: OpTime;
  readonly writes: Data;
}

interface Directory {
  readonly snapshots: Map<string, { readonly metadata: SnapshotMetadata; readonly data?: Data }>;
  segments: readonly Segment[];
}

export const SET = 'orders';
const isAt = (a: OpTime, b: OpTime): boolean => a.seconds === b.seconds && a.term === b.term;

const positionOf = ({ seconds, increment, term }: OpTime) => ({
  ts: (BigInt(seconds) << 32n) | BigInt(increment),
  term: BigInt(term),
});

/** The files of the segments. A segment that does not continue the previous one begins a timeline. */
function filesOf(segments: readonly Segment[]): readonly StoredFile[] {
  const keys = [...Map.groupBy(segments, ({ archive }) => archive)].flatMap(([archive, own]) => {
    let timeline = 0;
    const names = own.map(({ after, last }, index) => {
      if (index === 0 || !isAt(own[index - 1]!.last, after)) timeline++;
      return segmentKey(
        archive,
        { timeline, start: positionOf(after), end: positionOf(last), plainBytes: 1 },
        'a',
        1,
      );
    });
    return [keyFileOf(archive, 'a'), ...names];
  });
  return keys.map((key) => ({ key, size: 1, version: '' }));
}

export class ModelStorage {
  readonly directories = new Map<string, Directory>();

  at(path: string): Directory {
    if (!this.directories.has(path)) this.directories.set(path, { snapshots: new Map(), segments: [] });
    return this.directories.get(path)!;
  }

  archive(path: string, segment: Segment): void {
    this.at(path).segments = [...this.at(path).segments, segment];
  }

  /** Belay's own listing computes the ranges from the names of the files. */
  async #unchecked(path: string): Promise<readonly StoredBackups[]> {
    const found: StoredBackups[] = [];
    for (const [own, { snapshots, segments }] of this.directories) {
      if (own !== path && posix.dirname(own) !== path) continue;
      const backups = [...snapshots.values()].map(({ metadata }) => snapshotBackup(metadata));
      const directory = { matching: () => filesOf(segments), fork: null };
      const { archiveRanges } = await storedArchive.ranges!(directory as never, backups);
      // Only a restore interrupts an archive here.
      const explained = Object.entries(archiveRanges ?? {}).map(([set, ranges]) => [
        set,
        ranges.map((range) => ({ ...range, ...(range.endCode && endFields(knownEnd('Restored'))) })),
      ]);
      found.push({
        prefix: posix.relative(path, own),
        backups,
        ranges: [],
        archiveRanges: Object.fromEntries(explained),
      });
    }
    return found;
  }

  async list(path: string): Promise<readonly StoredBackups[]> {
    return withCheckedContinuations(await this.#unchecked(path), (other) =>
      this.#unchecked(posix.join(path, other)),
    );
  }

  prune(path: string, before: Millis): void {
    this.at(path).segments = this.at(path).segments.filter(({ last }) => last.seconds * SECOND >= before);
  }

  /** In place of `Storages`. */
  readonly access = {
    resolve: async (_namespace: string, _name: string, path: string) => ({ type: 'filesystem', path }),
    snapshotAccess: async () => ({}),
    run: async (command: StorageCommand) => {
      const { path } = command.storage as { path: string };
      if (command.kind === 'deleteBackup') this.directories.get(path)?.snapshots.delete(command.backup);
      if (command.kind === 'purge' && !this.directories.get(path)?.snapshots.size)
        this.directories.delete(path);
      return { ok: true, found: command.kind === 'list' ? await this.list(path) : [] };
    },
  };

  /** The writes after an entry and before a time. Throws at a gap. */
  #replay(path: string, archive: string, from: OpTime, until: Millis): Data {
    const writes: Millis[] = [];
    for (let cursor = from; cursor.seconds * SECOND < until;) {
      const next = this.directories
        .get(path)
        ?.segments.find(
          ({ after, last, ...segment }) =>
            segment.archive === archive &&
            last.term === cursor.term &&
            after.seconds <= cursor.seconds &&
            cursor.seconds < last.seconds,
        );
      if (next === undefined) throw new Error(`${path} lacks the oplog after ${cursor.seconds}`);
      writes.push(...next.writes.filter((time) => cursor.seconds * SECOND < time && time <= until));
      cursor = next.last;
    }
    return writes;
  }

  /** Follows the metadata on the storage, as an agent does. */
  restore(path: string, name: string, time: Millis): Data {
    const read = (directory: string, file: string) => {
      const found = this.directories.get(directory)?.snapshots.get(file);
      if (found === undefined) throw new Error(`${directory} lacks ${file}`);
      return found;
    };
    const beside = (other?: string): string => (other ? posix.join(path, '..', other) : path);
    const { continues, lastWrite } = read(path, name).metadata;
    return [
      ...(read(beside(continues?.directory), continues?.snapshot ?? name).data ?? []),
      ...(continues?.spans[SET] ?? []).flatMap(({ directory, archive, after, last }) =>
        this.#replay(beside(directory), archive, after, last.seconds * SECOND),
      ),
      ...this.#replay(path, SET, lastWrite, time),
    ];
  }
}
