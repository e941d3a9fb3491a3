/** What `spec.backup.recoveryWindow` means for the other fields of a MongoDB. */
import type { Problem } from '../../base/error.ts';
import { HOUR } from '../../base/units.ts';
import { booleanAt, type Loose, listAt, mapAt, textAt } from '../schema/paths.ts';
import { parseDuration } from '../schema/quantity.ts';
import { withoutWindowText } from './backupDefaults.ts';
import { shardedSnapshotProblem } from './snapshotRules.ts';

export const WINDOW_FIELD = 'spec.backup.recoveryWindow';

/** Every member runs an archiver for each copy. */
export const MAX_COPIES = 3;

/** Each field of a MongoDB's spec that names a BackupStorage. The main storage comes first, and then the copies. */
export function storageReferences(
  spec: unknown,
): readonly { readonly path: string; readonly name: string }[] {
  const lists = ['copies', 'schedules'].flatMap((list) =>
    listAt(spec, 'backup', list).map((owner, i) => ({ owner, path: `spec.backup.${list}[${i}].storage` })),
  );
  return [{ owner: mapAt(spec, 'backup'), path: 'spec.backup.storage' }, ...lists].flatMap(
    ({ owner, path }) => {
      const name = textAt(owner, 'storage');
      return name === undefined ? [] : { path, name };
    },
  );
}

/** The main storage and the copies. */
export const destinationStorages = (spec: unknown): readonly string[] =>
  [mapAt(spec, 'backup'), ...listAt(spec, 'backup', 'copies')].flatMap(
    (each) => textAt(each, 'storage') ?? [],
  );

export function copyProblems(spec: Loose): readonly Problem[] {
  const names = destinationStorages(spec);
  if (names.length > 1 && textAt(spec, 'backup', 'recoveryWindow') === undefined)
    return [{ path: 'spec.backup.copies', message: `requires ${WINDOW_FIELD}; set it, such as "14d"` }];
  return names.flatMap((name, i) =>
    names.indexOf(name) === i
      ? []
      : {
          path: `spec.backup.copies[${i - 1}].storage`,
          message: `${name} is already the main storage or a copy; name another BackupStorage`,
        },
  );
}

export const restoreTimeProblems = (spec: Loose): readonly Problem[] =>
  textAt(spec, 'backup', 'maxRestoreTime') === undefined ||
  textAt(spec, 'backup', 'recoveryWindow') !== undefined
    ? []
    : [{ path: 'spec.backup.maxRestoreTime', message: `requires ${WINDOW_FIELD}; set it, such as "14d"` }];

/** Undefined without a window, and while backups are disabled. */
export const windowOf = (spec: unknown): string | undefined =>
  booleanAt(spec, 'backup', 'enabled') === false ? undefined : textAt(spec, 'backup', 'recoveryWindow');

/** The storages that get the snapshots or the archive of a window, and so need a password. */
export function windowStorages(spec: unknown): readonly string[] {
  if (windowOf(spec) === undefined) return [];
  const schedules = listAt(spec, 'backup', 'schedules').filter(
    (schedule) => (textAt(schedule, 'type') ?? 'snapshot') === 'snapshot',
  );
  const others = schedules.flatMap((each) => textAt(each, 'storage') ?? []);
  return [...new Set([...destinationStorages(spec), ...others])];
}

export function windowSeriesProblems(spec: Loose): readonly Problem[] {
  if (windowOf(spec) === undefined || spec['type'] !== 'ShardedCluster') return [];
  const [version, fcv = ''] = [textAt(spec, 'version'), textAt(spec, 'featureCompatibilityVersion')];
  const problem =
    (version && shardedSnapshotProblem(version)) ||
    (/^\d/.test(fcv) && shardedSnapshotProblem(fcv, 'feature compatibility version'));
  return problem ? [{ path: WINDOW_FIELD, message: withoutWindowText(`${problem}; change that first`) }] : [];
}

export function windowWarnings(spec: Loose): readonly Problem[] {
  const text = (...path: string[]): string | undefined => textAt(spec, 'backup', ...path);
  const when = (applies: boolean, field: string, message: string): readonly Problem[] =>
    applies ? [{ path: `spec.backup.${field}`, message }] : [];
  const window = text('recoveryWindow');
  if (window === undefined)
    return when(
      text('archiveInterval') !== undefined,
      'archiveInterval',
      'has no effect without recoveryWindow',
    );
  const length = parseDuration(window);
  return [
    ...when(
      length.ok && length.value < HOUR,
      'recoveryWindow',
      `${window} is less than an hour${window.endsWith('m') ? '; m means minutes, so write six months as 180d' : ''}`,
    ),
    ...when(
      booleanAt(spec, 'backup', 'pitr', 'enabled') === true || (text('pitr', 'oplogSpan') ?? '10m') !== '10m',
      'pitr',
      'has no effect with recoveryWindow, which saves the oplog every archiveInterval',
    ),
    ...when(
      (text('compression') ?? 's2') !== 's2' &&
        listAt(spec, 'backup', 'schedules').every((schedule) => textAt(schedule, 'type') === 'snapshot'),
      'compression',
      'has no effect on snapshots and the oplog archive, which always use zstd',
    ),
  ];
}
