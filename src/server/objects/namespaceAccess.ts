/** Keeps the documents of a namespace-scoped identity from reaching beyond its namespaces. */
import { isDeepStrictEqual } from 'node:util';
import type { StoredObject } from '../../engine/store.ts';
import { DEFAULT_NAMESPACE, findKind } from '../../model/index.ts';
import { isHarmlessOption } from '../../model/mongodb/harmlessOptions.ts';
import { flattenConfig } from '../../model/mongodb/managedKeys.ts';
import {
  formatPath,
  isMap,
  isTransform,
  type Loose,
  mapAt,
  textAt,
  valueAt,
} from '../../model/schema/paths.ts';
import { sourceBackupKey } from '../../mongodb/effects/core/collation.ts';
import { withInheritedOptions } from '../../mongodb/plan/protection/backup/fileLayout.ts';
import { allows, type Identity, type Role, requireRole } from '../../security/grants.ts';
import type { ApiDeps } from '../deps.ts';

type Path = readonly (string | number)[];

/** Matched by name, so that a new reference field is covered without being listed. */
const NAMESPACE_FIELD = /^namespace$|Namespace$/;

function* textFields(value: unknown, path: Path): Generator<readonly [Path, string]> {
  if (typeof value === 'string' && value !== '') yield [path, value];
  const children = Array.isArray(value) ? value.entries() : isMap(value) ? Object.entries(value) : [];
  for (const [key, child] of children) if (!isTransform(key, child)) yield* textFields(child, [...path, key]);
}

/** Null for a cluster-scoped kind. */
export const namespaceOfDocument = (document: unknown): string | null =>
  findKind(textAt(document, 'kind') ?? '')?.scope === 'cluster'
    ? null
    : (textAt(document, 'metadata', 'namespace') ?? DEFAULT_NAMESPACE);

/** Throws `Forbidden`. Accepts an unvalidated document, because validation errors describe the objects that it refers to. */
export function authorizeDocument(
  { by, dryRun }: { readonly by: Identity | null; readonly dryRun: boolean },
  document: unknown,
  current: StoredObject | null,
): void {
  const role = dryRun ? 'viewer' : 'operator';
  if (by === null || allows(by, role, null)) return;
  // Without metadata, the document names no object and fails validation.
  if (isMap(valueAt(document, ['metadata'])))
    requireRole(by, role, namespaceOfDocument(document), 'Apply a document');
  for (const [path, value] of textFields(mapAt(document, 'spec'), ['spec'])) {
    const unchanged = (at: Path): boolean => isDeepStrictEqual(valueAt(document, at), valueAt(current, at));
    // A team can manage a clone that an admin made for it from another namespace.
    if (path[1] === 'dataSource' && unchanged(['spec', 'dataSource'])) continue;
    const field = formatPath(path);
    if (NAMESPACE_FIELD.test(String(path.at(-1)))) requireRole(by, role, value, `${field} refers to it`);
    if (/^spec\.(watch\.|adoption\.(seeds|standalone))/.test(field) && !unchanged(path))
      requireRole(by, role, null, `${field} makes Belay connect to other servers`);
    if (field === 'spec.directory' && !unchanged(path))
      requireRole(by, role, null, `${field} makes an agent write to any directory of its host`);
    if (field === 'spec.kubernetes.project' && !unchanged(path))
      requireRole(by, role, null, `${field} can name the pods of another namespace`);
  }
  if (changesMigrationSource(document, current))
    requireRole(by, role, null, 'spec.migration makes Belay read other servers');
  if (textAt(document, 'kind') === 'BackupStorage') authorizeStorage(by, role, document);
}

/** A team may tune a migration that an admin has started for it, and remove it. */
function changesMigrationSource(document: unknown, current: StoredObject | null): boolean {
  const sourceOf = (object: unknown): unknown => {
    const { maxBytesPerSecond: _, ignoreWritesTo: __, ...source } = mapAt(object, 'spec', 'migration');
    return source;
  };
  const isSet = valueAt(document, ['spec', 'migration']) != null;
  return isSet && !isDeepStrictEqual(sourceOf(document), sourceOf(current));
}

/** The texts in fields that may name a Secret, unless the stored object has them too. */
export const newSecretReferences = (document: unknown, current: StoredObject | null): readonly string[] =>
  [...textFields(mapAt(document, 'spec'), ['spec'])]
    .filter(([path, value]) => /secret/i.test(path.join()) && value !== valueAt(current, path))
    .map(([, value]) => value);

/** Every server option of a spec, as its field, its dotted key and its value. */
function* serverOptions(value: unknown, field: string): Generator<readonly [string, string, unknown]> {
  if (Array.isArray(value)) for (const item of value) yield* serverOptions(item, `${field}[]`);
  for (const [name, child] of Object.entries(mapAt(value)))
    if (name !== 'additionalMongodConfig') yield* serverOptions(child, `${field}.${name}`);
    else
      for (const [key, option] of flattenConfig(mapAt(child)))
        if (!isMap(option)) yield [`${field}.${name}`, key, option];
}

/** The part of a new database's spec that it inherits from a source in its namespace. An admin has allowed those options there. */
export function inheritedSpec({ informer }: ApiDeps, namespace: string, spec: Loose): Loose | undefined {
  const backupKey = sourceBackupKey(namespace, spec['dataSource']);
  const name = backupKey && informer.get(backupKey)?.status?.source?.name;
  const source = name === undefined ? null : informer.get({ kind: 'MongoDB', namespace, name });
  if (source === null) return undefined;
  return withInheritedOptions({ version: spec['version'], shardCount: spec['shardCount'] }, source.spec);
}

/** Throws `Forbidden` for an option that is neither known to be harmless nor in `allowedSpec`. Takes a validated spec. */
export function authorizeOptions(
  { by, dryRun }: { readonly by: Identity | null; readonly dryRun: boolean },
  spec: unknown,
  allowedSpec: unknown,
): void {
  const role = dryRun ? 'viewer' : 'operator';
  if (by === null || allows(by, role, null)) return;
  const stored = new Set([...serverOptions(allowedSpec, 'spec')].map((option) => JSON.stringify(option)));
  for (const option of serverOptions(spec, 'spec')) {
    const [field, key] = option;
    if (!isHarmlessOption(key) && !stored.has(JSON.stringify(option)))
      requireRole(by, role, null, `${field}.${key} is not known to be harmless on a shared host`);
  }
}

/** The hosts' directories and cloud identity also reach the backups of other namespaces. */
function authorizeStorage(by: Identity, role: Role, document: unknown): void {
  const spec = mapAt(document, 'spec');
  if (spec['type'] === 'Filesystem' || !isMap(spec['credentialsSecretRef']))
    requireRole(by, role, null, 'Apply a BackupStorage without credentialsSecretRef');
}

/** Deleting a user or cancelling an operation changes its database, which may be in another namespace. */
export function authorizeTarget(by: Identity | null, object: StoredObject | null): void {
  // By path, so that every kind with such a reference is covered.
  const namespace = textAt(object, 'spec', 'mongodbResourceRef', 'namespace');
  if (by !== null && namespace !== undefined)
    requireRole(by, 'operator', namespace, 'spec.mongodbResourceRef.namespace refers to it');
}
