/** Collects the record of a database. It has the secrets with which applications continue unchanged, but never those of a storage. */

import { identityOf, REVOCATION_KIND } from '../../../base/revocations.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { API_VERSION } from '../../../model/index.ts';
import { editable } from '../../../model/schema/editable.ts';
import { credentialSecret } from '../../../mongodb/effects/changes/users/userObjects.ts';
import { databaseCaSecret, NAMED_SECRETS, namedSecret } from '../../../mongodb/effects/core/names.ts';
import { pathOf } from '../../../mongodb/effects/core/objectIndex.ts';
import { allSecretsOf } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import {
  certificateSecret,
  clusterCertificateSecret,
} from '../../../mongodb/plan/core/certificates/supplied.ts';
import type { Desired, State } from '../../../mongodb/plan/core/types.ts';
import type { DatabaseRecord } from '../../../mongodb/plan/protection/recovery/record.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { CertificateAuthority } from '../../../security/types.ts';
import type { ApiDeps } from '../../deps.ts';
import { connectionOf } from '../connections/service.ts';
import { type HandoverDeps, handoverPrefixes, sealHandover } from './handover.ts';

export interface ContentDeps extends HandoverDeps, Pick<ApiDeps, 'store'> {
  /** The control plane's. */
  readonly ca: CertificateAuthority;
}

export interface RecordContent {
  readonly record: Omit<DatabaseRecord, 'storage'>;
  /** The sealed secrets whose change changes the record. Some may not exist yet. */
  readonly sources: readonly string[];
}

const CERTIFICATE_KEYS = ['tls.crt', 'tls.key', 'ca.crt', 'ca-pem'];

function certificateSecrets({ namespace, name, suppliedCertificates }: Desired, state: State): string[] {
  if (suppliedCertificates === undefined) return [];
  const { prefix, ca } = suppliedCertificates;
  const scopes = new Set([name, ...state.members.flatMap((member) => [member.name, member.replicaSet])]);
  const names = [...scopes].flatMap((scope) => [
    certificateSecret(prefix, scope),
    clusterCertificateSecret(prefix, scope),
  ]);
  return [...names, ...(ca === null ? [] : [ca])].flatMap((secret) =>
    CERTIFICATE_KEYS.map((key) => namedSecret(namespace, secret, key)),
  );
}

/** Whether a MongoDBUser was refused because the user exists. Restoring it would take over a database user that is not its own. */
const wasRefused = ({ status }: StoredObject<'MongoDBUser'>): boolean =>
  status?.conditions?.some(({ reason }) => reason === 'UserExists') === true;

const documentOf = (object: StoredObject): DatabaseRecord['database'] =>
  editable({ ...object, apiVersion: API_VERSION });

/**
 * Whether a database gets a record. In pods, the spec and the Secrets are Kubernetes resources. A
 * paused database may have the spec of a restored store.
 */
export const isRecorded = ({ metadata, spec }: StoredObject<'MongoDB'>): boolean =>
  metadata.deletionTimestamp === null && spec.kubernetes === undefined && !spec.paused;

/**
 * Leaves the storages' secrets out of a record. It also compares the values, because a MongoDBUser
 * copies its password to its connection string Secret.
 */
export async function withoutStorageSecrets(
  { informer, secrets }: Pick<ApiDeps, 'informer' | 'secrets'>,
  namespace: string,
  values: DatabaseRecord['secrets'],
): Promise<DatabaseRecord['secrets']> {
  const paths = informer
    .all('BackupStorage')
    .filter(({ metadata }) => metadata.namespace === namespace)
    .flatMap(allSecretsOf);
  // One at a time, because the records of many storages are written at once.
  const forbidden = new Set<string | undefined>();
  for (const path of new Set(paths)) forbidden.add((await secrets.get(path))?.reveal());
  return Object.fromEntries(
    Object.entries(values).filter(
      ([key, value]) => !paths.includes(`${NAMED_SECRETS}${namespace}/${key}`) && !forbidden.has(value),
    ),
  );
}

/** Throws `NotReady` while the database has no address. */
export async function recordContent(
  deps: ContentDeps,
  database: StoredObject<'MongoDB'>,
  state: State,
  allUsers: readonly StoredObject<'MongoDBUser'>[],
  withheld: DatabaseRecord['withheld'],
): Promise<RecordContent> {
  const desired = desiredFrom(database);
  const { namespace } = desired;
  const users = allUsers
    .filter((user) => user.metadata.deletionTimestamp === null && !wasRefused(user))
    .toSorted((a, b) => pathOf(a.metadata).localeCompare(pathOf(b.metadata)));
  const own = users.filter(({ metadata }) => metadata.namespace === namespace);
  const named = [
    ...own.flatMap((user) => credentialSecret(user) ?? []),
    ...certificateSecrets(desired, state),
  ];
  const secrets: Record<string, string> = {};
  for (const path of named) {
    const value = await deps.secrets.get(path);
    if (value !== null) secrets[path.slice(`${NAMED_SECRETS}${namespace}/`.length)] = value.reveal();
  }

  const authority = await deps.databaseCas.load(state.uid);
  const databaseCaPem = async (): Promise<string> => authority.caPem;
  const { belayCaPem: _, ...connection } = await connectionOf(
    { ...deps, databaseCaPem },
    database,
    undefined,
  );
  const usesCa = desired.tlsMode !== 'disabled' && desired.suppliedCertificates === undefined;
  // A database of Belay 0.1.0 may still use the control plane's CA, whose key must stay in the store.
  const isShared = deps.ca.authority.trust.includes(authority.authority.issuer);
  const ca = usesCa && !isShared ? await deps.secrets.get(databaseCaSecret(state.uid)) : null;
  const revocations = deps.informer
    .all(REVOCATION_KIND)
    .filter(({ spec }) => spec.database === pathOf(database.metadata))
    .map(({ spec: { barred, ...revocation } }) => ({ ...revocation, ...(barred && !withheld && { barred }) }))
    .toSorted((a, b) => identityOf(a).localeCompare(identityOf(b)));
  const record = {
    ...(revocations.length > 0 && { revocations }),
    database: documentOf(database),
    users: own.map(documentOf),
    otherUsers: users.filter((user) => !own.includes(user)).map(({ metadata }) => pathOf(metadata)),
    connection,
  };
  if (withheld !== undefined) return { record: { ...record, secrets: {}, withheld }, sources: [] };
  const canHandOver = !isShared && database.spec.platform === 'hosts';
  return {
    record: {
      ...record,
      secrets: await withoutStorageSecrets(deps, namespace, secrets),
      ...(ca && { ca: ca.reveal() }),
      ...(canHandOver && { handover: await sealHandover(deps, database, state) }),
    },
    sources: [...named, ...handoverPrefixes(state.uid)],
  };
}
