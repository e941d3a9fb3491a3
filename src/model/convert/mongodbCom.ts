import type { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { fieldNames } from '../../base/records.ts';
import { isBackupsOnlySpec, NOT_ON_KUBERNETES } from '../kinds/backupsOnly.ts';
import { NO_ARBITERS } from '../kinds/mongodbRules.ts';
import { hasStorageSource } from '../kinds/storageSource.ts';
import { resolveVersion } from '../mongodb/catalog.ts';
import { seriesOf } from '../mongodb/series.ts';
import { API_VERSION } from '../schema/meta.ts';
import { isMap, type Loose, mapAt, textAt, valueAt, withoutNulls } from '../schema/paths.ts';
import { convertBackup } from './backup.ts';
import { BELAY_FIELDS } from './belayFields.ts';
import {
  Conversion,
  type ConversionResult,
  KEPT_FIELDS_ANNOTATION,
  keptAnnotation,
  keptFields,
  ORIGIN_ANNOTATION,
  type Target,
  unsupported,
  withoutUndefined,
} from './conversion.ts';
import { applyFieldTable } from './fieldEffects.ts';
import { checkKubernetesFields } from './kubernetesRules.ts';
import { operatorMongodbSpec, operatorUserSpec, USER_EXTENSIONS } from './mongodbComSchema.ts';
import { convertConfig } from './mongodbConfig.ts';
import { checkOperatorRules, isFcv } from './operatorRules.ts';
import { convertPodSpecs } from './podSpec.ts';
import { idleProtections, mayProtect, runsWithout } from './protections.ts';
import { type Read, readSpec, reportUnknown, type Spec } from './read.ts';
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
export function convertMongodbCom(
  document: Loose,
  stored?: unknown,
  target: Target = 'hosts',
  lacksCertificates = false,
): ConversionResult {
  const kind = textAt(document, 'kind') ?? '';
  const conversion = new Conversion(target, lacksCertificates);
  if (kind === 'MongoDB' && textAt(document, 'spec', 'topology') === 'MultiCluster')
    return unsupported('spec.topology', 'MultiCluster is not supported; declare one MongoDB per cluster');
  if (kind === 'MongoDB')
    return convert(document, operatorMongodbSpec, conversion, stored, (spec) =>
      convertMongodb(textAt(document, 'metadata', 'name') ?? '', spec, conversion, stored),
    );
  if (kind === 'MongoDBUser')
    return convert(document, operatorUserSpec, conversion, stored, (spec) => convertUser(spec, conversion));
  const message = Object.hasOwn(UNSUPPORTED_KINDS, kind) ? UNSUPPORTED_KINDS[kind] : undefined;
  return unsupported(
    'kind',
    message ?? `is not a known kind in ${MONGODB_COM}; accepted: MongoDB, MongoDBUser`,
  );
}

function convert<Schema extends z.ZodObject>(
  document: Loose,
  schema: Schema,
  conversion: Conversion,
  stored: unknown,
  convertSpec: (spec: Read<z.output<Schema>>) => void,
): ConversionResult {
  const clean = withoutNulls(document) as Loose;
  const { spec, problems: malformed } = readSpec(schema, clean['spec'] ?? {});
  convertSpec(spec);
  // The rules see a malformed value as absent.
  const isNew = ({ path }: Problem): boolean =>
    !malformed.some((other) => other.path === path || other.path.startsWith(`${path}[`));
  const misplaced = Object.keys(clean)
    .filter((key) => !TOP_LEVEL_FIELDS.includes(key))
    .map((path) => ({ path, message: 'unknown field, has no effect; if it belongs in spec, indent it' }));
  const keptBefore = keptFields(mapAt(stored, 'metadata', 'annotations'));
  const kept = keptAnnotation(conversion.kept, stored);
  return {
    problems: [...malformed, ...conversion.problems.filter(isNew)],
    warnings: [...conversion.warnings, ...misplaced],
    report: conversion.report,
    unprotected: [
      ...idleProtections(conversion.report, conversion.kept).filter((each) => !runsWithout(keptBefore, each)),
      // An object does not record these.
      ...misplaced.filter(({ path }) => stored === undefined && mayProtect(path)),
    ],
    origin: (path) => conversion.origin(path),
    document: {
      apiVersion: API_VERSION,
      kind: clean['kind'],
      metadata: convertMetadata(clean['metadata'], kept),
      spec: conversion.spec,
    },
  };
}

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

function convertMongodb(name: string, given: Spec, conversion: Conversion, stored: unknown): void {
  const { target } = conversion;
  checkOperatorRules(given, conversion);
  const spec = applyFieldTable(given, conversion);
  if ('arbiters' in spec && spec.arbiters !== 0) conversion.problem('arbiters', NO_ARBITERS);
  conversion.set('type', spec.type);
  convertVersion(spec, conversion);
  conversion.set('persistent', spec.persistent);
  convertMembers(spec, conversion);
  convertHorizons(spec, conversion);
  // In pods, the operator resolves a source that names a storage.
  const resolved = target !== 'hosts' && hasStorageSource(spec);
  for (const key of fieldNames(BELAY_FIELDS))
    if (key !== 'dataSource' || !resolved) conversion.set(key, spec[key]);
  const tls = convertConfig(spec.additionalMongodConfig, 'additionalMongodConfig', conversion);
  const componentTls = convertSharded(name, spec, conversion);
  if (target === 'hosts') convertPodSpecs(name, spec, conversion);
  else checkKubernetesFields(spec, conversion);
  if (conversion.target === 'kubernetes' && isBackupsOnlySpec(spec))
    conversion.problem('adoption.backupsOnly', NOT_ON_KUBERNETES);
  convertSecurity(spec, componentTls ?? [tls], conversion, stored);
  convertBackup(spec, conversion, stored);
  allowInterruption(spec, conversion);
  reportUnknown(spec, operatorMongodbSpec, conversion);
}

function convertHorizons({ connectivity }: Spec, conversion: Conversion): void {
  const path = 'connectivity.replicaSetHorizons';
  // Horizons that checkOperatorRules has refused are not reported twice.
  if (!conversion.problems.some((problem) => problem.path.startsWith(`spec.${path}`)))
    conversion.set(path, connectivity?.replicaSetHorizons);
}

function convertVersion({ version, featureCompatibilityVersion: fcv }: Spec, conversion: Conversion): void {
  // In pods the field can also raise the value of a running database, which belay.dev/v1 leaves to an Operation.
  if (conversion.target === 'hosts' && fcv !== undefined && isFcv(fcv))
    conversion.set('featureCompatibilityVersion', fcv);
  if (version === undefined) return;
  const series = seriesOf(version) ?? '';
  const isOtherEdition = /^\d+\.\d+\.\d+-./.test(version) && resolveVersion(version).kind === 'refused';
  if (!isOtherEdition || resolveVersion(series).kind === 'refused') {
    conversion.set('version', version);
    return;
  }
  const [release] = version.split('-');
  const message = `${version} runs as MongoDB Community ${release}`;
  // For pods, the operator sends the version as it is written.
  conversion.set('version', conversion.target === 'hosts' ? release : series, 'version');
  if (conversion.target !== 'opsManager') conversion.warn('version', message);
}

// The operator restarts single-member replica sets without asking; Belay needs permission for that downtime.
function allowInterruption(spec: Spec, conversion: Conversion): void {
  const { type } = spec;
  if (type === 'Standalone') conversion.mapped('type', 'runs as a replica set of one member');
  if (valueAt(spec.maintenance, ['interruption']) !== undefined) return;
  if (type === 'Standalone' || (type === 'ReplicaSet' && spec.members === 1)) {
    conversion.set('maintenance.interruption', 'Allowed', 'type');
    conversion.mapped('type', 'spec.maintenance.interruption is Allowed: a single member may be restarted');
    return;
  }
  // In pods, the control plane permits the interruption for any component that has one process.
  const sizes: readonly (readonly [path: string, size: number | undefined, unit: string])[] = [
    ['configServerCount', spec.configServerCount, '3 config servers'],
    ...(conversion.target === 'hosts'
      ? []
      : [
          ['mongodsPerShardCount', spec.mongodsPerShardCount, '3 members'] as const,
          ['mongosCount', spec.mongosCount, '2 routers'] as const,
          ...(spec.shardOverrides ?? []).map(
            ({ members }, i) => [`shardOverrides[${i}].members`, members, '3 members'] as const,
          ),
        ]),
  ];
  for (const [path, size, advised] of type === 'ShardedCluster' ? sizes : []) {
    if (size !== 1) continue;
    conversion.set('maintenance.interruption', 'Allowed', path);
    if (conversion.target !== 'opsManager')
      conversion.warn(
        path,
        `implies spec.maintenance.interruption: Allowed, so restarts cause downtime; use ${advised} in production`,
      );
  }
}

function convertUser(spec: Read<z.output<typeof operatorUserSpec>>, conversion: Conversion): void {
  const { mongodbResourceRef: ref, passwordSecretKeyRef: secret, roles = [] } = spec;
  conversion.set('username', spec.username);
  conversion.set('db', spec.db || undefined);
  for (const key of USER_EXTENSIONS) conversion.set(key, spec[key]);
  conversion.set('mongodbResourceRef', ref && withoutUndefined({ name: ref.name, namespace: ref.namespace }));
  if (spec.db === '$external')
    conversion.ignored('passwordSecretKeyRef', secret, 'users of $external have no password');
  else if (secret?.name !== undefined)
    conversion.set(
      'passwordSecretKeyRef',
      withoutUndefined({ name: secret.name, key: secret.key || undefined }),
    );
  if (roles.length > 0)
    conversion.set(
      'roles',
      roles.map(({ name, db }) => withoutUndefined({ name, db })),
    );
  conversion.set('connectionStringSecretName', spec.connectionStringSecretName);
  reportUnknown(spec, operatorUserSpec, conversion);
}
