/** The storage of `belay adopt`: an existing one, or a new one as `belay init` writes it. */
import { existsSync } from 'node:fs';
import { usage } from '../../../base/error.ts';
import { isDnsLabel } from '../../../model/index.ts';
import type { Context } from '../../core/context.ts';
import { checkNewDocument } from '../init/commands.ts';
import { newStorage, type StorageOptions } from '../init/storage.ts';

export interface NewStorage {
  readonly name: string;
  /** The BackupStorage and its Secrets, as YAML. */
  readonly document: string;
  readonly secrets: readonly string[];
  readonly secretsFile: string;
}

const describesNewStorage = ({
  bucket,
  endpointUrl,
  caBundle,
  region,
  credentialsFile,
  backupDir,
}: StorageOptions): boolean =>
  [bucket, endpointUrl, caBundle, region, credentialsFile, backupDir].some((value) => value !== undefined);

/** Null if the options describe no new storage. Nothing is written yet. */
export async function newStorageFor(
  context: Context,
  database: string,
  options: StorageOptions & { readonly watch?: boolean; readonly kubernetes?: boolean },
): Promise<NewStorage | null> {
  const { storage, watch, kubernetes } = options;
  if ((watch || kubernetes) && (storage !== undefined || describesNewStorage(options)))
    throw usage(
      `a storage cannot be combined with ${watch ? '--watch' : '--kubernetes'}`,
      watch ? 'to back the replica set up, use --backups-only' : 'add spec.backup to the resource',
    );
  if (storage !== undefined && !isDnsLabel(storage))
    throw usage(
      `--storage ${storage} is not the name of a BackupStorage`,
      'for a new storage, pass --backup-dir with a directory, or --bucket',
    );
  if (!describesNewStorage(options)) return null;
  if (!isDnsLabel(database))
    throw usage(`${database} is not a valid name`, 'use lower-case letters, digits and dashes');
  const name = `${database}-backups`;
  const target = { name: database, namespace: context.namespace, kubernetes: false };
  const { storage: document, secrets } = await newStorage(context, target, name, options);
  for (const text of [document, ...secrets]) await checkNewDocument(context, target, text);
  const secretsFile = `${name}.secrets.yaml`;
  if (existsSync(secretsFile))
    throw usage(
      `${secretsFile} already exists`,
      'to continue its backups, apply it with the earlier document, and run this command without the options of the storage; delete it only if no backup uses its password',
    );
  return { name, document, secrets, secretsFile };
}
