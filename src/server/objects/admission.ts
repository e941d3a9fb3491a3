/** Converts and validates a document before it is stored, reporting all errors together. */

import { belay } from '../../base/commandLine.ts';
import { type BelayError, invalidInput, type Problem } from '../../base/error.ts';
import type { Millis } from '../../base/units.ts';
import { isKind, type ObjectKey, type StoredObject } from '../../engine/store.ts';
import {
  type BelayObject,
  findKind,
  type MongoDBSpec,
  type SecretDocument,
  startProblems,
  validate,
  type Warning,
} from '../../model/index.ts';
import { standaloneChangeProblems } from '../../model/kinds/adoption.ts';
import { unsupportedFeatures } from '../../model/kinds/platforms.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { isMap, type Loose, mapAt, textAt } from '../../model/schema/paths.ts';
import {
  BACKUP_FINALIZER,
  CLUSTER_FINALIZER,
  DRILL_FINALIZER,
  USER_FINALIZER,
} from '../../mongodb/effects/core/names.ts';
import { fieldChangeWarnings, fieldWarnings, writeStallWarnings } from '../../mongodb/plan/spec/warnings.ts';
import { annotationsOf } from './annotations.ts';
import { memoryProblems } from './memory.ts';
import { secretProblems } from './secretDocuments.ts';
import { volumeProblems } from './volumes.ts';

export type Admitted =
  | {
      readonly kind: 'object';
      readonly key: ObjectKey;
      /** Validated, with its defaults. */
      readonly object: BelayObject;
      readonly labels: Readonly<Record<string, string>>;
      readonly annotations: Readonly<Record<string, string>>;
      readonly finalizers: readonly string[];
      readonly warnings: readonly Warning[];
      /** Preconditions from the document's metadata. */
      readonly expect: { readonly resourceVersion: string | undefined; readonly uid: string | undefined };
    }
  | { readonly kind: 'secret'; readonly secret: SecretDocument }
  | { readonly kind: 'nothing'; readonly warnings: readonly Warning[] };

export type AdmittedObject = Extract<Admitted, { kind: 'object' }>;

const FINALIZERS: Readonly<Record<string, readonly string[]>> = {
  Backup: [BACKUP_FINALIZER],
  MongoDB: [CLUSTER_FINALIZER],
  MongoDBUser: [USER_FINALIZER],
  RestoreDrill: [DRILL_FINALIZER],
};

/** Defaults the document's namespace to the request's. */
export function withNamespace(document: unknown, namespace: string): unknown {
  if (!isMap(document) || !isMap(document['metadata']) || document['metadata']['namespace'] != null)
    return document;
  return { ...document, metadata: { ...document['metadata'], namespace } };
}

/** The key of an unvalidated document, or null if incomplete. */
export function keyOf(document: unknown, namespace: string): ObjectKey | null {
  const [info, name] = [findKind(textAt(document, 'kind') ?? ''), textAt(document, 'metadata', 'name')];
  if (info === undefined || name === undefined) return null;
  const given = textAt(document, 'metadata', 'namespace') ?? namespace;
  return { kind: info.kind, namespace: info.scope === 'cluster' ? 'default' : given, name };
}

/** Validates against the stored object (null if new). Throws `Invalid` with all errors, including `clashes`. */
export function admit(
  document: unknown,
  current: StoredObject | null,
  now: Millis,
  clashes: readonly Problem[] = [],
  lacksCertificates = false,
): Admitted {
  const further = (read: Loose) => furtherProblems(read, current, now);
  const result = validate(document, { further, lacksCertificates, ...(current !== null && { current }) });
  const problems = [
    ...result.problems,
    ...clashes,
    ...(result.secret === undefined ? [] : secretProblems(result.secret)),
    ...(current?.metadata.deletionTimestamp ? [beingDeleted(current)] : []),
  ];
  if (problems.length > 0) throw invalid(document, problems);
  if (result.secret !== undefined) return { kind: 'secret', secret: result.secret };
  if (result.object === undefined) return { kind: 'nothing', warnings: result.warnings };
  if (result.object.kind !== 'MongoDB' || isWatched(result.object))
    return admitted(result.object, result.warnings, current);
  const database = result.object;
  // The adoption of a watched replica set creates all its members.
  const managed = isKind(current, 'MongoDB') && !isWatched(current) ? current : null;
  return admitted(database, [...result.warnings, ...warningsFor(database.spec, managed)], current);
}

function warningsFor(spec: MongoDBSpec, current: StoredObject<'MongoDB'> | null): readonly Warning[] {
  const changes = current === null ? [] : fieldChangeWarnings(current.spec, spec);
  return [...fieldWarnings(spec), ...changes, ...writeStallWarnings(current?.spec ?? null, spec)];
}

/** Checks beyond the schema: supported features and times. */
function furtherProblems(read: Loose, current: StoredObject | null, now: Millis): readonly Problem[] {
  return [
    ...(read['kind'] === 'MongoDB' ? unsupportedFeatures(mapAt(read, 'spec')) : []),
    ...(read['kind'] === 'MongoDB' ? standaloneChangeProblems(current, mapAt(read, 'spec')) : []),
    ...memoryProblems(read, current),
    ...volumeProblems(read, current),
    ...(read['kind'] === 'Topology' ? lateStarts(read, current, now) : []),
  ];
}

function admitted(
  object: BelayObject,
  found: readonly Warning[],
  current: StoredObject | null,
): AdmittedObject {
  const { metadata } = object;
  const namespace = findKind(object.kind)?.scope === 'cluster' ? 'default' : metadata.namespace;
  const { annotations, warnings } = annotationsOf(object, found, current);
  return {
    kind: 'object',
    key: { kind: object.kind, namespace, name: metadata.name },
    object,
    labels: metadata.labels,
    annotations,
    finalizers: FINALIZERS[object.kind] ?? [],
    warnings,
    expect: { resourceVersion: metadata.resourceVersion, uid: metadata.uid },
  };
}

/** A start time that was already accepted is not checked again. */
function lateStarts(read: Loose, current: StoredObject | null, now: Millis): readonly Problem[] {
  const before = startProblems(mapAt(current, 'spec'), now);
  const old = new Set(before.map(({ path }) => path));
  return startProblems(mapAt(read, 'spec'), now).filter(({ path }) => !old.has(path));
}

const beingDeleted = (current: StoredObject): Problem => ({
  path: 'metadata.name',
  message: `${current.kind} ${current.metadata.namespace}/${current.metadata.name} is being deleted; wait until it is gone: ${belay(current.metadata.namespace, 'wait', current.kind.toLowerCase(), current.metadata.name, '--for', 'delete')}`,
});

export const invalid = (document: unknown, problems: readonly Problem[]): BelayError =>
  invalidInput(textAt(document, 'kind') ?? 'document', problems);
