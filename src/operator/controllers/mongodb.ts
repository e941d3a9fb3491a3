/** Reconciles a MongoDB: gathers the inputs of the planner and carries out its actions. */

import { randomBytes } from 'node:crypto';
import type { MongoDB } from '../../model/index.ts';
import { allowsShardRemoval } from '../../model/kinds/shards.ts';
import { listAt, mapAt } from '../../model/schema/paths.ts';
import { ApiError, hasStatus, messageOf } from '../http.ts';
import type { Project } from '../opsmanager/project.ts';
import { architectureOf, staticProblems } from '../plan/architecture.ts';
import { existingShards, hostnamesOf, otherDeployment, roleId } from '../plan/automationConfig.ts';
import { buildsInUse, runningVersions, substituteRisks, withPublishedVersion } from '../plan/binaries.ts';
import { filesOf } from '../plan/certificates.ts';
import { type Database, describeDatabase } from '../plan/database.ts';
import { defaultsStatus, defaultsWarnings } from '../plan/defaults.ts';
import { healthIn } from '../plan/health.ts';
import { deferredX509Warnings, isX509Deferred } from '../plan/internalCluster.ts';
import { configuredSettings } from '../plan/mergeOpsManager.ts';
import { type Action, holdsRollout, nextConfig, type Observed, planWorkloads } from '../plan/next.ts';
import { controllerOf, idOf, type KubeObject } from '../plan/objects.ts';
import { creationError, missingPods } from '../plan/pods.ts';
import {
  type Grant,
  HANGING_GRACE_SECONDS,
  type Restart,
  rolloutOutcome,
  rolloutRemedies,
} from '../plan/rollout.ts';
import { servicesOf } from '../plan/services.ts';
import type { Pod, Resource } from '../plan/shapes.ts';
import { podZones, sitesOf } from '../plan/sites.ts';
import { pemSecret, statefulSetOf } from '../plan/statefulSet.ts';
import { failed, Halt, type Outcome, pending, unlessEmpty } from '../plan/status.ts';
import { withDeclaredUsers } from '../plan/users.ts';
import { check, type Server, serverOf } from '../plan/validate.ts';
import { changeProblems, changeWarnings } from '../plan/volumes.ts';
import { memoryRefusals } from './admission.ts';
import { prepareAdoption } from './adoption.ts';
import { ensureAgentKey } from './agentKey.ts';
import { connect } from './connect.ts';
import { reportEmptyStart, resolveDataSource } from './dataSource.ts';
import { DELETION_HELD } from './deletion.ts';
import { copyDiagnosis } from './diagnosis.ts';
import { provideScratch } from './drills.ts';
import { readMigrationSource } from './migration.ts';
import { choosePodImage } from './podImage.ts';
import { decodeSecret, type Reader } from './reader.ts';
import { readWithRecord } from './recoveryRecord.ts';
import { readCertificates, readRoles, resolveBackup } from './references.ts';
import { cachedTerminating, currentTerminating } from './risks.ts';
import { refuse, type Scope } from './scope.ts';
import { staticBuild } from './staticImages.ts';

/** Excludes objects that others control, such as those of a deleted MongoDB of the same name. */
export function owned(
  reader: Reader,
  kind: 'StatefulSet' | 'Service',
  database: Resource,
): readonly KubeObject[] {
  return reader
    .related(kind, idOf(database))
    .filter((object) => controllerOf(object)?.uid === database.metadata.uid);
}

export async function reconcileMongoDB(scope: Scope): Promise<Outcome> {
  const { resource, context } = scope;
  if (resource.metadata.deletionTimestamp !== undefined) scope.warnings.push(DELETION_HELD);
  scope.status['defaults'] = defaultsStatus(resource);
  scope.status['internalClusterDeferred'] = isX509Deferred(resource);
  const server = serverOf(resource) ?? (await discoverServer(scope));
  let database = describeDatabase(resource, scope.validated<MongoDB>(server).spec, context.clusterDomain);
  refuse(changeProblems(database, owned(scope, 'StatefulSet', resource)));
  const { project, baseUrl, caConfigMap, verifyCertificate } = await connect(scope, resource);
  const { isBelay } = project;
  if (isBelay) refuse(memoryRefusals(scope, database));
  const architecture = architectureOf(resource, context.pods.architecture, isBelay);
  refuse(staticProblems(resource, architecture.status));
  scope.status['architecture'] = architecture.status;
  scope.warnings.push(
    ...changeWarnings(database, owned(scope, 'StatefulSet', resource)),
    ...defaultsWarnings(resource, isBelay),
    ...deferredX509Warnings(database),
    ...architecture.warnings,
  );
  if (!verifyCertificate)
    scope.warnings.push(
      'sslRequireValidMMSServerCertificates: has no effect on agents; set sslMMSCAConfigMap',
    );

  const stored = await readWithRecord(scope, project);
  const other = otherDeployment(stored.config, resource);
  if (other !== undefined)
    return failed(
      'ProjectInUse',
      `Cannot have more than 1 MongoDB Cluster per project: project ${project.name} contains ${other}; change or remove projectName in the project ConfigMap. If that MongoDB was deleted while the project was unreachable, apply and delete it again`,
    );
  if (isBelay && allowsShardRemoval(database.model)) {
    const shards = existingShards(database.name, stored.config, await project.goal());
    database = describeDatabase(resource, database.model, context.clusterDomain, shards);
    refuse(changeProblems(database, owned(scope, 'StatefulSet', resource)));
  }
  const certificates = await readCertificates(scope, database);
  const keyFile = await prepareAdoption(scope, project, database, stored.config, certificates);
  const migrationSource = await readMigrationSource(scope, database, stored.config);
  const roles = readRoles(scope, database);
  const backup = await resolveBackup(scope, project, database, stored.config);
  const sourced = await resolveDataSource(scope, project, database, stored.config, backup);
  await provideScratch(scope, project, resource);
  const generated = {
    password: randomBytes(48).toString('base64'),
    key: randomBytes(384).toString('base64'),
  };

  await scope.setFinalizer(true);
  await ensureAgentKey(scope, project);
  // Earlier certificates stay mounted until every process has switched.
  for (const group of certificates === undefined ? [] : database.groups) {
    const mounted = decodeSecret(await scope.content('Secret', `${scope.namespace}/${pemSecret(group)}`));
    await scope.writeSecret(pemSecret(group), { ...mounted, ...filesOf(certificates, group) });
  }
  // Recorded first, so that a setting is still removed later if the operator stops right after publishing.
  if (!isBelay)
    await scope.saveStatus({ configuredSettings: unlessEmpty(configuredSettings(database, false)) });
  let observed = await observe(scope, project, stored.config);
  scope.status['runningVersions'] = runningVersions(database, observed.goal);
  const isStatic = architecture.status.mode === 'static';
  const agent = { isBelay, projectId: project.id, baseUrl, caConfigMap, isStatic };
  const chosen = await choosePodImage(scope, database, agent, observed);
  const pods = { ...context.pods, image: chosen.image };
  const templates = new Map(
    (isStatic ? database.groups : []).map((group) => [
      group.name,
      mapAt(statefulSetOf(database, group, pods, agent).spec, 'template'),
    ]),
  );
  const build = await staticBuild(
    scope,
    database,
    architecture.status,
    templates,
    buildsInUse(observed.goal),
  );
  const { database: published, exactVersion } = withPublishedVersion(sourced, build, templates, observed);
  const zones =
    sitesOf(database) && podZones(database, observed.pods, (name) => scope.get('Node', `/${name}`));
  const config = nextConfig(
    published,
    { exactVersion, isBelay, certificates, roles, backup, keyFile, migrationSource, zones, generated },
    observed,
  );
  if (config !== undefined) {
    // A Service name that is taken must be found before it becomes part of the hostnames.
    if (observed.statefulSets.length === 0)
      for (const service of servicesOf(database)) await scope.checkOwnership(service);
    // Recorded first, so that a role is still removed later if the operator stops right after publishing.
    const configuredRoles = [...new Set([...(resource.status?.configuredRoles ?? []), ...roles.map(roleId)])];
    if (roles.length > 0) await scope.saveStatus({ configuredRoles });
    const users = scope.related('MongoDBUser', idOf(resource));
    await scope.asLeader(project).publish(withDeclaredUsers(config, resource, users), stored);
    observed = await observe(scope, project, config);
  }
  scope.upgradeRisks = [...chosen.risks, ...substituteRisks(database, observed)];

  const plan = planWorkloads(database, pods, agent, observed);
  copyDiagnosis(scope, observed.goal);
  await reportEmptyStart(scope);
  scope.warnings.push(...plan.warnings);
  if (plan.blockedScaleUp !== undefined)
    scope.status['remedies'] = [plan.blockedScaleUp.remedy, ...listAt(scope.status, 'remedies')];
  Object.assign(scope.status, {
    projectId: project.id,
    link: isBelay ? baseUrl : `${baseUrl}/v2/${project.id}`,
    resourcesNotReady: unlessEmpty(plan.notReady),
    pvc: unlessEmpty(
      plan.resizing.map((statefulsetName) => ({ phase: 'PVC Resize - PVC Is Resizing', statefulsetName })),
    ),
  });
  for (const action of plan.actions) await perform(scope, action, observed);
  // The maintenance service can only choose the order if it is told about all outdated pods.
  const { restarts } = plan.rollout;
  const grant =
    restarts.length > 0 && !plan.actions.some(holdsRollout)
      ? await restart(scope, project, restarts, observed)
      : undefined;
  const rollout = rolloutOutcome(plan.rollout, grant);
  if (!plan.outcome.ready) {
    const hasCause = plan.outcome.phase === 'Failed' || plan.notReady.some(({ errors }) => errors.length > 0);
    const remedies = rolloutRemedies(plan.rollout, grant, healthIn(scope.status), observed.now);
    if (remedies.length > 0) scope.status['remedies'] = [...remedies, ...listAt(scope.status, 'remedies')];
    const withRollout = rollout && {
      ...plan.outcome,
      message: `${plan.outcome.message}. ${rollout.message}`,
    };
    return (await creationFailure(scope, observed)) ?? (hasCause ? withRollout : rollout) ?? plan.outcome;
  }
  if (chosen.waiting !== undefined) return chosen.waiting;
  for (const group of database.groups)
    await scope.writeSecret(pemSecret(group), filesOf(certificates, group));
  Object.assign(scope.status, achieved(database, observed), {
    configuredRoles: unlessEmpty(roles.map(roleId)),
    runningGeneration: resource.metadata.generation,
    configuredSettings: isBelay ? undefined : unlessEmpty(configuredSettings(database, true)),
  });
  return resource.metadata.deletionTimestamp === undefined
    ? plan.outcome
    : { ...plan.outcome, message: DELETION_HELD };
}

/** For a MongoDB that has not been deployed. What Ops Manager's rules refuse, Belay's refuse too. */
async function discoverServer(scope: Scope): Promise<Server> {
  if (check(scope.resource, undefined, 'opsManager').problems.length > 0) return 'kubernetes';
  return (await connect(scope, scope.resource)).project.isBelay ? 'kubernetes' : 'opsManager';
}

async function observe(scope: Scope, project: Project, config: Observed['config']): Promise<Observed> {
  const { resource } = scope;
  return {
    config,
    accepted: scope.context.accepted,
    now: Date.now(),
    goal: await project.goal(),
    agents: project.isBelay ? 'any' : await project.agents(),
    statefulSets: owned(scope, 'StatefulSet', resource),
    services: owned(scope, 'Service', resource),
    pods: scope.related('Pod', idOf(resource)),
    claims: scope.related('PersistentVolumeClaim', idOf(resource)),
    terminating: cachedTerminating(scope, resource),
  };
}

async function perform(
  scope: Scope,
  action: Action,
  observed: Observed,
  graceSeconds?: number,
): Promise<void> {
  const subject = `${action.object.kind} ${action.object.metadata.name}`;
  switch (action.type) {
    case 'apply':
      return scope.apply(action.object);
    case 'expand':
      return expand(scope, action);
    case 'orphan':
      await scope.writer.delete(action.object, 'Orphan');
      return scope.event('Normal', 'VolumeResizing', `Recreating ${subject} without restarting its pods`);
    case 'delete':
      await confirmClaims(scope, action.object, observed);
      await scope.writer.delete(action.object, 'Background', graceSeconds);
      return scope.event('Normal', 'Deleted', `Deleted outdated ${subject}`);
  }
}

async function expand(scope: Scope, action: Extract<Action, { type: 'expand' }>): Promise<void> {
  const { object: claim, size: storage, automatic } = action;
  const subject = `PersistentVolumeClaim ${claim.metadata.name} to ${storage}`;
  try {
    scope.context.cache.record(
      await scope.writer.patch(claim, { spec: { resources: { requests: { storage } } } }),
    );
  } catch (error) {
    if (!hasStatus(error, 403)) throw error;
    const fix =
      'set allowVolumeExpansion in its StorageClass or raise the quota, or else revert the size or spec.storage.maxSize';
    const message = `Cannot expand ${subject}: ${messageOf(error)}; ${fix}`;
    if (!automatic) throw new Halt(failed('Refused', message));
    scope.warnings.push(message);
    return;
  }
  return scope.event('Normal', 'VolumeResizing', `Expanding ${subject}`);
}

/** Fails like a lost race if a claim of the pod was deleted after the plan was made. */
async function confirmClaims(scope: Scope, pod: Pod, { terminating }: Observed): Promise<void> {
  for (const { claim } of await currentTerminating(scope.context.client, pod))
    if (!terminating.some((known) => known.claim.metadata.resourceVersion === claim.metadata.resourceVersion))
      throw new ApiError(412, `PersistentVolumeClaim ${claim.metadata.name} has changed`);
}

async function restart(
  scope: Scope,
  project: Project,
  restarts: readonly Restart[],
  observed: Observed,
): Promise<Grant> {
  const grant = await scope.asLeader(project).requestDisruption('update', restarts);
  for (const { pod } of grant.granted) {
    const graceSeconds = grant.hanging?.includes(pod.metadata.uid) ? HANGING_GRACE_SECONDS : undefined;
    await perform(scope, { type: 'delete', object: pod }, observed, graceSeconds);
  }
  return grant;
}

/** A quota, a missing ServiceAccount or an admission policy shows only in the Events of the StatefulSet. */
async function creationFailure(scope: Scope, { statefulSets, pods }: Observed): Promise<Outcome | undefined> {
  const set = statefulSets.find((candidate) => missingPods(candidate, pods).length > 0);
  if (set === undefined) return undefined;
  const events: KubeObject[] = [];
  const selector = { fieldSelector: `involvedObject.uid=${set.metadata.uid}` };
  await scope.context.client.list('Event', scope.namespace, selector, (event) => events.push(event));
  const message = creationError(events, missingPods(set, pods));
  return message === undefined
    ? undefined
    : pending('StatefulSetNotReady', `StatefulSet not ready: ${message}`);
}

function achieved({ model, spec }: Database, { goal, config }: Observed): Record<string, unknown> {
  const versions = {
    version: goal.belay?.version ?? spec['version'],
    featureCompatibilityVersion:
      goal.belay?.featureCompatibilityVersion ?? config.processes?.[0]?.featureCompatibilityVersion,
  };
  if (model.type !== 'ShardedCluster') return { ...versions, members: hostnamesOf(config).length };
  const { shardCount, mongodsPerShardCount, configServerCount, mongosCount } = model;
  return { ...versions, shardCount, mongodsPerShardCount, configServerCount, mongosCount };
}
