/** A storage whose snapshots and segments hold numbered writes, and a restore from it that uses none of Belay's rules. */
import { posix } from 'node:path';
import { withCheckedContinuations } from '../../../src/backup/stored/continuations.ts';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { snapshotBackup } from '../../../src/protocol/backupInfo.ts';
import type { OplogRange, OpTime } from '../../../src/protocol/oplogRanges.ts';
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
const RESTORED = { endCode: 'Restored', endReason: 'the database was restored' } as const;
const isAt = (a: OpTime, b: OpTime): boolean => a.seconds === b.seconds && a.term === b.term;

function rangesOf(segments: readonly Segment[]): readonly OplogRange[] {
  const chains: { first: OpTime; limit: OpTime }[] = [];
  for (const { after, last } of segments) {
    const chain = chains.at(-1);
    if (chain && isAt(chain.limit, after)) chain.limit = last;
    else chains.push({ first: after, limit: last });
  }
  return chains.map(({ first, limit }, index) => ({
    ...{ start: first.seconds * SECOND, end: limit.seconds * SECOND, first },
    limit: { ...limit, increment: limit.increment + 1 },
    ...(index < chains.length - 1 && RESTORED),
  }));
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

  #unchecked(path: string): readonly StoredBackups[] {
    return [...this.directories].flatMap(([own, { snapshots, segments }]) => {
      if (own !== path && posix.dirname(own) !== path) return [];
      const archives = [...Map.groupBy(segments, ({ archive }) => archive)];
      return {
        prefix: posix.relative(path, own),
        backups: [...snapshots.values()].map(({ metadata }) => snapshotBackup(metadata)),
        ranges: [],
        archiveRanges: Object.fromEntries(archives.map(([name, own]) => [name, rangesOf(own)])),
      };
    });
  }

  list(path: string): Promise<readonly StoredBackups[]> {
    return withCheckedContinuations(this.#unchecked(path), async (other) =>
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
