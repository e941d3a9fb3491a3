/** The automation status, computed from stored objects so that every control plane gives the same answer. */

import type { AutomationStatus, Binaries, ProcessStatus, UserStatus } from '../../api/automationStatus.ts';
import { belay } from '../../base/commandLine.ts';
import type { StoredObject } from '../../engine/store.ts';
import { copiedFields, memberSummary } from '../../model/display/resourceStatus.ts';
import {
  activityOf,
  blocksOf,
  isUnhealthy,
  nextStepText,
  summarize,
  urgentRemedies,
  warningsOf,
} from '../../model/display/summary.ts';
import type { Health } from '../../model/kinds/health.ts';
import type { MongoDBStatus } from '../../model/kinds/mongodbStatus.ts';
import { patchedVersion } from '../../model/mongodb/patchVersions.ts';
import { hasEnded } from '../../mongodb/effects/core/operationObjects.ts';
import { drillSummary } from '../../mongodb/plan/protection/drill/summary.ts';
import { knownStatus } from '../../mongodb/plan/status/status.ts';
import type { ApiDeps } from '../deps.ts';
import type { ProcessAddress, Project } from '../features/projects/projects.ts';
import { isSuspendedOutsideConfig } from '../features/projects/suspension.ts';
import { databaseOf, memberOf, ownObject } from './objects.ts';
import { describeRequests, operationsOf, pendingRequests } from './processRequests.ts';

export interface ProjectObservation {
  readonly project: Project;
  readonly database: StoredObject<'MongoDB'> | null;
  readonly suspendedOutsideConfig: boolean;
  readonly users: readonly StoredObject<'MongoDBUser'>[];
  /** The Operations of restart and resync requests. Read only while a request is pending. */
  readonly operations: readonly StoredObject<'Operation'>[];
}

/** Why the goal is not reached. */
type Obstacle = Pick<AutomationStatus['belay'], 'reason' | 'message' | 'blocked'>;

export const RAISE_FCV = 'RaiseFCV';
const REFUSED = 'Refused';

/** The objects are read after the project, so they are at least as new as its applied version. */
export async function observeProject(
  deps: Pick<ApiDeps, 'store' | 'secrets'>,
  project: Project,
): Promise<ProjectObservation> {
  const { store } = deps;
  const database = await databaseOf(store, project);
  const users = await Promise.all(
    project.status.users.map((name) => ownObject(store, project, 'MongoDBUser', name)),
  );
  return {
    project,
    database,
    suspendedOutsideConfig: await isSuspendedOutsideConfig(deps, project, database),
    users: users.filter((user) => user !== null),
    operations: pendingRequests(project).length === 0 ? [] : await operationsOf(store, project),
  };
}

const waiting = (reason: string, message: string): Obstacle => ({ reason, message, blocked: false });
const APPLYING = waiting('ApplyConfig', 'applying the new automation config');
const REACHED = waiting('GoalReached', 'the deployment matches the automation config');

const SUSPENDED: Obstacle = {
  reason: 'SuspendedOutsideConfig',
  message: 'the database is suspended, although its automation config does not ask for it',
  blocked: true,
};

const resumeRemedy = ({
  metadata,
}: StoredObject<'MongoDB'>): NonNullable<MongoDBStatus['remedies']>[number] => ({
  reason: SUSPENDED.reason,
  action: 'Manual',
  description: "resume it with Belay's CLI, for example in the control plane's pod",
  command: belay(metadata.namespace, 'resume', metadata.name),
  losesData: false,
});

const isFaulty = ({ state }: Health): boolean =>
  state === 'Down' || state === 'Degraded' || state === 'Unknown';
const isApplied = ({ goal, status }: Project): boolean => status.appliedVersion === goal.version;
const isObserved = ({ metadata, status }: StoredObject<'MongoDB' | 'MongoDBUser'>): boolean =>
  status?.observedGeneration === metadata.generation;
const isStopped = (database: StoredObject<'MongoDB'> | null): boolean =>
  database === null || database.spec.suspend;

export function automationStatus(observation: ProjectObservation): AutomationStatus {
  const { project, database, suspendedOutsideConfig } = observation;
  const status = knownStatus(database?.status);
  const shown = { ...status, ...drillSummary(database?.results) };
  const users = observation.users.map((user) => userStatus(project, user));
  const ofDatabase = suspendedOutsideConfig
    ? SUSPENDED
    : (databaseObstacle(project, database) ?? requestObstacle(observation));
  const remedies = suspendedOutsideConfig && database !== null ? [resumeRemedy(database)] : status?.remedies;
  const obstacle = ofDatabase ?? (isStopped(database) ? null : userObstacle(users));
  // The message of a refused config has its own fix.
  const fix =
    obstacle?.reason === REFUSED ? [] : urgentRemedies(remedies).map((remedy) => nextStepText(remedy));
  const observed = isApplied(project) && (database === null || isObserved(database));
  const leaving = removedProcesses(project, database).filter(
    (process) => ofDatabase !== null && (!observed || memberOf(database, process) !== undefined),
  );
  return {
    goalVersion: project.goal.version,
    processes: [
      ...project.goal.processes.map((process) =>
        processStatus(project, process, processObstacle(observation, process, obstacle), fix),
      ),
      ...leaving.map((process) => ({
        ...processStatus(project, process, obstacle, fix),
        plan: ['RemoveMember'],
      })),
    ],
    belay: {
      ready: obstacle === null,
      databaseReady: ofDatabase === null,
      ...(obstacle ?? REACHED),
      warnings: [...project.goal.warnings, ...warningsOf(shown)],
      ...copiedFields(shown),
      conditions: status?.conditions,
      memberStates: status?.members.map(memberSummary),
      phase: status?.phase,
      version: status?.version,
      featureCompatibilityVersion: status?.featureCompatibilityVersion,
      binaries: binariesOf(project, database),
      adoption: status?.adoption,
      health: status?.health && {
        ...status.health,
        ...(isFaulty(status.health) && { message: status.message }),
      },
      remedies,
      users,
    },
  };
}

function binariesOf(project: Project, database: StoredObject<'MongoDB'> | null): Binaries {
  const { members = [], patch } = knownStatus(database?.status) ?? {};
  const target = database === null ? undefined : patchedVersion(database.spec.version, patch?.version);
  return {
    running: [...new Set(members.flatMap(({ version }) => version ?? []))].sort(),
    target: isApplied(project) ? target : undefined,
    unreported: members.some(({ version, tlsMode }) => version === undefined && tlsMode !== undefined),
  };
}

/**
 * Includes members that left the config while the database was stopped. Their pods must run again, because only a
 * majority of the old members can remove them.
 */
function removedProcesses(
  { goal }: Project,
  database: StoredObject<'MongoDB'> | null,
): readonly ProcessAddress[] {
  const known = new Set(
    [...goal.processes, ...goal.removed].map(({ hostname, port }) => `${hostname}:${port}`),
  );
  const unlisted = (knownStatus(database?.status)?.members ?? []).flatMap(({ name, host, port }) =>
    host === undefined || port === undefined || known.has(`${host}:${port}`)
      ? []
      : { name, hostname: host, port },
  );
  return [...goal.removed, ...unlisted];
}

function databaseObstacle(project: Project, database: StoredObject<'MongoDB'> | null): Obstacle | null {
  const { goal } = project;
  const { failure } = project.status;
  if (failure?.version === goal.version) return { reason: REFUSED, message: failure.message, blocked: true };
  if (!isApplied(project)) return APPLYING;
  if (database === null) return goal.processes.length === 0 ? null : APPLYING;
  const status = knownStatus(database.status);
  // A clone reports generation 0 while it restores.
  if (status === null || !(isObserved(database) || status.observedGeneration === 0)) return APPLYING;
  const settled = isObserved(database) && database.metadata.deletionTimestamp === null;
  if (!settled || status.phase !== (isStopped(database) ? 'Suspended' : 'Ready'))
    return plannerObstacle(database, status);
  return isStopped(database) ? null : fcvObstacle(goal.featureCompatibilityVersion, status);
}

function requestObstacle({ project, operations }: ProjectObservation): Obstacle | null {
  const pending = pendingRequests(project);
  const [first] = pending;
  if (first === undefined) return null;
  const open = operations.find((operation) => !hasEnded(operation));
  const requested = describeRequests(pending.filter(({ type }) => type === first.type));
  const progress = open && `; operation ${open.metadata.name}: ${open.status?.message}`;
  return waiting(first.type, `the ${requested} has not finished${progress ?? ''}`);
}

const fcvObstacle = (wanted: string | null, status: MongoDBStatus): Obstacle | null =>
  wanted === null || Number(status.featureCompatibilityVersion) >= Number(wanted)
    ? null
    : waiting(RAISE_FCV, `raising the feature compatibility version to ${wanted}`);

function plannerObstacle({ metadata }: StoredObject<'MongoDB'>, status: MongoDBStatus): Obstacle {
  const { label, message, details } = summarize({ metadata, status });
  const [block] = blocksOf(status);
  if (block !== undefined)
    return { reason: block.reason, message: [message, ...details].join('; '), blocked: true };
  const progress = status.conditions.find((c) => c.type === 'Progressing' && c.status === 'True');
  const activity = isUnhealthy(label) ? activityOf({ metadata, status }) : undefined;
  return waiting(
    progress?.reason ?? status.phase ?? 'Pending',
    activity === undefined ? message : `${message}; ${activity}`,
  );
}

function userStatus(project: Project, object: StoredObject<'MongoDBUser'>): UserStatus {
  const { username: user, db } = object.spec;
  const phase = object.status?.phase;
  const current =
    isApplied(project) &&
    isObserved(object) &&
    (object.metadata.deletionTimestamp === null || phase === 'Deleting');
  const message = (current && object.status?.message) || APPLYING.message;
  return { user, db, ready: current && phase === 'Ready', message };
}

function userObstacle(users: readonly UserStatus[]): Obstacle | null {
  const pending = users.find(({ ready }) => !ready);
  return pending ? waiting('UpdateAuth', `user ${pending.db}.${pending.user}: ${pending.message}`) : null;
}

/**
 * Processes reach a version together, because the planner decides one step at a time and cannot tell earlier that it is
 * finished with a member. Afterwards only an unhealthy process falls behind.
 */
function processObstacle(
  { project, database }: ProjectObservation,
  process: ProcessAddress,
  obstacle: Obstacle | null,
): Obstacle | null {
  if (isStopped(database)) return obstacle;
  const member = memberOf(database, process);
  // A drained shard's processes stay in the config until they have reached the goal.
  if (member === undefined && isDraining(database, process)) return obstacle;
  if (member?.health !== 'healthy')
    return obstacle ?? waiting('WaitingForMember', `${process.name} is not healthy`);
  return project.status.achieved.version === project.goal.version && member.stage === 'active'
    ? null
    : obstacle;
}

function isDraining(database: StoredObject<'MongoDB'> | null, { hostname }: ProcessAddress): boolean {
  if (database?.spec.type !== 'ShardedCluster') return false;
  const groups = database.spec.kubernetes?.groups.slice(database.spec.shardCount + 1, -1) ?? [];
  return groups.some(({ processes }) => processes.some((process) => process.hostname === hostname));
}

function processStatus(
  { goal, status: { achieved } }: Project,
  { name, hostname }: ProcessAddress,
  obstacle: Obstacle | null,
  remedies: readonly string[],
): ProcessStatus {
  const earlier = achieved.processes.includes(name) ? Math.min(achieved.version, goal.version - 1) : -1;
  return {
    name,
    hostname,
    lastGoalVersionAchieved: obstacle === null ? goal.version : earlier,
    plan: obstacle === null ? [] : [obstacle.reason],
    errorCode: obstacle?.blocked ? 1 : 0,
    errorString: obstacle?.blocked
      ? [obstacle.message, remedies.join('; or ')].filter(Boolean).join('; ')
      : '',
  };
}
