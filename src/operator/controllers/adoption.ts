/** Runs discovery before the pods of an adoption are created, and gives the replica set back before they are deleted. */
import { withLevel } from '../../base/findings.ts';
import { kubectlCreate } from '../../model/remedies/kubectl.ts';
import { hasStatus, messageOf } from '../http.ts';
import type { Project } from '../opsmanager/project.ts';
import { compared, type Finding, isUnfinished, reportSchema, stageOf } from '../plan/adoption.ts';
import { hostnamesOf, otherDeployment } from '../plan/automationConfig.ts';
import type { Certificates } from '../plan/certificates.ts';
import type { Database } from '../plan/database.ts';
import { merge } from '../plan/merge.ts';
import { idOf, ownedBy } from '../plan/objects.ts';
import type { AutomationConfig } from '../plan/shapes.ts';
import { failed, Halt, pending } from '../plan/status.ts';
import { reconnect } from './connect.ts';
import { copyDiagnosis } from './diagnosis.ts';
import type { Scope } from './scope.ts';

/** Halts until the adoption may start. Returns the key of the replica set for as long as the control plane needs it. */
export async function prepareAdoption(
  scope: Scope,
  project: Project,
  database: Database,
  config: AutomationConfig,
  certificates: Certificates | undefined,
): Promise<string | undefined> {
  const { model } = database;
  if (model.type !== 'ReplicaSet' || model.adoption === undefined) return undefined;
  // A Running database is polled rarely, so the progress of its Operations starts a reconcile.
  scope.related('Operation', idOf(scope.resource));
  const ref = model.adoption.keyFileSecretRef;
  const stage = (await project.goal()).belay?.adoption?.stage;
  if (stage === 'Finished') return undefined;
  const isPublished = hostnamesOf(config).length > 0;
  if (stage === 'Aborted' && !isPublished)
    throw new Halt(pending('Terminating', 'Waiting for the members of the aborted adoption to be deleted'));
  if (stage !== undefined || isPublished) {
    // The Secret may belong to the old installation, and be deleted with it.
    const current = ref && (await scope.data('Secret', scope.namespace, ref.name))?.[ref.key];
    return ref && (current || config.belay?.keyFile);
  }
  const keyfile = ref && (await scope.value('Secret', scope.namespace, ref.name, ref.key));
  await refuseTakenNames(scope, database);
  const { name } = database;
  const { document, findings } = reportSchema.parse(
    await project.belay('POST belay/discoveries', {
      body: {
        name,
        connectionString: `mongodb://${model.adoption.seeds.join(',')}/`,
        keyfile,
        caPem: certificates?.ca,
        certificatePem: certificates?.byGroup[name],
        clientPem: certificates?.clusterByGroup?.[name] ?? certificates?.byGroup[name],
      },
    }),
  );
  const adoption = compared(scope.resource, model, document?.spec ?? {}, findings);
  await scope.saveStatus({ adoption });
  const blockers = withLevel(adoption.findings, 'blocker');
  if (blockers.length > 0) throw new Halt(failed('CannotAdopt', blockers.map(findingText).join('. ')));
  if (model.paused)
    throw new Halt(
      pending(
        'AdoptionPaused',
        'No blockers, and the replica set is unchanged. Review status.adoption.findings, then remove spec.paused',
      ),
    );
  return keyfile;
}

const findingText = ({ code, message, fix }: Finding): string => `${code}: ${message}; ${fix}`;

/** The old members often have the name that a user would choose for the resource. */
async function refuseTakenNames(scope: Scope, { resource, groups }: Database): Promise<void> {
  try {
    for (const { name, service } of groups) {
      await scope.checkOwnership(ownedBy(resource, 'StatefulSet', name));
      await scope.checkOwnership(ownedBy(resource, 'Service', service));
    }
  } catch (error) {
    if (!(error instanceof Halt) || error.outcome.reason !== 'NameConflict') throw error;
    const fix = 'give this MongoDB another name; the replica set keeps its own through spec.replicaSetName';
    throw new Halt(failed('NameConflict', `${error.message}; ${fix}`));
  }
}

/**
 * Aborts the unfinished adoption of a deleted MongoDB, and halts until it has ended: the pods may have the only votes.
 * It never gives up on an unreachable control plane. Returns whether the adoption was aborted.
 */
export async function giveBack(scope: Scope): Promise<boolean> {
  const recorded = stageOf(scope.resource);
  if (recorded !== undefined && !isUnfinished(recorded)) return recorded === 'Aborted';
  if (recorded === undefined && scope.resource.spec?.['adoption'] == null) return false;
  return abort(scope).catch((error) => {
    if (hasStatus(error, 409, 412) || (error instanceof Halt && /Abort/.test(error.outcome.reason)))
      throw error;
    const risk =
      'Removing the finalizer belay.dev/cleanup stops the pods, and the replica set if they have its votes';
    throw new Halt(
      pending('Retrying', `The deletion must abort the adoption first: ${messageOf(error)}. ${risk}`),
    );
  });
}

async function abort(scope: Scope): Promise<boolean> {
  const { resource, namespace } = scope;
  const { name, uid } = resource.metadata;
  const project = await reconnect(scope, resource);
  const stored = await project.read();
  if (stored.config.belay?.spec?.adoption == null) return false;
  if (otherDeployment(stored.config, resource) !== undefined) return false;
  const goal = await project.goal();
  const stage = goal.belay?.adoption?.stage ?? stageOf(resource);
  copyDiagnosis(scope, goal);
  // Saved, because the control plane forgets the stage with the database.
  await scope.saveStatus({ adoption: scope.status['adoption'] });
  if (!isUnfinished(stage)) return stage === 'Aborted';

  const writer = scope.asLeader(project);
  if (stored.config.belay?.spec?.paused)
    await writer.publish(merge(stored.config, { belay: { spec: { paused: null } } }), stored);
  const params = { name: `abort-${uid}` };
  const { status } = await writer
    .belay('PUT belay/operations/{name}', { params, body: { spec: { type: 'AbortAdoption' } } })
    .catch((error) => {
      if (!hasStatus(error, 400)) throw error;
      const finish = kubectlCreate(namespace, name, 'Operation', { type: 'FinishAdoption' });
      const keep = `To keep the data in this MongoDB's volumes instead, finish the adoption, after which the pods stop: ${finish}`;
      throw new Halt(failed('CannotAbort', `The deletion waits: ${error.message}. ${keep}`));
    });
  // The next reconcile tries again.
  if (['Failed', 'Cancelled', 'Superseded'].includes(status?.state ?? ''))
    await writer.belay('DELETE belay/operations/{name}', { params });
  const detail = goal.belay?.message ?? stage;
  const outcome = goal.belay?.blocked ? failed : pending;
  throw new Halt(outcome('AbortingAdoption', `The deletion waits for the abort of the adoption: ${detail}`));
}
