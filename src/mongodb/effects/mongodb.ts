/** Implements the engine's Provider for the kind MongoDB. */

import { parseJson } from '../../base/attempt.ts';
import type { LockRequest } from '../../base/lock.ts';
import { perObject } from '../../base/memo.ts';
import { MINUTE, type Millis } from '../../base/units.ts';
import { keyOf } from '../../engine/informer.ts';
import type { AnyPlan, Provider, Report, Subject } from '../../engine/provider.ts';
import type { NewEvent, ObjectKey, StoredObject } from '../../engine/store.ts';
import { memberKey } from '../../maintenance/availability/index.ts';
import { PLACEMENT_ANNOTATION, type Risk, risksOf, UPGRADE_ANNOTATION } from '../../model/kinds/risk.ts';
import { timingOf } from '../../model/kinds/timing.ts';
import type { Secrets } from '../../security/types.ts';
import { newAdministratorProblems, undeclaredStatus } from '../plan/changes/users/undeclared.ts';
import { withPatch } from '../plan/core/activity/patch.ts';
import { withLeavingShards } from '../plan/core/activity/shardRemoval.ts';
import type { Plan, Step, StepResult } from '../plan/core/decisions.ts';
import { views } from '../plan/core/interpret.ts';
import { type PlainCode, type ProblemDraft, problemsOf } from '../plan/core/problems.ts';
import { initialState, isInfrastructure } from '../plan/core/state.ts';
import type { Disruption } from '../plan/core/stepDefinition.ts';
import type { Desired, State } from '../plan/core/types.ts';
import { failureEvents } from '../plan/lifecycle/provisioning/failureEvents.ts';
import { plan } from '../plan/plan.ts';
import { withoutBackupSteps } from '../plan/protection/backup/plan.ts';
import { backupEvents, backupStatuses } from '../plan/protection/backup/status.ts';
import { drillSummary } from '../plan/protection/drill/summary.ts';
import { expectedSnapshots } from '../plan/protection/prediction/nights.ts';
import { predictedProblems, predictions } from '../plan/protection/prediction/status.ts';
import { originalProblems, recordProblems } from '../plan/protection/recovery/taskResults.ts';
import { desiredFrom } from '../plan/spec/desired.ts';
import { completedChanges } from '../plan/status/completedChanges.ts';
import { diskWarnings } from '../plan/status/diskReport.ts';
import { eventsFor } from '../plan/status/events.ts';
import { failoverEvents } from '../plan/status/failoverEvents.ts';
import { operationStatus } from '../plan/status/operationStatus.ts';
import { knownStatus, status } from '../plan/status/status.ts';
import {
  applyOutcome,
  cancelStep,
  disruptionsOf,
  guard,
  INTENT_MATCHING,
  startStep,
  targetOf,
  underWay,
} from '../plan/steps.ts';
import { advance } from '../plan/updateState.ts';
import type { UserObject } from './changes/users/userObjects.ts';
import { userStatus, userWarnings } from './changes/users/userStatus.ts';
import { CLUSTER_FINALIZER, OPERATION_FINALIZER, USER_FINALIZER, WARNINGS_ANNOTATION } from './core/names.ts';
import { askedBy, requestOf } from './core/operationObjects.ts';
import type { EffectDeps } from './core/work.ts';
import { perform } from './effects.ts';
import { cachedInputs, type Observation, type ObserveDeps, observe, reconnectDeadline } from './observe.ts';
import { rehearsalStatuses } from './protection/rehearsal/objects.ts';
import { restoreStatuses } from './protection/restore/objects.ts';

export interface MongoDBProvider extends Provider<Desired, State, Observation, Step, StepResult, 'MongoDB'> {
  /** An observation for previews and admission, which includes hosts without members. */
  readonly look: (cluster: Cluster, pending?: Secrets) => Promise<Observation>;
  /** The maintenance lock request for a disruption. */
  readonly askOf: (metadata: StoredObject['metadata'], disruption: Disruption) => LockRequest;
}
/** The default priority of Belay's own locks. Users' tasks, usually 0, come first. */
const ENGINE_PRIORITY = 100;

/** A smaller number is a higher priority. */
export const lockPriority = (wanted: number | undefined, own: number): number =>
  wanted === undefined ? own : Math.min(wanted, own);
/** The default lock duration. A member that has not recovered by then counts as down without the lock. */
const LOCK_DURATION: Millis = 15 * MINUTE;

export type MongoDBDeps = ObserveDeps & EffectDeps & { readonly maintenancePriority?: number };
type Cluster = Subject<Desired, State, 'MongoDB'>;

/** `seen` receives the cluster on every reconcile, so that events can be routed to it. */
export function mongodbProvider(deps: MongoDBDeps, seen: (cluster: Cluster) => void): MongoDBProvider {
  const askOf: MongoDBProvider['askOf'] = (
    { uid, namespace, name },
    { member, why, mode, priority, duration, stallsWrites },
  ) => ({
    id: `${uid}/${member}`,
    node: memberKey(namespace, member),
    holder: `MongoDB ${namespace}/${name}`,
    why,
    priority: lockPriority(priority, deps.maintenancePriority ?? ENGINE_PRIORITY),
    mode,
    duration: duration ?? LOCK_DURATION,
    ...(stallsWrites && { stallsWrites }),
  });
  return {
    kind: 'MongoDB',
    finalizer: CLUSTER_FINALIZER,
    desired: (object, state) =>
      state ? withPatch(withLeavingShards(desiredOf(object), state), state) : desiredOf(object),
    initialState: async (_, desired) => initialState(desired),
    intervals: timingOf,
    deferUntil: (cluster) => reconnectDeadline(deps, cluster),
    cachedInputs: (cluster) => cachedInputs(deps, cluster),
    observe: (cluster, fresh) => observe(deps, cluster, fresh),
    look: async (cluster, pending) => ({
      ...(await observe(deps, cluster, false, true, pending)),
      ...(pending && (await deps.certificates.observe(cluster, true, pending))),
    }),
    advance: (cluster, observation, now) => {
      const state = advance(cluster.state, cluster.desired, observation, now);
      seen({ ...cluster, state });
      return state;
    },
    plan: ({ state, desired }, observation, now) => plan(observation, desired, state, now),
    target: targetOf,
    intentMatching: INTENT_MATCHING,
    start: startStep,
    cancel: cancelStep,
    isFinished: (step, stepId, state) =>
      isInfrastructure(step.kind) && !state.pending.some((pending) => pending.stepId === stepId),
    guard: (step, observation, { state, desired }, stepId, now) =>
      guard(step, observation, desired, state, now, stepId),
    disruptions: (step, observation, { object, state, desired }) =>
      disruptionsOf(step, state, observation, desired).map((disruption) =>
        askOf(object.metadata, disruption),
      ),
    askOf,
    locksInUse: ({ object, state, desired }) =>
      underWay(state, desired).map((member) => `${object.metadata.uid}/${member}`),
    perform: (step, cluster, context) => perform(deps, step, cluster, context),
    applyOutcome,
    report,
  };
}

const desiredOf = perObject((object: StoredObject<'MongoDB'>): Desired => desiredFrom(object));

function report(
  { object, desired, state }: Cluster,
  observation: Observation,
  decided: AnyPlan<Step>,
  before: unknown,
  now: number,
): Report {
  const was = knownStatus(before);
  const planned = withoutBackupSteps(decided as Plan);
  const plannerInput = { observed: observation, desired, state, now, all: views(state, observation) };
  const predicted = predictions(plannerInput);
  const nextSnapshots = expectedSnapshots(plannerInput);
  const warnings = [
    ...riskProblems('DataAtRisk', risksOf(object.metadata.annotations)),
    ...riskProblems('Placement', risksOf(object.metadata.annotations, PLACEMENT_ANNOTATION)),
    ...risksOf(object.metadata.annotations, UPGRADE_ANNOTATION).flatMap((risk) =>
      riskProblems(risk.reason === 'OtherBuild' ? 'OtherBuild' : 'AgentsOutdated', [risk]),
    ),
    ...diskWarnings(plannerInput, object.results?.disks ?? null),
    ...recordProblems(plannerInput, object.results),
    ...predictedProblems(plannerInput, predicted),
    ...originalProblems(desired.name, object.results?.original),
    ...newAdministratorProblems(desired, object.results),
    ...problemsOf('SpecWarning', warningsOf(object)),
    ...problemsOf('UserNotReady', userWarnings(observation.userObjects, state)),
  ];
  // Changing a MongoDBUser does not take a Ready database out of Ready.
  const staysReady =
    planned.usersOnly === true && was?.phase === 'Ready' && was.observedGeneration === desired.generation;
  const shown = staysReady ? { ...planned, act: null, converged: true } : planned;
  const input = { observed: observation, desired, state, plan: shown, now, warnings, before: was };
  const is = status(input);
  const regarding = { kind: 'MongoDB', name: desired.name, uid: object.metadata.uid };
  const events = [
    ...failureEvents(plannerInput),
    ...failoverEvents(plannerInput, was, is),
    ...eventsFor(was, is, now),
    ...backupEvents(plannerInput, was, is),
  ].map(
    ({ ageMillis = 0, ...draft }): NewEvent => ({
      namespace: desired.namespace,
      regarding,
      ...draft,
      at: now - ageMillis,
    }),
  );
  const releasedUsers = observation.userObjects.filter((user) => canRemoveFinalizer(user, desired, state));
  return {
    status: {
      ...is,
      ...(is.backup && {
        backup: {
          ...is.backup,
          ...(predicted.length > 0 && { predictions: predicted }),
          ...(nextSnapshots.length > 0 && { nextSnapshots }),
        },
      }),
      ...completedChanges(desired, is, was, now),
      ...drillSummary(object.results),
      ...undeclaredStatus(object.results),
    },
    events,
    others: [
      ...restoreStatuses(object, observation.restoreObjects, input),
      ...rehearsalStatuses(plannerInput),
      ...backupStatuses(plannerInput, planned).map(({ uid, name, status: value }) => ({
        key: { kind: 'Backup', namespace: desired.namespace, name },
        uid,
        value,
      })),
      ...observation.userObjects
        .filter((user) => !releasedUsers.includes(user))
        .map((user) => ({ ...identify(user.object), value: userStatus(user, { state, desired }, planned) })),
      ...observation.operationObjects.map((operation) => ({
        ...identify(operation),
        value: {
          ...operationStatus(requestOf(operation), { ...plannerInput, plan: planned }),
          ...askedBy(operation),
        },
      })),
    ],
    releases: [
      ...releasedUsers.map((user) => ({ ...identify(user.object), finalizer: USER_FINALIZER })),
      ...observation.operationObjects
        .filter((operation) => state.ended.some((ended) => ended.uid === operation.metadata.uid))
        .map((operation) => ({ ...identify(operation), finalizer: OPERATION_FINALIZER })),
    ],
    secretPrefixesToDelete: releasedUsers.flatMap((user) => user.ownedRows),
  };
}

const identify = (object: StoredObject): { readonly key: ObjectKey; readonly uid: string } => ({
  key: keyOf(object),
  uid: object.metadata.uid,
});

/** A deleted MongoDBUser loses its finalizer once its database user is dropped, or when the whole cluster is being deleted. */
const canRemoveFinalizer = (user: UserObject, desired: Desired, state: State): boolean =>
  user.desired.deleting &&
  user.object.metadata.finalizers.includes(USER_FINALIZER) &&
  (desired.deleting !== null || !state.users.some((applied) => applied.uid === user.desired.uid));

const riskProblems = (code: PlainCode, risks: readonly Risk[]): readonly ProblemDraft[] =>
  risks.map(({ object, message, remedies }) => ({
    code,
    subject: object,
    message,
    operatorRemedies: remedies,
  }));

function warningsOf(object: StoredObject): readonly string[] {
  const list = parseJson(object.metadata.annotations[WARNINGS_ANNOTATION] ?? '[]');
  return Array.isArray(list) ? list.filter((item) => typeof item === 'string') : [];
}
