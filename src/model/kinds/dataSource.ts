/** `spec.dataSource`: a Backup, or the database's own latest data on its storage. */

import { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { type DeepReadonly, nameText } from '../schema/fields.ts';
import { booleanAt, isMap, type Loose, textAt } from '../schema/paths.ts';
import { type DataSource, dataSourceSchema, fallbackField, onePoint } from './mongodbParts.ts';

export const dataSourceFieldSchema = z
  .strictObject({
    ...dataSourceSchema.shape,
    backup: dataSourceSchema.shape.backup
      .optional()
      .describe('Name of the Backup. Without a time, it is restored to its own time.'),
    database: nameText('orders')
      .optional()
      .describe(
        'Instead of backup: the database to clone, which need not exist any more. Belay chooses the backup that reaches the time, or the latest restorable write.',
      ),
    fallback: fallbackField.describe(
      `${fallbackField.description} With optional, a copy replaces an unreachable storage only if this is true.`,
    ),
    storage: nameText('main')
      .optional()
      .describe(
        'Instead of backup: the storage of spec.backup. A database without data recovers its latest writes from it.',
      ),
    optional: z
      .boolean()
      .optional()
      .describe('Must be true with storage. The database starts empty if the storage has no backups of it.'),
  })
  .check(onePoint);
type DataSourceField = DeepReadonly<z.output<typeof dataSourceFieldSchema>>;

/** The field has no effect on a database with data, so it can be added, and can stay. */
export const recoversOwnData = (spec: unknown): boolean => booleanAt(spec, 'dataSource', 'optional') === true;

/** Undefined unless the field names a Backup. */
export function namedSource({
  dataSource,
}: {
  readonly dataSource?: DataSourceField | undefined;
}): DataSource | undefined {
  return dataSource?.backup === undefined ? undefined : { ...dataSource, backup: dataSource.backup };
}

export function dataSourceProblems(spec: Loose): readonly Problem[] {
  const { dataSource } = spec;
  if (!isMap(dataSource)) return [];
  const problem = (field: string, message: string): Problem => ({
    path: `spec.dataSource.${field}`,
    message,
  });
  if (dataSource['storage'] === undefined)
    return [
      ...((dataSource['backup'] ?? dataSource['database']) === undefined
        ? [problem('backup', 'is required without database or storage')]
        : []),
      ...(dataSource['optional'] === undefined
        ? []
        : [problem('optional', 'needs storage instead of backup')]),
    ];
  if (!recoversOwnData(spec))
    return [
      problem(
        'storage',
        'needs optional: true; for other data of a storage, use belay restore recover or clone',
      ),
    ];
  if (spec['platform'] === 'zerops')
    return [
      problem('storage', 'is not supported on Zerops, where no host can read it before the members exist'),
    ];
  const selectors = ['backup', 'database', 'namespace', 'pointInTime', 'oplogPosition', 'transform'].filter(
    (field) => field in dataSource,
  );
  // A storage that the backups have left would return outdated data.
  const isCurrent =
    dataSource['storage'] === textAt(spec, 'backup', 'storage') &&
    booleanAt(spec, 'backup', 'enabled') !== false;
  return [
    ...selectors.map((field) =>
      problem(field, 'cannot be combined with optional, which recovers the latest data'),
    ),
    ...(isCurrent ? [] : [problem('storage', 'must equal spec.backup.storage, and backups must be enabled')]),
  ];
}
