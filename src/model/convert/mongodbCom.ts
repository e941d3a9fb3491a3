import type { z } from 'zod';
import { resolveVersion } from '../catalog.ts';
import { NO_ARBITERS } from '../kinds/mongodbRules.ts';
import { API_VERSION } from '../meta.ts';
import { isMap, type Loose, listAt, mapAt, textAt, withoutNulls } from '../paths.ts';
import { problemsFromIssues } from '../problems.ts';
import { redact } from '../redact.ts';
import { seriesOf } from '../series.ts';
import { fieldsOf, namesAt, schemaAt } from '../shapes.ts';
import { nearest } from '../suggest.ts';
import { convertBackup } from './backup.ts';
import {
  AGENT,
  Conversion,
  type ConversionResult,
  KEPT_FIELDS_ANNOTATION,
  KUBERNETES_ONLY,
  ORIGIN_ANNOTATION,
  unsupported,
  withoutUndefined,
} from './conversion.ts';
import {
  operatorMongodbSpec,
  operatorUserSpec,
  SPEC_EXTENSIONS,
  USER_EXTENSIONS,
} from './mongodbComSchema.ts';
import { convertConfig } from './mongodbConfig.ts';
import { operatorRules } from './operatorRules.ts';
import { convertPodSpec } from './podSpec.ts';
import { convertSecurity } from './security.ts';
import { convertMembers, convertSharded } from './topology.ts';

/** API version of the MongoDB Kubernetes operator's resources. */
export const MONGODB_COM = 'mongodb.com/v1';

const UNSUPPORTED_KINDS: Readonly<Record<string, string>> = {
  ClusterMongoDBRole:
    'is supported only in Kubernetes; copy its roles into spec.security.roles of each MongoDB',
  MongoDBMultiCluster: 'is not supported; declare one MongoDB per cluster',
  MongoDBCommunity: 'needs apiVersion mongodbcommunity.mongodb.com/v1',
  MongoDBOpsManager: 'is not needed: Belay replaces Ops Manager',
};

/** Converts a `mongodb.com/v1` MongoDB or MongoDBUser to belay.dev/v1. `stored` is the object that it replaces. */
export function convertMongodbCom(document: Loose, stored?: unknown): ConversionResult {
  const kind = textAt(document, 'kind') ?? '';
  if (kind === 'MongoDB' && textAt(document, 'spec', 'topology') === 'MultiCluster')
    return unsupported('spec.topology', 'MultiCluster is not supported; declare one MongoDB per cluster');
  if (kind === 'MongoDB')
    return convert(document, operatorMongodbSpec, (spec, conversion) =>
      convertMongodb(textAt(document, 'metadata', 'name') ?? '', spec, conversion, stored),
    );
  if (kind === 'MongoDBUser') return convert(document, operatorUserSpec, convertUser);
  const message = Object.hasOwn(UNSUPPORTED_KINDS, kind) ? UNSUPPORTED_KINDS[kind] : undefined;
  return unsupported(
    'kind',
    message ?? `is not a known kind in ${MONGODB_COM}; accepted: MongoDB, MongoDBUser`,
  );
}

function convert(
  document: Loose,
  schema: z.ZodObject,
  convertSpec: (spec: Loose, conversion: Conversion) => void,
): ConversionResult {
  const conversion = new Conversion();
  const clean = withoutNulls(document) as Loose;
  const spec = mapAt(clean, 'spec');
  const parsed = schema.safeParse(clean['spec'] ?? {});
  if (!parsed.success) {
    const found = problemsFromIssues(parsed.error.issues, spec, { namesAt: (path) => namesAt(schema, path) });
    conversion.problems.push(...found.map(({ path, message }) => ({ path: specPath(path), message })));
  }
  convertSpec(spec, conversion);
  reportUnknown(spec, schema, conversion);
  for (const path of Object.keys(clean).filter((key) => !TOP_LEVEL_FIELDS.includes(key)))
    conversion.warnings.push({
      path,
      message: 'unknown field, has no effect; if it belongs in spec, indent it',
    });
  const kept = Object.keys(conversion.kept).length > 0 ? JSON.stringify(redact(conversion.kept)) : undefined;
  return {
    problems: conversion.problems,
    warnings: conversion.warnings,
    report: conversion.report,
    origin: (path) => conversion.origin(path),
    document: {
      apiVersion: API_VERSION,
      kind: clean['kind'],
      metadata: convertMetadata(clean['metadata'], kept),
      spec: conversion.spec,
    },
  };
}

const specPath = (path: string): string => (path === '' ? 'spec' : `spec.${path}`);

const TOP_LEVEL_FIELDS = ['apiVersion', 'kind', 'metadata', 'spec', 'status'];

/** Metadata in a kubectl export that only applies to the Kubernetes cluster it came from. */
const SERVER_METADATA = [
  'uid',
  'resourceVersion',
  'generation',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'finalizers',
  'managedFields',
  'ownerReferences',
  'selfLink',
];
const SERVER_ANNOTATIONS = /^(kubectl\.kubernetes\.io\/last-applied-configuration$|mongodb\.com\/v1\.last)/;

const omit = (map: Loose, dropped: (key: string) => boolean): Loose =>
  Object.fromEntries(Object.entries(map).filter(([key]) => !dropped(key)));

export function convertMetadata(metadata: unknown, kept: string | undefined): unknown {
  // Validation reports values of the wrong type.
  if (!isMap(metadata) || !isMap(metadata['annotations'] ?? {})) return metadata;
  const annotations = {
    ...omit(mapAt(metadata, 'annotations'), (key) => SERVER_ANNOTATIONS.test(key)),
    [ORIGIN_ANNOTATION]: MONGODB_COM,
    ...(kept === undefined ? {} : { [KEPT_FIELDS_ANNOTATION]: kept }),
  };
  return { ...omit(metadata, (key) => SERVER_METADATA.includes(key)), annotations };
}

const OPS_MANAGER = 'has no effect: Belay replaces Ops Manager';

/** Fields that have no effect, each with its warning. */
const IGNORED: Readonly<Record<string, string>> = {
  opsManager: OPS_MANAGER,
  cloudManager: OPS_MANAGER,
  credentials: OPS_MANAGER,
  clusterDomain: KUBERNETES_ONLY,
  logLevel: AGENT,
  service: KUBERNETES_ONLY,
  agent: AGENT,
  duplicateServiceObjects: KUBERNETES_ONLY,
  topology: KUBERNETES_ONLY,
  externalAccess: `${KUBERNETES_ONLY}; on hosts, use spec.exposure`,
  prometheus: 'has no effect: the control plane serves its metrics at /metrics',
};

function convertMongodb(name: string, spec: Loose, conversion: Conversion, stored: unknown): void {
  conversion.problems.push(...operatorRules(spec));
  if (spec['arbiters'] !== undefined && spec['arbiters'] !== 0) conversion.problem('arbiters', NO_ARBITERS);
  conversion.set('type', spec['type']);
  convertVersion(spec, conversion);
  conversion.set('featureCompatibilityVersion', fcvOf(spec));
  conversion.set('persistent', spec['persistent']);
  convertMembers(spec, conversion);
  convertHorizons(spec, conversion);
  for (const key of Object.keys(SPEC_EXTENSIONS)) conversion.set(key, spec[key]);
  const tls = convertConfig(spec['additionalMongodConfig'], 'additionalMongodConfig', conversion);
  const componentTls = convertSharded(name, spec, conversion);
  convertPodSpec(spec, 'podSpec', '', conversion);
  convertSecurity(spec, componentTls ?? [tls], conversion);
  for (const [key, reason] of Object.entries(IGNORED)) conversion.ignored(key, spec[key], reason);
  convertBackup(spec, conversion, stored);
  allowInterruption(spec, conversion);
}

function convertHorizons(spec: Loose, conversion: Conversion): void {
  const path = 'connectivity.replicaSetHorizons';
  const horizons = mapAt(spec, 'connectivity')['replicaSetHorizons'];
  if (spec['type'] !== 'ReplicaSet')
    conversion.ignored('connectivity', spec['connectivity'], 'applies only to type ReplicaSet');
  // Horizons that operatorRules has refused are not reported twice.
  else if (!conversion.problems.some((problem) => problem.path.startsWith(`spec.${path}`)))
    conversion.set(path, horizons);
}

function convertVersion(spec: Loose, conversion: Conversion): void {
  const version = textAt(spec, 'version');
  if (version === undefined) return;
  const series = seriesOf(version) ?? '';
  const isOtherEdition = /^\d+\.\d+\.\d+-./.test(version) && resolveVersion(version).kind === 'refused';
  if (!isOtherEdition || resolveVersion(series).kind === 'refused') {
    conversion.set('version', version);
    return;
  }
  const message = `${version} runs as the best available Percona Server or MongoDB Community build of series ${series}`;
  conversion.set('version', series, 'version');
  conversion.warn('version', message);
}

// An invalid value is already reported by operatorRules.
function fcvOf(spec: Loose): unknown {
  const fcv = textAt(spec, 'featureCompatibilityVersion');
  return fcv !== undefined && /^(\d+\.\d+|AlwaysMatchVersion)$/.test(fcv) ? fcv : undefined;
}

// The operator restarts single-member replica sets without asking; Belay needs permission for that downtime.
function allowInterruption(spec: Loose, conversion: Conversion): void {
  const type = spec['type'];
  if (type === 'Standalone') conversion.mapped('type', 'runs as a replica set of one member');
  if (mapAt(spec, 'maintenance')['interruption'] !== undefined) return;
  if (type === 'Standalone' || (type === 'ReplicaSet' && spec['members'] === 1)) {
    conversion.set('maintenance.interruption', 'Allowed', 'type');
    conversion.mapped('type', 'spec.maintenance.interruption is Allowed: a single member may be restarted');
  } else if (type === 'ShardedCluster' && spec['configServerCount'] === 1) {
    conversion.set('maintenance.interruption', 'Allowed', 'configServerCount');
    conversion.warn(
      'configServerCount',
      'implies spec.maintenance.interruption: Allowed, so restarts cause downtime; use 3 config servers in production',
    );
  }
}

function convertUser(spec: Loose, conversion: Conversion): void {
  const db = textAt(spec, 'db') === '' ? undefined : spec['db'];
  conversion.set('username', spec['username']);
  conversion.set('db', db);
  for (const key of Object.keys(USER_EXTENSIONS)) conversion.set(key, spec[key]);
  const { name, namespace } = mapAt(spec, 'mongodbResourceRef');
  if (isMap(spec['mongodbResourceRef'])) {
    conversion.set('mongodbResourceRef', withoutUndefined({ name, namespace }));
  }
  const secret = mapAt(spec, 'passwordSecretKeyRef');
  if (db === '$external') {
    const reason = 'users of $external have no password';
    conversion.ignored('passwordSecretKeyRef', spec['passwordSecretKeyRef'], reason);
  } else if (textAt(secret, 'name') !== undefined) {
    const key = textAt(secret, 'key') === '' ? undefined : secret['key'];
    conversion.set('passwordSecretKeyRef', withoutUndefined({ name: secret['name'], key }));
  }
  const roles = listAt(spec, 'roles').map((role) =>
    isMap(role) ? withoutUndefined({ name: role['name'], db: role['db'] }) : role,
  );
  if (roles.length > 0) conversion.set('roles', roles);
  conversion.set('connectionStringSecretName', spec['connectionStringSecretName']);
}

/** Reports and saves unknown fields at any depth. */
function reportUnknown(
  value: unknown,
  schema: z.core.$ZodType,
  conversion: Conversion,
  path: PropertyKey[] = [],
): void {
  if (Array.isArray(value)) {
    const item = schemaAt(schema, [0]);
    if (item === undefined) return;
    for (const [index, entry] of value.entries()) reportUnknown(entry, item, conversion, [...path, index]);
    return;
  }
  const fields = fieldsOf(schema);
  if (!isMap(value) || fields.size === 0) return;
  for (const [key, entry] of Object.entries(value)) {
    const field = fields.get(key);
    const here = [...path, key];
    if (field !== undefined) reportUnknown(entry, field, conversion, here);
    else if (!isReported(here, conversion)) {
      const near = nearest(key, [...fields.keys()]);
      const hint = near === undefined ? '' : `; did you mean ${near}?`;
      conversion.unknown(here, entry, `unknown field, has no effect${hint}`);
    }
  }
}

// Skips the children of an ignored field, and fields that are validated elsewhere.
function isReported(path: readonly PropertyKey[], conversion: Conversion): boolean {
  const top = String(path[0]);
  return (
    Object.hasOwn(conversion.kept, top) || top === 'arbiters' || (top === 'security' && path[1] === 'roles')
  );
}

/** Reads the ignored and unknown fields back from the annotations of a converted object. */
export function keptFields(annotations: Readonly<Record<string, string>>): Loose {
  try {
    const value: unknown = JSON.parse(annotations[KEPT_FIELDS_ANNOTATION] ?? '{}');
    return isMap(value) ? value : {};
  } catch {
    return {};
  }
}
