/** One change for every field of the MongoDB CRD, generated from its schema, and for the common pod template fields. */
import fs from 'node:fs';
import path from 'node:path';
import { parse } from 'yaml';
import { formatPath, type Loose, mapAt, valueAt } from '../../../src/model/schema/paths.ts';
import { merge } from '../../../src/operator/plan/merge.ts';
import { MONGODB_7 } from '../mongodb.ts';

interface Schema {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly additionalProperties?: Schema;
}

export interface FieldCase {
  readonly name: string;
  /** A merge patch of the spec. `NAME` stands for the name of the resource. */
  readonly change: Loose;
}

type Path = readonly (string | number)[];

const CONTAINER = 'mongodb-enterprise-database';
const template = { metadata: { labels: { team: 'a' } }, spec: { nodeSelector: { disk: 'ssd' } } };

/** Values by the end of a field's path. The first match wins. Other fields get a value of their type. */
const SAMPLES: readonly (readonly [RegExp, unknown])[] = [
  [/^version$/, MONGODB_7],
  [/featureCompatibilityVersion$/, '8.0'],
  [/(members|mongodsPerShardCount|configServerCount)$/, 5],
  [/(shardCount|mongosCount)$/, 2],
  [/\.votes$/, 1],
  [/\.priority$/, '2'],
  [/\.(hidden|arbiterOnly)$|^(paused|suspend|deletionProtection)$/, true],
  [/^acceptLoss$/, ['protection']],
  [/secondaryDelaySecs$/, 60],
  [/shardNames$/, ['NAME-0']],
  [/(cluster|external)Domain$/, 'example.com'],
  [/^backup\.storage$/, 's3'],
  [/^storage$/, { size: '16000M' }],
  [/\.storage$/, '1G'],
  [/labelSelector$/, { matchLabels: { disk: 'ssd' } }],
  [/\.cpu$/, '1500m'],
  [/\.memory$/, '1Gi'],
  [/podTemplate$/, template],
  [/statefulSet\.spec$/, { minReadySeconds: 5, template }],
  [/statefulSet\.metadata$/, { labels: { team: 'a' }, annotations: { note: 'a' } }],
  [/externalService\.spec$/, { type: 'NodePort' }],
  [/additionalMongodConfig$/, { net: { maxIncomingConnections: 500 } }],
  [/clusterSpecList$/, [{ clusterName: 'a', members: 1 }]],
  [/replicaSetHorizons$/, [0, 1, 2].map((index) => ({ external: `db${index}.example.com:27017` }))],
  [/metricsPath$/, '/metrics'],
  [/port$/, 27_018],
  [/^backup\.enabled$/, false],
  [/^backup\.schedules$/, [{ name: 'daily', cron: '0 2 * * *' }]],
  [/^backup\.compression$/, 'zstd'],
  [/^backup\.maxWriteStall$/, '5s'],
  [/^backup\.maxRestoreTime$/, '1h'],
  [/^backup\.maxUploadRate$/, '50Mi'],
  [/^backup\.(recoveryWindow|confirmRetention)$/, '14d'],
  [/^backup\.archiveInterval$/, '30s'],
  [/^backup\.copies$/, [{ storage: 'offsite' }]],
  [/^backup\.proof$/, { enabled: false }],
  [/^backup\.pitr$/, { enabled: true }],
  [/^backup\.drill$/, { cron: '0 4 * * 0' }],
  [/^backup\.snapshotMethod$/, 'Online'],
  [/^backup\.snapshotMemberTags$/, { use: 'backup' }],
  [/^backup\.replacePbmConfig$/, true],
  [/tls\.mode$/, 'preferTLS'],
  [/certsSecretPrefix$/, 'prod'],
  [/tls\.ca$/, 'issuer'],
  [/additionalCertificateDomains$/, ['example.com']],
  [/authentication\.enabled$/, true],
  [/authentication\.modes$/, ['SCRAM-SHA-1']],
  [/agents\.mode$/, 'SCRAM'],
  [/internalCluster$/, 'X509'],
  [/\.ldap$/, { servers: ['ldap.example.com'] }],
  [/oidcProviderConfigs$/, [{ configurationName: 'sso' }]],
  [/\.actions$/, ['find']],
  [/\.resource$/, { db: 'shop', collection: '' }],
  [/roles\[0\]\.roles\[0\]\.role$/, 'read'],
  [/roles\[0\]\.db$/, 'admin'],
  [/(clientSource|serverAddress)$/, ['10.0.0.0/8']],
  [/^maintenance$/, { interruption: 'Allowed' }],
  [/^timing$/, { patchDelay: '1d' }],
  [/^placement$/, { hostSelector: { disk: 'ssd' } }],
  [/^exposure$/, {}],
  [/^listenOn$/, 'AllAddresses'],
  [/^resources$/, { cpu: '1', memory: '2Gi' }],
  [/^dataSource$/, { backup: 'nightly' }],
  [/^adoption$/, { seeds: ['old-0.old:27017'], keyFileSecretRef: { name: 'old-key' } }],
  [/^migration$/, { secretRef: { name: 'source' } }],
  [/^replicaSetName$/, 'rs0'],
  [/^initialSync$/, 'Snapshot'],
  [/^sites$/, [{ name: 'a' }]],
  [/^replicaSetSettings$/, { electionTimeoutMillis: 5000 }],
  [/^dataAccess$/, { enabled: true }],
];

/** Other fields without which a change would be refused or never published. */
const COMPANIONS: readonly (readonly [RegExp, Loose])[] = [
  [/Horizons$|\.tls\.|ClientTLS/, { security: { certsSecretPrefix: 'prod', tls: { enabled: true } } }],
  [
    /^backup\.(recoveryWindow|archiveInterval|copies|proof|maxRestoreTime)$/,
    { backup: { storage: 's3', recoveryWindow: '7d' } },
  ],
  [/^backup\.(?!mode=(disabled|terminated)|enabled)/, { backup: { storage: 's3' } }],
];

const sampleAt = (at: Path): unknown =>
  at.length === 0
    ? undefined
    : (SAMPLES.find(([pattern]) => pattern.test(formatPath(at)))?.[1] ??
      valueAt(sampleAt(at.slice(0, -1)), at.slice(-1)));

function valuesOf(schema: Schema, at: Path): readonly unknown[] {
  const sample = sampleAt(at);
  if (sample !== undefined) return [sample];
  if (schema.enum !== undefined) return schema.enum;
  if (schema.properties !== undefined) return [requiredFields(schema, at)];
  if (schema.items !== undefined) return valuesOf(schema.items, [...at, 0]).map((item) => [item]);
  if (schema.additionalProperties?.type === 'string') return [{ team: 'a' }];
  const values = { boolean: [true, false], integer: [3], string: ['other'] }[schema.type ?? ''];
  if (values === undefined) throw new Error(`add a value for spec.${formatPath(at)} to SAMPLES`);
  return values;
}

const requiredFields = ({ required = [], properties = {} }: Schema, at: Path): Loose =>
  Object.fromEntries(required.map((key) => [key, valuesOf(properties[key] ?? {}, [...at, key])[0]]));

/** Each value sets one field below `at`, and the fields that are required on the way to it. */
function variants(schema: Schema, at: Path): readonly { readonly name: string; readonly value: unknown }[] {
  if (schema.items?.properties !== undefined)
    return variants(schema.items, [...at, 0]).map(({ name, value }) => ({ name, value: [value] }));
  if (schema.properties === undefined)
    return valuesOf(schema, at).map((value, _, all) => ({
      name: formatPath(at) + (all.length > 1 ? `=${value}` : ''),
      value,
    }));
  const required = at.length === 0 ? {} : mapAt(valuesOf(schema, at)[0]);
  return Object.entries(schema.properties).flatMap(([key, field]) =>
    variants(field, [...at, key]).map(({ name, value }) => ({ name, value: { ...required, [key]: value } })),
  );
}

export function crdCases(): readonly FieldCase[] {
  const file = path.resolve(import.meta.dirname, '../../../packaging/helm/belay/crds/mongodb.yaml');
  const crd = parse(fs.readFileSync(file, 'utf8'), { maxAliasCount: -1 });
  return variants(crd.spec.versions[0].schema.openAPIV3Schema.properties.spec, []).map(({ name, value }) => ({
    name,
    change: merge(COMPANIONS.find(([pattern]) => pattern.test(name))?.[1] ?? {}, value),
  }));
}

const selector = { matchLabels: { app: 'web' } };
const POD_FIELDS: Loose = {
  serviceAccountName: 'other',
  serviceAccount: 'other',
  automountServiceAccountToken: true,
  enableServiceLinks: true,
  nodeSelector: { disk: 'ssd' },
  nodeName: 'other',
  tolerations: [{ key: 'dedicated', operator: 'Exists' }],
  affinity: {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'zone', labelSelector: selector }],
    },
  },
  topologySpreadConstraints: [
    { maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'DoNotSchedule', labelSelector: selector },
  ],
  priorityClassName: 'high',
  runtimeClassName: 'other',
  schedulerName: 'other',
  terminationGracePeriodSeconds: 30,
  securityContext: {
    runAsUser: 3000,
    fsGroup: 3000,
    sysctls: [{ name: 'net.ipv4.tcp_keepalive_time', value: '120' }],
  },
  imagePullSecrets: [{ name: 'other' }],
  hostAliases: [{ ip: '192.0.2.1', hostnames: ['other'] }],
  hostNetwork: true,
  shareProcessNamespace: true,
  dnsPolicy: 'Default',
  dnsConfig: { options: [{ name: 'ndots', value: '2' }] },
  readinessGates: [{ conditionType: 'example.com/ready' }],
  resources: { limits: { memory: '2Gi' } },
  volumes: [
    { name: 'tmp', configMap: { name: 'other' } },
    { name: 'agent-api-key', emptyDir: {} },
    { name: 'extra', secret: { secretName: 'other' } },
  ],
  initContainers: [{ name: 'prepare', image: 'other' }],
  containers: [{ name: 'sidecar', image: 'other', ports: [{ containerPort: 9216 }] }],
};

const CONTAINER_FIELDS: Loose = {
  image: 'other:latest',
  imagePullPolicy: 'Never',
  command: ['other'],
  args: ['other'],
  workingDir: '/tmp',
  env: [
    { name: 'POD_NAME', value: 'other' },
    { name: 'BASE_URL', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } },
    { name: 'EXTRA', value: '1' },
  ],
  envFrom: [{ secretRef: { name: 'other' } }],
  ports: [{ containerPort: 27_017, hostPort: 27_017 }, { containerPort: 9216 }],
  resources: {
    requests: { cpu: 0.5, memory: '0.5Gi' },
    limits: { memory: '1Gi', 'ephemeral-storage': '1Gi' },
  },
  volumeMounts: [{ name: 'tmp', mountPath: '/scratch', subPath: 'scratch' }],
  securityContext: { readOnlyRootFilesystem: false, capabilities: { add: ['SYS_NICE'] } },
  lifecycle: { preStop: { httpGet: { port: 5000 } } },
  readinessProbe: { tcpSocket: { port: 27_017 }, failureThreshold: 9 },
  livenessProbe: { exec: { command: ['true'] } },
  startupProbe: { httpGet: { port: 5000 } },
  terminationMessagePolicy: 'FallbackToLogsOnError',
};

const STATEFULSET_FIELDS: Loose = {
  minReadySeconds: 5,
  revisionHistoryLimit: 3,
  persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' },
};

const each = (prefix: string, fields: Loose, wrap: (field: Loose) => Loose): readonly FieldCase[] =>
  Object.entries(fields).map(([key, value]) => ({
    name: `${prefix}.${key}`,
    change: wrap({ [key]: value }),
  }));

export const TEMPLATE_CASES: readonly FieldCase[] = [
  ...each('pod', { labels: { team: 'a', app: 'other' }, annotations: { note: 'a' } }, (metadata) => ({
    podSpec: { podTemplate: { metadata } },
  })),
  ...each('pod', POD_FIELDS, (spec) => ({ podSpec: { podTemplate: { spec } } })),
  ...each('container', CONTAINER_FIELDS, (fields) => ({
    podSpec: { podTemplate: { spec: { containers: [{ name: CONTAINER, ...fields }] } } },
  })),
  ...each('statefulSet', STATEFULSET_FIELDS, (spec) => ({ statefulSet: { spec } })),
];

const SERVICE_SPECS: Loose = {
  type: { type: 'ClusterIP' },
  nodePort: { type: 'NodePort' },
  externalTrafficPolicy: { externalTrafficPolicy: 'Local' },
  sessionAffinity: { sessionAffinity: 'ClientIP' },
  loadBalancerSourceRanges: { loadBalancerSourceRanges: ['10.0.0.0/8'] },
  ports: { ports: [{ name: 'mongodb', port: 443, targetPort: 27_017 }] },
};

/** Changes of external Services that exist before and after. */
export const SERVICE_CASES: readonly FieldCase[] = each('service', SERVICE_SPECS, (field) => ({
  externalAccess: { externalService: { spec: Object.values(field)[0] } },
}));
