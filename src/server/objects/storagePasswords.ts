/** Keeps the files of `belay up --apply` and `--secrets` from replacing the password that a storage's backups are encrypted with. */

import { listAll } from '../../engine/listAll.ts';
import type { Store, StoredObject } from '../../engine/store.ts';
import { readSecretDocument } from '../../model/convert/kubernetes.ts';
import { documentId, type SourceDocument } from '../../model/index.ts';
import { destinationStorages } from '../../model/kinds/recoveryWindow.ts';
import { mapAt, textAt } from '../../model/schema/paths.ts';
import { namedSecret } from '../../mongodb/effects/core/names.ts';
import { isBackupOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { ApiDeps } from '../deps.ts';
import { backupsOn } from './backups.ts';

interface PasswordChange {
  /** The Secret with another value, or the BackupStorage that refers to another one. */
  readonly document: SourceDocument;
  readonly message: string;
}

/** The documents that would give a storage with backups another password. */
export async function passwordChanges(
  { store, secrets }: Pick<ApiDeps, 'store' | 'secrets'>,
  documents: readonly SourceDocument[],
  defaultNamespace: string,
): Promise<readonly PasswordChange[]> {
  const changes: PasswordChange[] = [];
  for (const storage of await listAll(store, 'BackupStorage')) {
    const { namespace, name } = storage.metadata;
    const reference = storage.spec.encryption?.passwordSecretKeyRef;
    const current = reference && (await secrets.get(namedSecret(namespace, reference.name, reference.key)));
    if (!reference || !current || !(await holdsOwnBackups(store, storage))) continue;

    const declared = (kind: string, named: string): SourceDocument | undefined =>
      documents.find(({ value }) => documentId(value, defaultNamespace) === `${kind} ${namespace}/${named}`);
    const isCurrent = async (secret: string, key: string): Promise<boolean> => {
      const document = declared('Secret', secret);
      if (document === undefined)
        return (await secrets.get(namedSecret(namespace, secret, key)))?.reveal() === current.reveal();
      const parsed = readSecretDocument(mapAt(document.value));
      return parsed.ok && parsed.value.values[key]?.reveal() === current.reveal();
    };
    const refuse = (document: SourceDocument): void => {
      const message = `${document.file} would change the password of BackupStorage ${name}, whose backups need the previous one; Belay keeps using that. Put it back, because without it nothing can be restored after a loss of the data directory. To change passwords, add another BackupStorage with a Secret of its own`;
      changes.push({ document, message });
    };

    const secret = declared('Secret', reference.name);
    if (secret && !(await isCurrent(reference.name, reference.key))) refuse(secret);
    const edited = declared('BackupStorage', name);
    const next = mapAt(edited?.value, 'spec', 'encryption', 'passwordSecretKeyRef');
    const [nextName, nextKey] = [textAt(next, 'name') ?? '', textAt(next, 'key') ?? 'password'];
    const isRepointed = nextName !== reference.name || nextKey !== reference.key;
    if (edited && isRepointed && !(await isCurrent(nextName, nextKey))) refuse(edited);
  }
  return changes;
}

/** Imported backups do not count: the stored password may be a wrong one, which the user must be able to correct. */
async function holdsOwnBackups(store: Store, { metadata }: StoredObject<'BackupStorage'>): Promise<boolean> {
  const backups = await backupsOn(store, metadata);
  return (await listAll(store, 'MongoDB', { namespace: metadata.namespace })).some(
    (database) =>
      (destinationStorages(database.spec).includes(metadata.name) &&
        database.status?.backup?.archive?.savedUntil !== undefined) ||
      backups.some((backup) => backup.status?.snapshot !== undefined && isBackupOf(backup, database)),
  );
}
