/** What a restore reads. Ranges, retention, deletions, storage checks and recoveries all ask here; see decision 54. */

import { formatPosition, parsePosition, timestampOf } from '../../../../../base/oplogPosition.ts';
import type { Period } from '../../../../../base/uncertainTimes.ts';
import type { Millis } from '../../../../../base/units.ts';
import { storedNameOf } from '../../../../../model/kinds/backup.ts';
import {
  type Continuation,
  endOfSpan,
  needsArchive,
  pointOfEntry,
} from '../../../../../protocol/continuation.ts';
import type { BackupStatus } from '../types.ts';
import { timeOf, timeText } from './restorePoints.ts';

type Status = Partial<BackupStatus>;
type Continues = NonNullable<BackupStatus['continues']>;

/** A Backup as the planner, the store or the API has it. */
export interface Listed {
  readonly status?: Status | null | undefined;
}

/** What a restore reads, all of it on the backup's own storage. A directory is written like `status.prefix`. */
export interface RestoreInputs {
  /** The backup that has the data files, by its stored name. */
  readonly files: { readonly directory: string; readonly name: string };
  /** The saved oplog of every replica set. */
  readonly oplog: readonly (Period & { readonly directory: string })[];
  /** The directories that are read, each with its own key files. The storage's password opens them. */
  readonly keys: readonly string[];
}

const timeAt = (position: string): Millis => parsePosition(position)?.time ?? 0;

/** What a restore of the backup to `time` needs. By default, that is the end of its range, however far that grows. */
export function restoreInputsOf(status: Status, time: Millis = Number.POSITIVE_INFINITY): RestoreInputs {
  const { prefix = '', continues } = status;
  const start = timeOf(status.restoreTo);
  const pathOf = (name: string | undefined): string =>
    name === undefined ? prefix : prefix.slice(0, prefix.lastIndexOf('/') + 1) + name;
  const files = {
    directory: pathOf(continues?.directory),
    name: continues?.snapshot ?? storedNameOf(status) ?? '',
  };
  const spans = continues?.spans
    ?.filter(({ kind }) => kind !== 'empty')
    .map(({ directory, from, until }) => ({
      directory: pathOf(directory),
      from: timeAt(from),
      to: timeAt(until),
    }));
  // 0.7.0 recorded no spans. The next storage check adds them.
  const recorded = continues?.oplogFrom
    ? [{ directory: prefix, from: timeOf(continues.oplogFrom), to: start }]
    : [];
  const oplog = [
    ...(spans ?? recorded),
    ...(time > start ? [{ directory: prefix, from: start, to: time }] : []),
  ];
  return { files, oplog, keys: [...new Set([files, ...oplog].map(({ directory }) => directory))] };
}

/** For each continuation among the backups, the one that has its files. Stored names are unique. */
export function snapshotsOf<T extends Listed>(backups: readonly T[]): ReadonlyMap<T, T> {
  const continuations = backups.filter(({ status }) => status?.continues !== undefined);
  if (continuations.length === 0) return new Map();
  const byName = Map.groupBy(backups, ({ status }) => storedNameOf(status ?? {}));
  return new Map(
    continuations.flatMap((continuation) => {
      const status = continuation.status ?? {};
      const named = byName.get(restoreInputsOf(status).files.name) ?? [];
      // A storage can also have been imported under a second name.
      const snapshot = named.find((each) => each.status?.storage === status.storage) ?? named[0];
      return snapshot === undefined ? [] : [[continuation, snapshot] as const];
    }),
  );
}

/** The continuations among `all` that need the files of one of the `snapshots`, which are among them too. */
export const dependentsOf = <T extends Listed>(snapshots: readonly T[], all: readonly T[]): readonly T[] =>
  [...snapshotsOf(all)].flatMap(([continuation, snapshot]) =>
    snapshots.includes(snapshot) ? [continuation] : [],
  );

/** The earliest time of a directory's oplog that one of the backups needs; infinite if none needs any. */
export const oplogNeededFrom = (backups: readonly Listed[], directory: string): Millis =>
  Math.min(
    ...backups.flatMap(({ status }) =>
      restoreInputsOf({ prefix: directory, ...status }).oplog.flatMap((part) =>
        part.directory === directory ? part.from : [],
      ),
    ),
  );

/** Describes the metadata of a continuation for its Backup. */
export function continuationStatus({ snapshot, snapshotTime, directory, spans }: Continuation): Continues {
  const all = Object.entries(spans).flatMap(([replicaSet, ofSet]) =>
    ofSet.map((span) => {
      const kind = span.archive === replicaSet ? 'archive' : 'bridge';
      return {
        ...(span.directory && { directory: span.directory }),
        from: formatPosition(timestampOf(pointOfEntry(span.after))),
        until: formatPosition(timestampOf(endOfSpan(span))),
        kind: needsArchive(span) ? kind : 'empty',
      } as const;
    }),
  );
  const continues = {
    snapshot,
    snapshotTime: timeText(snapshotTime),
    ...(directory && { directory }),
    spans: all,
  };
  const own = restoreInputsOf({ continues }, 0).oplog.filter((part) => part.directory === '');
  const oplogFrom = own.length > 0 && timeText(Math.min(...own.map(({ from }) => from)));
  return { ...continues, ...(oplogFrom && { oplogFrom }) };
}
