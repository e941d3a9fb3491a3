/** Validation for the webhook and the reconcilers: the rules of src/model, and those of the Kubernetes-only fields. */
import type { Problem } from '../../base/error.ts';
import { type BelayObject, problemsFromIssues, validate } from '../../model/index.ts';
import { formatPath, type Loose, listAt, mapAt, textAt, valueAt, withoutNulls } from '../../model/paths.ts';
import { ABSENT_CONTAINERS, kubernetesFields, RESERVED_STATEFULSET_FIELDS } from './fields.ts';
import { merge } from './merge.ts';
import type { Manifest } from './objects.ts';
import { quantityProblems } from './quantities.ts';
import { hasStorageSource, recoveryProblems, withoutStorageProject } from './recoveryResources.ts';

export interface Checked {
  /** The belay.dev/v1 form, with defaults. */
  readonly object?: BelayObject | undefined;
  readonly problems: readonly Problem[];
  readonly warnings: readonly Problem[];
}

export const describeProblem = ({ path, message }: Problem): string =>
  path === '' ? message : `${path}: ${message}`;

/** `previous` is the version that an update replaces. Changes of a MongoDB are checked by `changeProblems`. */
export function check(resource: Manifest, previous?: Manifest): Checked {
  const spec = withoutNulls(resource.spec ?? {}) as Loose;
  const problems = recoveryProblems(resource.kind, spec);
  if (resource.kind === 'Operation' || resource.kind === 'RestoreDrill')
    return { problems: [...problems, ...referenceProblems(resource, spec)], warnings: [] };
  const checked = checkKind(
    resource,
    resource.kind === 'BackupStorage' ? withoutStorageProject(spec) : spec,
    previous,
  );
  return { ...checked, problems: [...checked.problems, ...problems] };
}

function checkKind(resource: Manifest, spec: Loose, previous: Manifest | undefined): Checked {
  if (resource.kind === 'MongoDB') return checkDatabase(resource, spec);
  if (resource.kind === 'ClusterMongoDBRole') return checkRole(spec);
  const current = previous && check(previous).object;
  // The control plane chooses the backup for a point in time.
  const implied = resource.kind === 'Restore' &&
    'pointInTime' in spec &&
    !('undo' in spec) && { backup: 'automatic' };
  const result = validate(
    documentOf(resource, { ...implied, ...spec }),
    current === undefined ? {} : { current },
  );
  return {
    ...result,
    problems: [...result.problems, ...referenceProblems(resource, spec)],
    warnings: [...result.warnings, ...storageWarnings(spec)],
  };
}

/** Any other path is read-only in a pod without a mount, and so fails the storage check. */
const storageWarnings = (spec: Loose): readonly Problem[] =>
  spec['type'] === 'Filesystem' && /^\/(tmp|data)(\/|$)/.test(textAt(spec, 'path') ?? '')
    ? [
        {
          path: 'spec.path',
          message:
            'backups in /tmp or /data are lost with the pod or its volume; use S3, or mount a ReadWriteMany claim at another path',
        },
      ]
    : [];

const documentOf = ({ apiVersion, kind, metadata: { name, namespace } }: Manifest, spec: Loose): Loose => ({
  apiVersion,
  kind,
  metadata: { name, namespace },
  spec,
});

function referenceProblems({ kind, metadata }: Manifest, spec: Loose): readonly Problem[] {
  if (kind === 'MongoDBUser')
    return spec['db'] === '$external' || textAt(spec, 'passwordSecretKeyRef', 'name')
      ? []
      : [{ path: 'spec.passwordSecretKeyRef', message: 'is required unless spec.db is $external' }];
  return ['mongodbResourceRef.namespace', 'backupNamespace']
    .filter((path) => (textAt(spec, ...path.split('.')) ?? metadata.namespace) !== metadata.namespace)
    .map((path) => ({
      path: `spec.${path}`,
      message: `must be the namespace of the ${kind}, or be omitted`,
    }));
}

function checkRole(spec: Loose): Checked {
  const { problems } = validate({
    apiVersion: 'belay.dev/v1',
    kind: 'MongoDB',
    metadata: { name: 'role' },
    spec: { type: 'Standalone', security: { roles: [spec] } },
  });
  return {
    problems: problems.map(({ path, message }) => ({
      path: path.replace('.security.roles[0]', ''),
      message,
    })),
    warnings: [],
  };
}

/** The converter reports these as ignored, but the operator implements them. */
const IMPLEMENTED = /^spec\.(opsManager|cloudManager|topology|security\.(certsSecretPrefix|tls\.ca))$/;

/** Fields without effect in Kubernetes, and what to use instead. */
const UNUSED: Readonly<Record<string, string>> = {
  placement: 'set affinity or nodeSelector in the pod template',
  exposure: 'use spec.externalAccess',
  duplicateServiceObjects: 'it applies only to topology MultiCluster',
};

function checkDatabase(resource: Manifest, spec: Loose): Checked {
  const shared = validate(documentOf(resource, databaseFields(spec)));
  const issues = kubernetesFields.safeParse(spec).error?.issues ?? [];
  const malformed = issues.filter(({ code }) => code !== 'unrecognized_keys');
  const problems = problemsFromIssues(malformed, spec, { namesAt: () => [] });
  if ((spec['opsManager'] ?? spec['cloudManager']) === undefined)
    problems.push({
      path: 'opsManager.configMapRef.name',
      message: 'is required: the name of the project ConfigMap',
    });
  problems.push(...quantityProblems(spec));
  const unknown = issues.flatMap((issue) =>
    issue.code === 'unrecognized_keys' ? issue.keys.map((key) => formatPath([...issue.path, key])) : [],
  );
  const warnings = [
    ...unknown.map((path) => ({ path, message: 'unknown or unsupported field, has no effect' })),
    ...unusedFields(spec),
  ];
  const inSpec = ({ path, message }: Problem): Problem => ({ path: `spec.${path}`, message });
  return {
    object: shared.object,
    problems: [
      ...shared.problems,
      ...problems.map(inSpec).filter(({ path }) => !shared.problems.some((p) => p.path === path)),
    ],
    warnings: [...shared.warnings.filter(({ path }) => !IMPLEMENTED.test(path)), ...warnings.map(inSpec)],
  };
}

/** The part of the spec that means the same with and without Kubernetes. */
function databaseFields(spec: Loose): Loose {
  const removed = [...Object.keys(kubernetesFields.shape), ...Object.keys(UNUSED)].filter(
    (key) => !key.endsWith('Manager'),
  );
  if (hasStorageSource(spec)) removed.push('dataSource');
  // Which feature compatibility versions are possible depends on the running database.
  if (/^\d+\.\d+$/.test(textAt(spec, 'featureCompatibilityVersion') ?? ''))
    removed.push('featureCompatibilityVersion');
  const overrides = listAt(spec, 'shardOverrides').map((entry) =>
    merge(mapAt(entry), { podSpec: null, statefulSet: null, agent: null, clusterSpecList: null }),
  );
  const onlyRefs =
    Array.isArray(valueAt(spec, ['security', 'roleRefs'])) && listAt(spec, 'security', 'roles').length === 0;
  return merge(
    spec,
    Object.fromEntries(removed.map((key) => [key, null])),
    spec['type'] === 'ShardedCluster' && { shardOverrides: overrides },
    onlyRefs && { security: { roleRefs: null } },
  );
}

type Path = readonly (string | number)[];

function unusedFields(spec: Loose): readonly Problem[] {
  const warnings: Problem[] = [];
  const has = (...path: Path): boolean => valueAt(spec, path) !== undefined;
  const warn = (path: Path, reason: string): void => {
    if (has(...path)) warnings.push({ path: formatPath(path), message: `has no effect: ${reason}` });
  };
  const items = (...path: Path): readonly Path[] =>
    listAt(valueAt(spec, path)).map((_, index) => [...path, index]);
  const checkTemplate = (...path: Path): void => {
    for (const container of [
      ...items(...path, 'spec', 'containers'),
      ...items(...path, 'spec', 'initContainers'),
    ])
      if (ABSENT_CONTAINERS.includes(textAt(valueAt(spec, container), 'name') ?? ''))
        warn(container, 'the agent runs in the container mongodb-enterprise-database');
  };
  const components = ['shardPodSpec', 'configSrvPodSpec', 'mongosPodSpec'];
  const owners = [[], ...items('shardOverrides')];

  for (const [field, reason] of Object.entries(UNUSED)) warn([field], reason);
  if (spec['type'] !== 'ShardedCluster')
    for (const field of [...components, 'shardSpecificPodSpec', 'shardOverrides'])
      warn([field], 'it applies only to type ShardedCluster');
  else for (const owner of owners) warn([...owner, 'statefulSet', 'spec', 'serviceName'], 'use spec.service');
  for (const path of items('shardSpecificPodSpec').slice(Number(spec['shardCount'])))
    warn(path, 'there is no such shard');
  warn(['mongosPodSpec', 'persistence'], 'mongos has no volume');
  for (const pod of [
    ...owners.map((owner) => [...owner, 'podSpec']),
    ...components.map((field) => [field]),
    ...items('shardSpecificPodSpec'),
  ]) {
    const persistence = [...pod, 'persistence'];
    if (spec['persistent'] === false) warn(persistence, 'spec.persistent is false');
    if (has(...persistence, 'single')) warn([...persistence, 'multiple', 'data'], 'single takes precedence');
    for (const name of ['journal', 'logs'])
      warn([...persistence, 'multiple', name], 'a member has only one volume');
    checkTemplate(...pod, 'podTemplate');
  }
  for (const owner of owners) {
    for (const field of RESERVED_STATEFULSET_FIELDS)
      warn([...owner, 'statefulSet', 'spec', field], 'the operator sets it');
    checkTemplate(...owner, 'statefulSet', 'spec', 'template');
  }
  return warnings;
}
