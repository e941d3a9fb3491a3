/** `belay suspend` stops the database of a project until `belay resume` or the next change of its automation config. */
import { refused } from '../../../base/error.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import { booleanAt, listAt } from '../../../model/schema/paths.ts';
import { KEPT_ANNOTATION } from '../../../mongodb/effects/core/names.ts';
import { scopeOf } from '../../../mongodb/plan/core/remedyScope.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../../deps.ts';
import type { AdmittedOperation } from '../../objects/operationDocuments.ts';
import { type Project, readProject } from './projects.ts';
import { readLatest } from './published.ts';

/** The database is suspended although its applied config does not ask for it. Read the database after the project. */
export async function isSuspendedOutsideConfig(
  deps: Pick<ApiDeps, 'store' | 'secrets'>,
  project: Project,
  database: StoredObject<'MongoDB'> | null,
): Promise<boolean> {
  const { goal, status } = project;
  if (database === null || !database.spec.suspend) return false;
  if (goal.processes.length === 0 || status.appliedVersion !== goal.version) return false;
  const { config, version } = await readLatest(deps, project);
  return (
    version === goal.version &&
    booleanAt(config, 'belay', 'spec', 'suspend') !== true &&
    !listAt(config, 'processes').some((process) => booleanAt(process, 'disabled') === true)
  );
}

/** Refuses to resume a database that its automation config suspends. */
export async function refuseResumeAgainstConfig(
  deps: ApiDeps,
  { operation, cluster }: AdmittedOperation,
): Promise<void> {
  const { type } = operation.spec;
  const { metadata } = cluster;
  const { spec } = cluster;
  if (type !== 'Resume' || spec.kubernetes === undefined) return;
  const project = await readProject(deps.store, spec.kubernetes.project);
  if (project !== null && (await isSuspendedOutsideConfig(deps, project, cluster))) return;
  const { namespace, name, kubernetesNamespace = namespace } = scopeOf(desiredFrom({ metadata, spec }));
  const patch = JSON.stringify({ spec: { suspend: false } });
  throw refused(
    `MongoDB ${namespace}/${name} is managed through Kubernetes`,
    metadata.annotations[KEPT_ANNOTATION] === undefined
      ? `set spec.suspend of its resource: ${kubectl(kubernetesNamespace, 'patch', 'mongodb', name, '--type=merge', '-p', patch)}`
      : 'its resource was deleted; apply it again with kubectl',
  );
}
