/** The form of `spec.dataSource` that finds its backup in a storage. The operator resolves it to a Backup. */

import { z } from 'zod';
import { type DeepReadonly, labelText, nameText, someText, timestampText } from '../schema/fields.ts';
import { valueAt } from '../schema/paths.ts';
import { recoversOwnData } from './dataSource.ts';
import { clonePauseField, onePoint, oplogPositionField } from './mongodbParts.ts';
import { allowLessProtectionField } from './protection.ts';
import { transformField } from './transform.ts';

export const storageSourceSchema = z
  .strictObject({
    storage: nameText('main').describe('BackupStorage that is searched for the backup.'),
    database: nameText('orders')
      .optional()
      .describe('Name of the database that was backed up. Defaults to the name of this one.'),
    fromNamespace: labelText('production')
      .optional()
      .describe('Namespace of that database. By default, the own namespace is preferred.'),
    optional: z.literal(false).optional().describe('With true, the control plane finds the data.'),
    directory: someText()
      .optional()
      .describe('Directory in the storage, if several databases of that name have used it.'),
    backup: nameText('orders-nightly-1')
      .optional()
      .describe('A name in status.contents of the storage. Defaults to the newest, with the oplog after it.'),
    pointInTime: timestampText().optional().describe('Point in time to restore to. Requires oplog backups.'),
    oplogPosition: oplogPositionField,
    pauseExpiry: clonePauseField,
    allowLessProtection: allowLessProtectionField,
    transform: transformField,
  })
  .check(onePoint);
export type StorageSource = DeepReadonly<z.output<typeof storageSourceSchema>>;

export const hasStorageSource = (spec: unknown): boolean =>
  valueAt(spec, ['dataSource', 'storage']) !== undefined && !recoversOwnData(spec);

/** Once it runs, a new MongoDB with this annotation looks for earlier backups under its name, even if it has a `dataSource`. */
export const FIND_EARLIER_DATA_ANNOTATION = 'belay.dev/find-earlier-data';

/** A value of `FIND_EARLIER_DATA_ANNOTATION`: the user has chosen an empty start, so the database does not wait for a search. */
export const AFTER_START = 'after-start';
