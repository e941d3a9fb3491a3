/** Creates a lost database again, from its record and its latest backup on a storage. */

import type { Recovery, RecoveryRequest } from '../../../api/recovery.ts';
import { belay } from '../../../base/commandLine.ts';
import { malformed, notFound, permanent, refused } from '../../../base/error.ts';
import { acceptedKinds } from '../../../base/losses.ts';
import type { LossKind } from '../../../base/lossKinds.ts';
import { Secret } from '../../../base/secret.ts';
import { formatList, formatMoment } from '../../../base/units.ts';
import { isKind, type ObjectKey, type StoredObject } from '../../../engine/store.ts';
import { API_VERSION } from '../../../model/index.ts';
import {
  dependsOnOldDefaults,
  getsDefaultWindow,
  OLD_DEFAULTS,
} from '../../../model/kinds/backupDefaults.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import { siteOf } from '../../../model/kinds/sites.ts';
import { FIND_EARLIER_DATA_ANNOTATION } from '../../../model/kinds/storageSource.ts';
import { type Loose, mapAt, textAt } from '../../../model/schema/paths.ts';
import { NAMED_SECRETS } from '../../../mongodb/effects/core/names.ts';
import { describeChoice } from '../../../mongodb/plan/protection/backup/catalog/recoverySource.ts';
import { latestTargetOf, reachOf } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { lostEncryption } from '../../../mongodb/plan/protection/backup/fileLayout.ts';
import { earlierRecovery } from '../../../mongodb/plan/protection/recovery/origin.ts';
import type { DatabaseRecord } from '../../../mongodb/plan/protection/recovery/record.ts';
import {
  type RecoveryHost,
  recoveredSpec,
  specWithoutRecord,
  withExistingStorages,
  withStorageName,
} from '../../../mongodb/plan/protection/recovery/spec.ts';
import { deletedSourceOf } from '../../../mongodb/plan/protection/restore/cloneSpec.ts';
import { requireRole } from '../../../security/grants.ts';
import type { ApiDeps, Identity } from '../../deps.ts';
import { withNamespace } from '../../objects/admission.ts';
import { refuseDocument } from '../../objects/losses.ts';
import { authorizeDocument } from '../../objects/namespaceAccess.ts';
import { applyDocument, getObject } from '../../objects/objects.ts';
import { hostsOf, uncertified } from '../external/discovery.ts';
import { withPendingSecrets } from '../preview/pendingSecrets.ts';
import {
  authorizeRecord,
  type Caller,
  type Database,
  inherit,
  noRecordText,
  restoreUsers,
} from './inheritance.ts';
import { refuseLivingOriginal } from './original.ts';
import { findRecoverySource, importSource, type RecoverySource, writableStorages } from './source.ts';
import { takeOver } from './takeOver.ts';

/** The options that a take-over refuses, because they change the database or choose its data. */
const NOT_WITH_TAKE_OVER = [
  'fromNamespace',
  'members',
  'trial',
  'pauseExpiry',
  'setIsLost',
  'dryRun',
] as const;

function checkRequest(request: RecoveryRequest, by: Identity): void {
  if (request.fromNamespace !== undefined)
    requireRole(by, 'admin', request.fromNamespace, 'fromNamespace refers to it');
  if (request.pending !== undefined && !request.dryRun) throw malformed('pending needs dryRun');
  if (!request.takeOver) return;
  requireRole(by, 'admin', null, 'Take over the members on the hosts');
  const others = NOT_WITH_TAKE_OVER.filter((option) => request[option]);
  if (others.length > 0)
    throw malformed(`a take-over keeps the database as it is, so it cannot have ${formatList(others)}`);
}

/** Lets a dry run use Secrets and BackupStorages that are not stored. */
async function withPending(
  stored: ApiDeps,
  namespace: string,
  { pending = [] }: RecoveryRequest,
  by: Identity,
): Promise<readonly [ApiDeps, readonly StoredObject<'BackupStorage'>[]]> {
  const [deps] = withPendingSecrets(stored, { pendingSecrets: pending }, namespace);
  const storages: StoredObject<'BackupStorage'>[] = [];
  for (const document of pending) {
    // The storage is really read, so it needs the role with which it could be applied.
    authorizeDocument({ by, dryRun: false }, withNamespace(document, namespace), null);
    const { object } = await applyDocument(deps, document, namespace, { by, dryRun: true });
    if (isKind(object, 'BackupStorage') && object.metadata.namespace === namespace) storages.push(object);
  }
  return [deps, storages];
}

export async function recover(
  stored: ApiDeps,
  storageKey: ObjectKey<'BackupStorage'>,
  given: RecoveryRequest,
  caller: Caller,
  acceptLoss: readonly LossKind[] = [],
): Promise<Recovery> {
  const request = {
    ...given,
    setIsLost: acceptedKinds({ setIsLost: given.setIsLost, acceptLoss }).includes('writes'),
  };
  const { by } = caller;
  const database = { namespace: storageKey.namespace, name: request.database };
  checkRequest(request, by);
  await refuseExisting(stored, database, request);
  const [deps, pending] = request.dryRun
    ? await withPending(stored, database.namespace, request, by)
    : [stored, []];
  const storage =
    pending.find(({ metadata }) => metadata.name === storageKey.name) ?? (await getObject(deps, storageKey));
  const source = await requireSource(deps, storage, request);
  await authorizeRecord(deps, source, caller);
  if (request.takeOver) return takeOver(deps, database, source, caller);
  const record = typeof source.record === 'string' ? undefined : source.record;
  const writable = await writableStorages(deps, database.namespace, pending);
  const { document, notes } = await recoveredDocument(deps, database, request, source, writable);
  const found = {
    document,
    time: formatMoment(reachOf(source.backup)),
    ...(record && { earlierConnection: record.connection }),
  };
  if (request.dryRun) return { ...found, backup: source.backup.name, users: [], changedSecrets: [], notes };
  if (!request.trial && !request.setIsLost) await refuseLivingOriginal(deps, database.name, source);

  const backup = await importSource(deps, source);
  const inherited = await inherit(deps, database, source, {
    caller,
    backup,
    mode: request.trial ? 'trial' : 'replace',
  });
  const { allowLessProtection, transform } = mapAt(request.document, 'spec', 'dataSource');
  const dataSource = {
    backup,
    ...latestTargetOf(source.backup),
    pauseExpiry: request.pauseExpiry ?? false,
    allowLessProtection,
    transform,
  };
  const spec = { ...mapAt(document, 'spec'), dataSource };
  const create = (object: Loose, dryRun = false): ReturnType<typeof applyDocument> =>
    applyDocument(deps, object, database.namespace, { by, dryRun, acceptLoss, absent: 'create' });
  // The database is created last, because a repeated request is refused once it exists.
  refuseDocument((await create({ ...document, spec }, true)).losses ?? [], false);
  const restored = await restoreUsers(deps, database, source.record, create);
  const { warnings } = await create({ ...document, spec });
  const admissionNotes = warnings.map(({ path, message }) => `${path}: ${message}`);
  return {
    ...found,
    backup,
    users: restored.users,
    ...inherited,
    notes: [...notes, ...inherited.notes, ...restored.notes, ...admissionNotes],
  };
}

async function refuseExisting(
  { store }: ApiDeps,
  { namespace, name }: Database,
  request: RecoveryRequest,
): Promise<void> {
  const existing = await store.get({ kind: 'MongoDB', namespace, name });
  if (existing === null) return;
  const result = earlierRecovery(existing, request);
  const check = `check its state with ${belay(namespace, 'describe', 'mongodb', name)}`;
  throw permanent(
    'AlreadyExists',
    `MongoDB ${namespace}/${name} exists${result === null ? '' : `, and was already ${result}`}`,
    result === null
      ? `${check}; only if its data is wrong or missing, preview a restore with ${belay(namespace, 'restore', 'create', name, '--plan')}, or delete the database and repeat this request`
      : check,
  );
}

async function requireSource(
  deps: ApiDeps,
  storage: StoredObject<'BackupStorage'>,
  {
    database: name,
    fromNamespace: namespace = storage.metadata.namespace,
    backup,
    takeOver,
  }: RecoveryRequest,
): Promise<RecoverySource> {
  const key = storage.metadata;
  const found = await findRecoverySource(deps, storage, {
    namespace,
    name,
    backup,
    needsOnlyRecord: takeOver,
  });
  const list = belay(key.namespace, 'backup', 'list', '--storage', key.name, '-o', 'wide');
  if (!found.ok) {
    const choices = found.error.choices.map((choice) => `--backup ${describeChoice(choice)}`).join(' or ');
    throw permanent(
      'BackupNotRestorable',
      `${name} cannot be recovered from BackupStorage ${key.name}: ${found.error.cause}`,
      `correct that, or choose the data with ${choices || `--backup, from: ${list}`}`,
    );
  }
  if (found.value !== null) return found.value;
  throw notFound(
    `BackupStorage ${key.name} has no backups of ${namespace}/${name}`,
    `check its location, and that every host can reach it; for another name or --from-namespace, see: ${list}`,
  );
}

/** The first that exists of: the request's document, the record's, that of the deletion, and the backup's own settings. */
function lostDocument(
  { database: name, document }: RecoveryRequest,
  { backup, record }: RecoverySource,
  writable: readonly string[],
): { readonly document: Loose; readonly notes: readonly string[] } {
  const notes = typeof record === 'string' ? [noRecordText(record)] : [];
  if (document !== undefined) return { document, notes };
  if (typeof record !== 'string') {
    const [recorded, storage = ''] = [mapAt(record.database, 'spec'), backup.status.storage];
    // New backups cannot go to a read-only storage, such as the view of a bucket at an earlier time.
    const renamed = writable.includes(storage)
      ? withStorageName(recorded, record.storage, storage)
      : recorded;
    const { spec, notes } = withExistingStorages(renamed, writable);
    return { document: { ...record.database, spec }, notes };
  }
  const deleted = deletedSourceOf(backup.listed.existing?.metadata.annotations);
  if (deleted !== undefined) {
    // A stored spec lacks its default window only if 0.7.0 stored it.
    const annotations = getsDefaultWindow(deleted.spec['backup']) ? OLD_DEFAULTS : {};
    return { document: { metadata: { labels: deleted.labels, annotations }, spec: deleted.spec }, notes };
  }
  const spec = specWithoutRecord(name, { type: backup.listed.spec.type, status: backup.status });
  return {
    // The annotation raises an alert, because nobody has chosen backups on demand.
    document: { metadata: { annotations: dependsOnOldDefaults(spec['backup']) ? OLD_DEFAULTS : {} }, spec },
    notes: [...notes, 'the spec is unknown, so review the defaults of its sizes, TLS and backups'],
  };
}

async function recoveredDocument(
  deps: ApiDeps,
  database: Database,
  request: RecoveryRequest,
  source: RecoverySource,
  writable: readonly string[],
): Promise<{ readonly document: Loose; readonly notes: readonly string[] }> {
  const record = typeof source.record === 'string' ? undefined : source.record;
  const lost = lostDocument(request, source, writable);
  const lostSpec = mapAt(lost.document, 'spec');
  const { members, trial, setIsLost, dryRun } = request;
  if (isBackupsOnlySpec(lostSpec) && !setIsLost && !trial && !dryRun)
    throw refused(
      `Belay only backed up ${database.name}, so its replica set may still be running`,
      `if the set is lost and stays down, add --set-is-lost; if only Belay was lost, remove its old member and user from the set, apply the database's document, and run ${belay(database.namespace, 'adopt', database.name, '--backups-only', '--keyfile', 'FILE')}`,
    );
  const backup = { type: source.backup.listed.spec.type, status: source.backup.status };
  const hosts = await recoveryHosts(deps, database, lostSpec, record);
  const { spec, notes } = recoveredSpec(lostSpec, { backup, hosts, members, trial });
  const unencrypted = lostEncryption(backup.status, spec);
  if (unencrypted !== null && !dryRun)
    throw refused(
      unencrypted,
      'save the document with --print, add the encryption options, and pass it with -f',
    );
  const { labels, annotations } = mapAt(lost.document, 'metadata');
  // With this annotation, the new backups are marked as the continuation of the recovered ones.
  const continues = !trial && { [FIND_EARLIER_DATA_ANNOTATION]: 'true' };
  const metadata = { ...database, labels, annotations: { ...mapAt(annotations), ...continues } };
  return {
    document: { apiVersion: API_VERSION, kind: 'MongoDB', metadata, spec },
    notes: [...lost.notes, ...notes],
  };
}

async function recoveryHosts(
  deps: ApiDeps,
  { namespace, name }: Database,
  spec: Loose,
  record: DatabaseRecord | undefined,
): Promise<readonly RecoveryHost[]> {
  const prefix = textAt(spec, 'security', 'tls', 'certsSecretPrefix');
  const folder = `${NAMED_SECRETS}${namespace}/`;
  const start = `${prefix}-${name}-`;
  const stored = prefix === undefined ? [] : await deps.secrets.list(folder + start);
  const keys = [...Object.keys(record?.secrets ?? {}), ...stored.map((path) => path.slice(folder.length))];
  const certificates = await Promise.all(
    keys
      .filter((key) => prefix !== undefined && key.startsWith(start) && key.endsWith('-cert/tls.crt'))
      .map(async (key) => (await deps.secrets.get(folder + key)) ?? new Secret(record?.secrets[key] ?? '')),
  );
  return (hostsOf(deps) ?? []).map((host) => {
    const stored = deps.informer.get({ kind: 'Host', namespace: 'default', name: host.name });
    const labels = stored?.metadata.labels ?? {};
    return {
      name: host.name,
      labels,
      site: siteOf({ labels, failureDomains: stored?.spec.failureDomains }),
      isCertified:
        certificates.length === 0 || certificates.some((pem) => uncertified(pem, [host]).length === 0),
    };
  });
}
