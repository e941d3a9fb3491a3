/** Converts and validates a document before it is stored, reporting all errors together. */

import { belay } from '../../base/commandLine.ts';
import { BelayError, type Problem } from '../../base/error.ts';
import { formatCount, type Millis } from '../../base/units.ts';
import type { ObjectKey, StoredObject } from '../../engine/store.ts';
import { isKind } from '../../engine/store.ts';
import {
  type BelayObject,
  findKind,
  type MongoDBSpec,
  type SecretDocument,
  startProblems,
  validate,
  type Warning,
} from '../../model/index.ts';
import { unsupportedFeatures } from '../../model/kinds/platforms.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { type Loose, mapAt, textAt } from '../../model/schema/paths.ts';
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
import { revise } from './specRevision.ts';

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

const FINALIZERS: Readonly<Record<string, readonly string[]>> = {
  Backup: [BACKUP_FINALIZER],
  MongoDB: [CLUSTER_FINALIZER],
  MongoDBUser: [USER_FINALIZER],
  RestoreDrill: [DRILL_FINALIZER],
};

/** Defaults the document's namespace to the request's. */
export function withNamespace(document: unknown, namespace: string): unknown {
  if (typeof document !== 'object' || document === null || Array.isArray(document)) return document;
  const metadata = (document as { metadata?: unknown }).metadata;
  if (typeof metadata !== 'object' || metadata === null || Array.isArray(metadata)) return document;
  if ((metadata as { namespace?: unknown }).namespace != null) return document;
  return { ...document, metadata: { ...metadata, namespace } };
}

/** The key of an unvalidated document, or null if incomplete. */
export function keyOf(document: unknown, namespace: string): ObjectKey | null {
  const value = document as { kind?: unknown; metadata?: { name?: unknown; namespace?: unknown } } | null;
  if (
    typeof value !== 'object' ||
    typeof value?.kind !== 'string' ||
    typeof value.metadata?.name !== 'string'
  )
    return null;
  const info = findKind(value.kind);
  if (info === undefined) return null;
  const given = typeof value.metadata.namespace === 'string' ? value.metadata.namespace : namespace;
  return {
    kind: info.kind,
    namespace: info.scope === 'cluster' ? 'default' : given,
    name: value.metadata.name,
  };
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
  const { spec, annotations, warnings } = revise(database.spec, managed);
  const object = admitted(
    { ...database, spec },
    [...result.warnings, ...warningsFor(spec, managed), ...warnings],
    current,
  );
  return { ...object, annotations: { ...object.annotations, ...annotations } };
}

function warningsFor(spec: MongoDBSpec, current: StoredObject<'MongoDB'> | null): readonly Warning[] {
  const changes = current === null ? [] : fieldChangeWarnings(current.spec, spec);
  return [...fieldWarnings(spec), ...changes, ...writeStallWarnings(current?.spec ?? null, spec)];
}

/** Checks beyond the schema: supported features and times. */
function furtherProblems(read: Loose, current: StoredObject | null, now: Millis): readonly Problem[] {
  return [
    ...unsupported(read),
    ...memoryProblems(read, current),
    ...(read['kind'] === 'Topology' ? lateStarts(read, current, now) : []),
  ];
}

function admitted(
  object: BelayObject,
  found: readonly Warning[],
  current: StoredObject | null,
): Extract<Admitted, { kind: 'object' }> {
  const { metadata } = object;
  const info = findKind(object.kind);
  const { annotations, warnings } = annotationsOf(object, found, current);
  return {
    kind: 'object',
    key: {
      kind: object.kind,
      namespace: info?.scope === 'cluster' ? 'default' : metadata.namespace,
      name: metadata.name,
    },
    object,
    labels: metadata.labels,
    annotations,
    finalizers: FINALIZERS[object.kind] ?? [],
    warnings,
    expect: { resourceVersion: metadata.resourceVersion, uid: metadata.uid },
  };
}

function unsupported(read: Loose): readonly Problem[] {
  const kind = textAt(read, 'kind') ?? '';
  return kind === 'MongoDB' ? unsupportedFeatures(mapAt(read, 'spec')) : [];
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

export function invalid(document: unknown, problems: readonly Problem[]): BelayError {
  const kind = (document as { kind?: unknown })?.kind;
  const count = formatCount(problems.length, 'problem');
  return new BelayError('Invalid', `${typeof kind === 'string' ? kind : 'document'} has ${count}`, {
    retry: 'never',
    problems,
  });
}
