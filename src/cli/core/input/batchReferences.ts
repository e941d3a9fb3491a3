import type { SourceDocument, Warning } from '../../../model/index.ts';
import { withBackupDefaults } from '../../../model/kinds/backupDefaults.ts';
import { windowStorages } from '../../../model/kinds/recoveryWindow.ts';
import { mapAt, textAt } from '../../../model/schema/paths.ts';

/** Leaves out the warnings about missing objects that one of the documents declares. */
export function unresolved(
  warnings: readonly Warning[],
  documents: readonly SourceDocument[],
  namespace: string,
): readonly Warning[] {
  const isDeclared = ({
    kind,
    namespace: inNamespace,
    name,
    key,
  }: NonNullable<Warning['missing']>): boolean =>
    documents.some(
      ({ value }) =>
        textAt(value, 'kind') === kind &&
        textAt(value, 'metadata', 'name') === name &&
        (textAt(value, 'metadata', 'namespace') ?? namespace) === inNamespace &&
        (key === undefined || hasKey(value, key)),
    );
  return warnings.filter(({ missing }) => missing === undefined || !isDeclared(missing));
}

/** Keeps a request below the server's size limit. */
const MAX_CA_SECRETS = 20;

const nameOf = (value: unknown): string => textAt(value, 'metadata', 'name') ?? '';
const inSameNamespace = (a: unknown, b: unknown, byDefault: string): boolean =>
  (textAt(a, 'metadata', 'namespace') ?? byDefault) === (textAt(b, 'metadata', 'namespace') ?? byDefault);
const hasKey = (secret: unknown, key: string): boolean =>
  ['data', 'stringData'].some((field) => Object.hasOwn(mapAt(secret, field), key));

/** The Secrets of a storage, the storages of a database with a recovery window, or the database of a Backup. Admission or a check needs them. */
function prerequisitesOf(
  { value }: SourceDocument,
  documents: readonly SourceDocument[],
  namespace: string,
): readonly SourceDocument[] {
  const named = (kind: string, name: string | undefined): readonly SourceDocument[] =>
    documents.filter(
      ({ value: other }) =>
        textAt(other, 'kind') === kind && nameOf(other) === name && inSameNamespace(other, value, namespace),
    );
  const [kind, spec] = [textAt(value, 'kind'), mapAt(withBackupDefaults(mapAt(value)), 'spec')];
  if (kind === 'BackupStorage')
    return [
      ...named('Secret', textAt(spec, 'credentialsSecretRef', 'name')),
      ...named('Secret', textAt(spec, 'encryption', 'passwordSecretKeyRef', 'name')),
    ];
  if (kind === 'MongoDB') return windowStorages(spec).flatMap((name) => named('BackupStorage', name));
  return kind === 'Backup' ? named('MongoDB', textAt(spec, 'mongodbResourceRef', 'name')) : [];
}

const withPrerequisites = (
  document: SourceDocument,
  documents: readonly SourceDocument[],
  namespace: string,
): readonly SourceDocument[] => [
  ...prerequisitesOf(document, documents, namespace).flatMap((each) =>
    withPrerequisites(each, documents, namespace),
  ),
  document,
];

/** The order of the input, with prerequisites moved ahead. */
export function inApplyOrder(
  documents: readonly SourceDocument[],
  namespace: string,
): readonly SourceDocument[] {
  return [...new Set(documents.flatMap((document) => withPrerequisites(document, documents, namespace)))];
}

/** The request body for a dry run: the document, with the certificates, CAs and storages from the same input that it depends on. */
export function dryRunBody(
  document: SourceDocument,
  documents: readonly SourceDocument[],
  namespace: string,
): unknown {
  const { value } = document;
  const secretsIn = (some: readonly SourceDocument[]): readonly unknown[] =>
    some
      .map((other) => other.value)
      .filter((other) => textAt(other, 'kind') === 'Secret' && inSameNamespace(other, value, namespace));
  const security = mapAt(value, 'spec', 'security');
  const prefix = textAt(security, 'tls', 'certsSecretPrefix') ?? textAt(security, 'certsSecretPrefix');
  const earlier = documents.slice(0, documents.indexOf(document));
  let pendingSecrets: readonly unknown[] = [];
  // A mongodb.com/v1 database does not wait for Secrets that follow it.
  if (prefix !== undefined)
    pendingSecrets = secretsIn('certsSecretPrefix' in security ? earlier : documents).filter(
      (secret) =>
        nameOf(secret).startsWith(`${prefix}-${nameOf(value)}-`) ||
        nameOf(secret) === textAt(security, 'tls', 'ca'),
    );
  else if (hasKey(value, 'tls.crt'))
    pendingSecrets = secretsIn(earlier)
      .filter((secret) => hasKey(secret, 'ca-pem') || hasKey(secret, 'ca.crt'))
      .slice(-MAX_CA_SECRETS);
  else if (textAt(value, 'kind') === 'BackupStorage')
    pendingSecrets = secretsIn(prerequisitesOf(document, documents, namespace));
  const storages = withPrerequisites(document, documents, namespace).filter(
    (other) => other !== document && textAt(other.value, 'kind') === 'BackupStorage',
  );
  if (storages.length > 0)
    return { document: value, pendingSecrets, pendingStorages: storages.map((storage) => storage.value) };
  return pendingSecrets.length === 0 ? value : { document: value, pendingSecrets };
}
