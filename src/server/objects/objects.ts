/** Create, apply, patch and delete: admission, then one write. */

import { equalValues } from '../../base/equal.ts';
import { BelayError, hasCode, malformed, notFound, permanent } from '../../base/error.ts';
import type { Consent } from '../../base/losses.ts';
import type { Loss } from '../../base/lossKinds.ts';
import { isKind, type ObjectChange, type ObjectKey, type StoredObject } from '../../engine/store.ts';
import { DEFAULT_NAMESPACE, findKind, type MaintenanceTask, type Warning } from '../../model/index.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { isMap, mapAt, textAt } from '../../model/schema/paths.ts';
import { MANAGER_ANNOTATION } from '../../mongodb/effects/core/names.ts';
import type { ApiDeps, Identity } from '../deps.ts';
import { type AdmittedObject, admit, invalid, keyOf, withNamespace } from './admission.ts';
import { oplogWindowWarnings } from './adoption.ts';
import { defaultWindowFindings, withStoredBackupChoices } from './backupDefaults.ts';
import { backupProblems, backupWarnings } from './backups.ts';
import { reservedDomainProblems } from './certificateDomains.ts';
import { earliestCreation } from './creationOrder.ts';
import { existingNames } from './existingNames.ts';
import { capacityWarnings } from './hostCapacity.ts';
import { heldNodeProblems, lostHostProblems } from './inUse.ts';
import { documentLosses, refuseDocument, retentionAmong } from './losses.ts';
import { ownerProblems, ungrantableWarnings } from './maintenanceRequest.ts';
import { checkManager, platformProblems } from './managed.ts';
import { authorizeMigrationSecrets, migrationSecretProblems } from './migrationSecrets.ts';
import { clashesWithStored, shardNamesTaken } from './nameClash.ts';
import { authorizeDocument, authorizeOptions, inheritedSpec } from './namespaceAccess.ts';
import { storageTypeProblems } from './pbm/storageTypes.ts';
import { pbmProblems } from './pbm/versions.ts';
import { presentObject } from './present.ts';
import { readOnlyProblems } from './readOnlyStorages.ts';
import { windowProblems } from './recoveryWindow.ts';
import { newRehearsalProblems, upgradeWarnings } from './rehearsals.ts';
import { hasNewSource, newRestoreProblems, restoreSettingsWarnings } from './restores.ts';
import { withRestoreTarget } from './restoreTarget.ts';
import { applySecret, type Outcome } from './secretDocuments.ts';
import { recordSpecChange } from './specChanges.ts';
import { approvalOnApply } from './storageApproval.ts';
import { authorizeCredentials } from './storageCredentials.ts';
import { refuseOtherPassword } from './storagePasswords.ts';
import {
  certificateProblems,
  lacksCertificates,
  missingCertificateWarnings,
  unusedCertificateWarnings,
} from './suppliedCertificates.ts';
import { missingReferences } from './userReferences.ts';
import { withExactVersion } from './versions.ts';
import { refuseWatchedTarget } from './watched.ts';
import { authorizeZerops, zeropsProblems } from './zerops.ts';

export interface Applied {
  readonly outcome: Outcome;
  /** Null for secrets and skipped documents. */
  readonly object: StoredObject | null;
  /** The object that a write replaced. */
  readonly previous?: StoredObject;
  readonly name: { readonly kind: string; readonly namespace: string; readonly name: string } | null;
  readonly warnings: readonly Warning[];
  /** A dry run may have refused ones. */
  readonly losses?: readonly Loss[];
}

/** Request preconditions and options. */
export interface Conditions extends Pick<Consent, 'acceptLoss' | 'confirmRetention'> {
  /** Checks everything and writes nothing. */
  readonly dryRun: boolean;
  /** The caller; null is unrestricted. */
  readonly by: Identity | null;
  /** The Ops Manager project or organisation that owns the object. */
  readonly manager?: string;
  /** No other build may replace the version of a database in pods. */
  readonly exactVersion?: boolean;
  /** `If-Match`: a resourceVersion or `*`. A mismatch is `PreconditionFailed`. */
  readonly ifMatch?: string | undefined;
  /** Create only. Fails with `AlreadyExists`, or `PreconditionFailed` for `If-None-Match: *`. */
  readonly absent?: 'create' | 'if-none-match' | undefined;
  /** A PUT, which also honours the resourceVersion of a converted document. */
  readonly replace?: true;
  /** Receives the result that the write is about to have. */
  readonly beforeWrite?: (change: Applied) => void;
}

/** Attempts on write conflicts, which status updates cause often. */
const ATTEMPTS = 10;

/** Creates or updates an object. An unchanged document causes no write. */
export function applyDocument(
  deps: ApiDeps,
  document: unknown,
  namespace: string,
  conditions: Conditions,
): Promise<Applied> {
  const placed = withNamespace(document, namespace);
  const key = keyOf(placed, namespace);
  return untilSettled(async () => {
    const current = key === null ? null : await deps.store.get(key);
    return applyOver(deps, placed, current, conditions);
  });
}

/** Changes a stored object by a JSON merge patch (RFC 7386) of its document. */
export function patchObject(
  deps: ApiDeps,
  key: ObjectKey,
  change: unknown,
  conditions: Conditions,
): Promise<Applied> {
  if (!isMap(change)) throw malformed('a merge patch must be an object');
  return untilSettled(async () => {
    const current = await getObject(deps, key);
    const { status: _, ...whole } = presentObject(current);
    const { resourceVersion: __, ...metadata } = whole.metadata;
    const merged = mergePatch({ ...whole, metadata }, change);
    const about = keyOf(merged, key.namespace);
    if (about?.kind !== key.kind || about.namespace !== key.namespace || about.name !== key.name)
      throw malformed('a patch cannot change kind, namespace or name');
    return applyOver(deps, merged, current, conditions);
  });
}

function mergePatch(target: unknown, change: unknown): unknown {
  if (!isMap(change)) return change;
  const base: Record<string, unknown> = { ...mapAt(target) };
  for (const [key, value] of Object.entries(change)) {
    if (value === null) delete base[key];
    else base[key] = mergePatch(base[key], value);
  }
  return base;
}

/** A write conflict without a client precondition; triggers a retry. */
class WriteConflict extends Error {}

export async function untilSettled<T>(attempt: () => Promise<T>): Promise<T> {
  for (let left = ATTEMPTS; ; left--) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof WriteConflict)) throw error;
      if (left <= 1) throw error.cause;
    }
  }
}

/** Defaults a maintenance task's owner to the stored owner, then to the caller. */
function withOwner(document: unknown, current: StoredObject | null, by: Identity | null): unknown {
  if (!isMap(document) || document['kind'] !== 'MaintenanceTask' || !isMap(document['spec'])) return document;
  const owner =
    document['spec']['owner'] ?? (isKind(current, 'MaintenanceTask') ? current.spec.owner : by?.name);
  return { ...document, spec: { ...document['spec'], owner } };
}

async function applyOver(
  deps: ApiDeps,
  given: unknown,
  current: StoredObject | null,
  conditions: Conditions,
): Promise<Applied> {
  authorizeDocument(conditions, given, current);
  authorizeZerops(deps, conditions, given);
  checkManager(current, conditions.manager);
  if (current === null) await refuseWatchedTarget(deps.store, given);
  const targeted = await withRestoreTarget(deps, given, current, conditions);
  const versioned = await withExactVersion(
    deps,
    withOwner(
      withStoredBackupChoices(targeted.document, current, conditions.manager),
      current,
      conditions.by,
    ),
    current,
    conditions.exactVersion,
  );
  const { document } = versioned;
  const named = keyOf(document, DEFAULT_NAMESPACE);
  // These checks accept an unvalidated document, so that their problems are reported with those of validation.
  // Otherwise, the document would be judged as a change of the object that has its name.
  if (current !== null && conditions.absent === 'create')
    throw permanent(
      'AlreadyExists',
      `${current.kind} ${current.metadata.namespace}/${current.metadata.name} already exists`,
      'use belay apply to change it',
    );
  const clashes = [
    ...(versioned.problems ?? []),
    ...platformProblems(document, conditions.manager),
    ...(await zeropsProblems(deps, document, current)),
    ...(named?.kind === 'MongoDB'
      ? await clashesWithStored(deps.store, { ...named, spec: mapAt(document, 'spec') })
      : []),
    ...(await storageTypeProblems(deps.store, named, document, current === null)),
    ...(await backupProblems(deps, named, document, current)),
    ...(await reservedDomainProblems(deps, document, current)),
    ...(await lostHostProblems(deps, document, current)),
    ...(current?.kind === 'Topology' ? await heldNodeProblems(deps, current.metadata.name, document) : []),
  ];
  const noCertificates = await lacksCertificates(deps, document, current);
  const admitted = admit(document, current, deps.clock.now(), clashes, noCertificates);
  const unusable = await certificateProblems(deps, admitted, current);
  if (unusable.length > 0) throw invalid(document, unusable);
  if (admitted.kind === 'nothing')
    return { outcome: 'unchanged', object: null, name: null, warnings: admitted.warnings };
  await authorizeMigrationSecrets(deps, conditions, admitted, current);
  const unsafe = await migrationSecretProblems(deps, admitted, current);
  if (unsafe.length > 0) throw invalid(document, unsafe);
  if (admitted.kind === 'secret') {
    const { namespace, name } = admitted.secret;
    authorizeDocument(conditions, { metadata: { namespace } }, null);
    const result = await applySecret(deps, admitted.secret, conditions);
    const warnings = [...result.warnings, ...(await unusedCertificateWarnings(deps, admitted.secret))];
    return { ...result, warnings, object: null, name: { kind: 'Secret', namespace, name } };
  }
  const { key, object } = admitted;
  // Conversion can produce references that the given document spelled differently.
  const converted = { kind: key.kind, metadata: key, spec: object.spec };
  authorizeDocument(conditions, converted, current);
  authorizeZerops(deps, conditions, converted);
  await authorizeCredentials(deps, conditions, key.namespace, object);
  authorizeOptions(
    conditions,
    object.spec,
    current?.spec ?? inheritedSpec(deps, key.namespace, mapAt(object.spec)),
  );
  checkConditions(
    conditions.replace ? withGivenVersion(admitted, given, current) : admitted,
    current,
    conditions,
  );
  await checkProtection(deps, admitted, document, current);
  const isDatabase = object.kind === 'MongoDB';
  // Warn at creation, while the name is easy to change.
  const takenNames =
    isDatabase && current === null ? await shardNamesTaken(deps.store, key, object.spec) : [];
  const approval = approvalOnApply(key.namespace, object, current, conditions.by, deps.clock.now());
  const noted = {
    ...admitted,
    annotations: { ...admitted.annotations, ...versioned.annotations, ...approval },
  };
  const expected = dryRunResult(noted, current);
  const losses = await documentLosses(deps, current, expected.object, conditions, targeted);
  const window = defaultWindowFindings(document, current, expected.object, retentionAmong(losses));
  if (window.problems.length > 0) throw invalid(document, window.problems);
  const warnings = [
    ...(versioned.warnings ?? []),
    ...admitted.warnings,
    ...window.warnings,
    ...takenNames,
    ...(isDatabase && !isWatched(object) ? capacityWarnings(deps, object.spec, current) : []),
    // Check before storing, or the task would conflict with its own name.
    ...(object.kind === 'MaintenanceTask' && current === null
      ? await newTask(deps, object, document, conditions)
      : []),
    ...(object.kind === 'MongoDBUser'
      ? await missingReferences(deps, key.namespace, object.spec)
      : await backupWarnings(deps, key, object)),
    ...(current === null ? await restoreSettingsWarnings(deps, key, object) : []),
    ...upgradeWarnings(deps, current, expected.object),
    ...oplogWindowWarnings(object, current),
    ...(noCertificates ? missingCertificateWarnings(admitted) : []),
  ];
  const result = { ...expected, warnings, losses };
  if (conditions.dryRun) return result;
  refuseDocument(losses, conditions.manager !== undefined);
  conditions.beforeWrite?.({ ...result, ...(current && { previous: current }) });
  try {
    return { ...result, ...(await write(deps, noted, current, conditions.manager)) };
  } catch (error) {
    const code = error instanceof BelayError ? error.code : '';
    throw ['Conflict', 'AlreadyExists', 'NotFound'].includes(code)
      ? new WriteConflict('raced', { cause: error })
      : error;
  }
}

async function newTask(
  { maintenance }: ApiDeps,
  { metadata, spec }: MaintenanceTask,
  document: unknown,
  { by }: Conditions,
): Promise<readonly Warning[]> {
  const problems = ownerProblems(spec.owner ?? '', by, 'spec.owner');
  if (problems.length > 0) throw invalid(document, problems);
  return ungrantableWarnings(maintenance, metadata.name, spec);
}

async function checkProtection(
  deps: ApiDeps,
  admitted: AdmittedObject,
  document: unknown,
  current: StoredObject | null,
): Promise<void> {
  const { key, object } = admitted;
  const next = dryRunResult(admitted, current).object;
  const problems = [
    ...(hasNewSource(object.spec, current) ? await newRestoreProblems(deps, key, object) : []),
    ...(current === null && object.kind === 'Rehearsal'
      ? await newRehearsalProblems(deps, key, object.spec)
      : []),
    ...(await pbmProblems(deps, key, object, current)),
    ...(await windowProblems(deps, next, current)),
    ...(await readOnlyProblems(deps, next, current === null)),
  ];
  if (problems.length > 0) throw invalid(document, problems);
  await refuseOtherPassword(deps, current, next);
}

/** Conversion drops the resourceVersion. In an export from Kubernetes, which has a foreign uid, it means nothing here. */
function withGivenVersion(
  admitted: AdmittedObject,
  given: unknown,
  current: StoredObject | null,
): AdmittedObject {
  const uid = textAt(given, 'metadata', 'uid');
  const resourceVersion = textAt(given, 'metadata', 'resourceVersion');
  if (!resourceVersion || (uid !== undefined && uid !== current?.metadata.uid)) return admitted;
  return { ...admitted, expect: { ...admitted.expect, resourceVersion } };
}

function checkConditions(
  { key, expect }: AdmittedObject,
  current: StoredObject | null,
  conditions: Conditions,
): void {
  const what = `${key.kind} ${key.namespace}/${key.name}`;
  const version = current?.metadata.resourceVersion;
  const { ifMatch, absent } = conditions;
  if (current !== null && absent === 'if-none-match') throw preconditionFailed(`${what} already exists`);
  if (ifMatch !== undefined) checkIfMatch(what, current, ifMatch);
  if (expect.uid !== undefined && current !== null && expect.uid !== current.metadata.uid)
    throw conflict(`${what} was recreated since this document was read`, 'metadata.uid');
  if (expect.resourceVersion === undefined || expect.resourceVersion === version) return;
  throw conflict(
    current === null
      ? `${what} no longer exists`
      : `${what} was modified: its version is ${version}, not ${expect.resourceVersion}`,
    'metadata.resourceVersion',
  );
}

export function checkIfMatch(what: string, current: StoredObject | null, ifMatch: string): void {
  const version = current?.metadata.resourceVersion;
  if (version === undefined) throw preconditionFailed(`${what} does not exist`);
  if (ifMatch !== '*' && ifMatch !== version)
    throw preconditionFailed(`${what} was modified: its version is ${version}, not ${ifMatch}`);
}

const preconditionFailed = (message: string): BelayError =>
  permanent('PreconditionFailed', message, 'get the latest version and retry');

const conflict = (message: string, field: string): BelayError =>
  permanent('Conflict', message, `get the latest version and retry, or omit ${field} to overwrite it`);

async function write(
  deps: ApiDeps,
  { key, object: { spec }, labels, annotations: given, finalizers }: AdmittedObject,
  current: StoredObject | null,
  manager: string | undefined,
): Promise<Pick<Applied, 'outcome' | 'object' | 'previous'>> {
  const annotations = manager === undefined ? given : { ...given, [MANAGER_ANNOTATION]: manager };
  if (current === null) {
    const notBefore = await earliestCreation(deps, key, spec);
    const object = await deps.store.create({ ...key, spec, labels, annotations, finalizers, notBefore });
    return { outcome: 'created', object };
  }
  const version = current.metadata.resourceVersion;
  const object = await deps.store.update(key, { spec, labels, annotations }, version);
  if (object?.kind === 'MongoDB') await recordSpecChange(deps, current, object);
  const outcome = object?.metadata.resourceVersion === version ? 'unchanged' : 'configured';
  return { outcome, object, previous: current };
}

/** The result of a dry run. A new object's server-assigned fields are empty. */
function dryRunResult(
  admitted: AdmittedObject,
  current: StoredObject | null,
): Omit<Applied, 'warnings'> & { readonly object: StoredObject } {
  const { key, labels, annotations } = admitted;
  const { spec } = admitted.object;
  const metadata = current?.metadata ?? {
    namespace: key.namespace,
    name: key.name,
    uid: '',
    generation: 1,
    resourceVersion: '',
    creationTimestamp: '',
    deletionTimestamp: null,
    finalizers: [],
  };
  const sameSpec = current !== null && equalValues(current.spec, plain(spec));
  const same =
    sameSpec &&
    equalValues(current.metadata.labels, labels) &&
    equalValues(current.metadata.annotations, annotations);
  const generation = current !== null && !sameSpec ? metadata.generation + 1 : metadata.generation;
  const object: StoredObject = {
    kind: key.kind,
    metadata: { ...metadata, generation, labels, annotations },
    spec,
    status: current?.status ?? null,
  };
  return { outcome: current === null ? 'created' : same ? 'unchanged' : 'configured', object, name: key };
}

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

/** Throws `NotFound`, listing existing names. */
export async function getObject<Kind extends string>(
  deps: Pick<ApiDeps, 'store'>,
  key: ObjectKey<Kind>,
): Promise<StoredObject<Kind>> {
  const object = await deps.store.get(key);
  if (object !== null) return object;
  const info = findKind(key.kind);
  const others = await existingNames(deps, key);
  const place = info?.scope === 'cluster' ? key.name : `${key.namespace}/${key.name}`;
  throw notFound(
    `${info?.plural ?? key.kind} ${place} does not exist`,
    others ? `available: ${others}` : undefined,
  );
}

/** Read-modify-write; a null change writes nothing. */
export function changeObject<Kind extends string>(
  deps: Pick<ApiDeps, 'store'>,
  key: ObjectKey<Kind>,
  decide: (object: StoredObject<Kind>) => ObjectChange | null,
): Promise<StoredObject | null> {
  return untilSettled(async () => {
    const object = await getObject(deps, key);
    const change = decide(object);
    return change === null ? object : replaced(deps, object, change);
  });
}

export async function replaced(
  deps: Pick<ApiDeps, 'store'>,
  { kind, metadata }: StoredObject,
  change: ObjectChange,
): Promise<StoredObject | null> {
  const { namespace, name, resourceVersion } = metadata;
  try {
    return await deps.store.update({ kind, namespace, name }, change, resourceVersion);
  } catch (error) {
    if (hasCode(error, 'Conflict')) throw new WriteConflict('raced', { cause: error });
    throw error;
  }
}
