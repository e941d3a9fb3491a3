import type { SourceDocument, Warning } from '../../../model/index.ts';
import { mapAt, textAt } from '../../../model/schema/paths.ts';

/** Whether a warning is about a missing object that one of the documents declares. */
export function isResolvedInBatch(
  { missing }: Warning,
  documents: readonly SourceDocument[],
  namespace: string,
): boolean {
  if (missing === undefined) return false;
  const { kind, namespace: inNamespace, name, key } = missing;
  return documents.some(
    ({ value }) =>
      textAt(value, 'kind') === kind &&
      textAt(value, 'metadata', 'name') === name &&
      (textAt(value, 'metadata', 'namespace') ?? namespace) === inNamespace &&
      (key === undefined || hasKey(value, key)),
  );
}

/** Keeps a request below the server's size limit. */
const MAX_CA_SECRETS = 20;

const nameOf = (value: unknown): string => textAt(value, 'metadata', 'name') ?? '';
const hasKey = (secret: unknown, key: string): boolean =>
  ['data', 'stringData'].some((field) => Object.hasOwn(mapAt(secret, field), key));

/** The request body for a dry run: the document, with the certificates and CAs from the same input that it depends on. */
export function dryRunBody(
  document: SourceDocument,
  documents: readonly SourceDocument[],
  namespace: string,
): unknown {
  const { value } = document;
  const namespaceOf = (object: unknown): string => textAt(object, 'metadata', 'namespace') ?? namespace;
  const secretsIn = (some: readonly SourceDocument[]): readonly unknown[] =>
    some
      .map((other) => other.value)
      .filter((other) => textAt(other, 'kind') === 'Secret' && namespaceOf(other) === namespaceOf(value));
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
  return pendingSecrets.length === 0 ? value : { document: value, pendingSecrets };
}
