/** Chooses the documents that a recovery applies. Its files may declare a whole installation, in an outdated version. */

import type { SourceDocument } from '../../../model/input/yaml.ts';
import { storageReferences } from '../../../model/kinds/recoveryWindow.ts';
import { mapAt, textAt } from '../../../model/schema/paths.ts';
import { listAll } from '../../core/connection/client.ts';
import { type Context, inform } from '../../core/context.ts';

const kindOf = (object: unknown): string | undefined => textAt(object, 'kind');
const nameOf = (object: unknown): string => textAt(object, 'metadata', 'name') ?? '';

const SECRET_FIELDS = [
  ['credentialsSecretRef', 'name'],
  ['encryption', 'passwordSecretKeyRef', 'name'],
  ['passwordSecretKeyRef', 'name'],
  ['scramSecretKeyRef', 'name'],
  ['security', 'tls', 'ca'],
  ['adoption', 'keyFileSecretRef', 'name'],
  ['adoption', 'standalone', 'passwordSecretKeyRef', 'name'],
  ['migration', 'secretRef', 'name'],
  ['watch', 'secretRef', 'name'],
];

export function refersTo(object: unknown, secret: string): boolean {
  const prefix = textAt(object, 'spec', 'security', 'tls', 'certsSecretPrefix');
  const isCertificate = prefix !== undefined && secret.startsWith(`${prefix}-${nameOf(object)}-`);
  return isCertificate || SECRET_FIELDS.some((path) => textAt(object, 'spec', ...path) === secret);
}

/** The database's users, and the storages and Secrets of its namespace that nothing else uses. */
export async function documentsToApply(
  context: Context,
  given: readonly SourceDocument[],
  database: string,
): Promise<readonly SourceDocument[]> {
  const { client, namespace } = context;
  if (given.length === 0) return [];
  const params = { ns: namespace };
  const [databases, users, storages, secrets] = await Promise.all([
    listAll(client, 'mongodb', namespace),
    listAll(client, 'mongodbusers', namespace),
    listAll(client, 'backupstorages', namespace),
    client.call('GET namespaces/{ns}/secrets', { params }),
  ]);
  const namespaceOf = (object: unknown): string => textAt(object, 'metadata', 'namespace') ?? namespace;
  const isOwnUser = (object: unknown): boolean => {
    const { name, namespace: home = namespaceOf(object) } = mapAt(object, 'spec', 'mongodbResourceRef');
    return kindOf(object) === 'MongoDBUser' && name === database && home === namespace;
  };
  const usedStorages = databases.flatMap(({ spec }) => storageReferences(spec).map(({ name }) => name));
  const inUse = [
    ...databases,
    ...users.filter((user) => !isOwnUser(user)),
    ...storages.filter((storage) => usedStorages.includes(nameOf(storage))),
  ];
  const local = given.filter(({ value }) => namespaceOf(value) === namespace);
  const declared = local.map(({ value }) => value);
  const isOwn = (object: unknown): boolean =>
    kindOf(object) === 'BackupStorage' ||
    isOwnUser(object) ||
    (kindOf(object) === 'MongoDB' && nameOf(object) === database);
  const isNeeded = (secret: string): boolean => {
    const referrers = [...declared, ...storages].filter((object) => refersTo(object, secret));
    // The record may have a user for a Secret that no document refers to.
    return referrers.length > 0
      ? referrers.some(isOwn)
      : !secrets.items.some((each) => nameOf(each) === secret);
  };
  for (const { value } of given)
    if (isOwnUser(value) && namespaceOf(value) !== namespace)
      inform(context, `MongoDBUser ${nameOf(value)} is in another namespace; apply it after the recovery`);
  return local.filter(({ value }) => {
    const [kind, name] = [kindOf(value), nameOf(value)];
    if (kind === 'Secret' ? !isNeeded(name) : kind === 'MongoDB' || !isOwn(value)) return false;
    const isUsed = inUse.some((object) =>
      kind === 'Secret' ? refersTo(object, name) : kindOf(object) === kind && nameOf(object) === name,
    );
    if (isUsed) inform(context, `${kind} ${name} stays as it is, because another database uses it`);
    return !isUsed;
  });
}
