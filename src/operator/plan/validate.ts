/** Validation for the webhook and the reconcilers: the rules of src/model, and those of references in Kubernetes. */
import type { Problem } from '../../base/error.ts';
import type { Target } from '../../model/convert/conversion.ts';
import { type BelayObject, validate } from '../../model/index.ts';
import { type Loose, textAt, withoutNulls } from '../../model/schema/paths.ts';
import type { Manifest } from './objects.ts';
import { recoveryProblems, withoutStorageProject } from './recoveryResources.ts';
import type { ResourceStatus } from './shapes.ts';

/** The server of a project: Belay's control plane (`kubernetes`), or Ops Manager. */
export type Server = Exclude<Target, 'hosts'>;

/** Known once a MongoDB has been deployed: only in Ops Manager does its link lead to the project. */
export function serverOf({ status }: Manifest & { readonly status?: ResourceStatus }): Server | undefined {
  const { link, projectId: id } = status ?? {};
  if (link === undefined) return undefined;
  return link.endsWith(`/v2/${id}`) ? 'opsManager' : 'kubernetes';
}

export interface Checked {
  /** The belay.dev/v1 form, with defaults. */
  readonly object?: BelayObject | undefined;
  readonly problems: readonly Problem[];
  readonly warnings: readonly Problem[];
  /** The warnings about protections that do not take effect. */
  readonly unprotected?: readonly Problem[];
}

export const describeProblem = ({ path, message }: Problem): string =>
  path === '' ? message : `${path}: ${message}`;

/** `previous` is the version that an update replaces. Changes of a MongoDB are checked by `changeProblems`. */
export function check(
  resource: Manifest,
  previous?: Manifest,
  server: Server = serverOf(resource) ?? 'kubernetes',
): Checked {
  const spec = withoutNulls(resource.spec ?? {}) as Loose;
  const problems = recoveryProblems(resource.kind, spec);
  if (resource.kind === 'Operation' || resource.kind === 'RestoreDrill')
    return { problems: [...problems, ...referenceProblems(resource, spec)], warnings: [] };
  const checked = checkKind(
    resource,
    resource.kind === 'BackupStorage' ? withoutStorageProject(spec) : spec,
    previous,
    server,
  );
  return { ...checked, problems: [...checked.problems, ...problems] };
}

function checkKind(resource: Manifest, spec: Loose, previous: Manifest | undefined, server: Server): Checked {
  if (resource.kind === 'MongoDB') return checkDatabase(resource, spec, server);
  if (resource.kind === 'ClusterMongoDBRole') return checkRole(spec);
  const current = previous && check(previous).object;
  const result = validate(documentOf(resource, spec), current === undefined ? {} : { current });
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
  if (kind === 'Restore' && spec['from'] !== undefined)
    return [
      {
        path: 'spec.from',
        message:
          'is not supported on Kubernetes; set spec.backup to a name in status.contents of the BackupStorage',
      },
    ];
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

function checkDatabase(resource: Manifest, spec: Loose, server: Server): Checked {
  const {
    object,
    problems,
    warnings,
    unprotected = [],
  } = validate(documentOf(resource, spec), { target: server });
  // Which versions Belay has been tested with says nothing about Ops Manager.
  const relevant = warnings.filter(({ path }) => server === 'kubernetes' || path !== 'spec.version');
  return { object, problems, warnings: relevant, unprotected };
}
