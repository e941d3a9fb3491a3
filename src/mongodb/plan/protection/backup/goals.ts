/** Sends each member's agent its goal, which says what the methods run there. */

import { hash } from '../../../../base/rng.ts';
import { archiveFields, archivesIn } from '../../../../protocol/archive.ts';
import { lacks } from '../../../../protocol/features.ts';
import {
  inPhysicalRestore,
  lastRestoreOf,
  recoveryLogin,
  restoreStopsBackups,
  stopsPbmAgents,
} from '../../core/activity/restore.ts';
import { stable } from '../../core/configInputs.ts';
import type { MemberView } from '../../core/interpret.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import { type Model, updateFacts } from '../../core/prediction/model.ts';
import { pendingOf } from '../../core/state.ts';
import { GOAL_STEP } from '../../core/stepNames.ts';
import type { State } from '../../core/types.ts';
import { stopsForDeletion } from './archive/archive.ts';
import { METHODS } from './methods.ts';
import { backedUpSets, backupState, policyOf, withBackup } from './state.ts';
import type { GoalStep, MemberGoal } from './types.ts';

const shouldRun = (input: PlannerInput): boolean =>
  !stopsForDeletion(input) &&
  !stopsPbmAgents(input.state) &&
  METHODS.some((method) => method.mayRun(input)) &&
  (policyOf(input) !== undefined || restoreStopsBackups(input.state));

function goalOf(input: PlannerInput, view: MemberView): MemberGoal {
  const fields: Partial<MemberGoal> = Object.assign({}, ...METHODS.map((method) => method.goal(input, view)));
  const run = shouldRun(input);
  const restored = fields.archive && !lacks(view.facts, 'withholding') && lastRestoreOf(input.state);
  return run ? { ...fields, ...(restored && { restored }), run } : { ...(fields.pbm && { pbm: true }), run };
}

/** Changes with all that the agent is sent. It equals the hash of earlier releases, so that an upgrade restarts nothing. */
function goalHash({ state }: PlannerInput, { run, pbm, ...archives }: MemberGoal): number {
  if (!run) return 0;
  const { rotation, caPem, storagePaths, storageMarkers = [], keyFile } = backupState(state);
  return hash(
    stable([
      rotation,
      caPem,
      recoveryLogin(state),
      inPhysicalRestore(state),
      ...(storagePaths ? [storagePaths] : []),
      ...storageMarkers,
      ...(pbm && keyFile ? [keyFile] : []),
      ...Object.entries({ ...(!pbm && { withoutPbm: true }), ...archives }),
    ]),
  );
}

/** Backup jobs need the system users, and on a shard the address of the config servers. */
function backupMembers(input: PlannerInput): readonly MemberView[] {
  const { state, observed } = input;
  const sets = backedUpSets(input).filter(({ stage }) => stage === 'ready');
  return input.all.filter(({ member, facts }) => {
    if (facts === null || observed.backup?.simulatedHosts.includes(member.host ?? '')) return false;
    // A superseded member could be the primary of the history that was left, so it must not learn the new directory.
    if (member.superseded) return false;
    if (pendingOf(state, member.name)?.action === 'deleteRuntime') return false;
    if ((facts.data?.epoch ?? 0) < (member.data?.epoch ?? 0)) return false;
    if (facts.backup !== undefined) return true;
    return (
      shouldRun(input) && member.stage === 'active' && sets.some(({ name }) => name === member.replicaSet)
    );
  });
}

/** The goals that are not on their agents' disks. */
export function goalSteps(input: PlannerInput): readonly GoalStep[] {
  return backupMembers(input).flatMap((view): GoalStep[] => {
    const { member, facts } = view;
    const goal = goalOf(input, view);
    const wanted = goalHash(input, goal);
    const sent = backupState(input.state).goals[member.name];
    const onDisk = facts?.backup?.goalVersion ?? 0;
    const version =
      sent?.hash === wanted && onDisk <= sent.version
        ? sent.version
        : Math.max(sent?.version ?? 0, onDisk) + 1;
    if (version === onDisk) return [];
    return [{ kind: GOAL_STEP, member: member.name, version, hash: wanted, ...goal }];
  });
}

/** A hash of PBM's part of a goal. New keys for the same storage restart nothing, so they do not count. */
function pbmHashOf(input: PlannerInput): number {
  const { keyFile } = backupState(input.state);
  const state = keyFile
    ? withBackup(input.state, { keyFile: { ...keyFile, fingerprint: null } })
    : input.state;
  return goalHash({ ...input, state }, { run: true, pbm: true });
}

/** Notes PBM's part of each current goal, also of one that an earlier release has sent. */
export function trackGoals(input: PlannerInput): State {
  const { goals } = backupState(input.state);
  const noted = input.all.flatMap((view) => {
    const sent = goals[view.member.name];
    if (sent === undefined || sent.withoutPbm || sent.pbmHash !== undefined) return [];
    const goal = goalOf(input, view);
    if (!goal.pbm || !goal.archive || sent.hash !== goalHash(input, goal)) return [];
    return [[view.member.name, { ...sent, pbmHash: pbmHashOf(input) }] as const];
  });
  return noted.length === 0
    ? input.state
    : withBackup(input.state, { goals: { ...goals, ...Object.fromEntries(noted) } });
}

/**
 * Whether a goal disturbs the running job. A goal can stop the jobs or restart PBM. One that only
 * changes the archives disturbs no job, and may bring new keys.
 */
export function disturbsJob(input: PlannerInput, { member, run, pbm }: GoalStep): boolean {
  const { job, goals } = backupState(input.state);
  if (job === null) return false;
  if (!run) return true;
  if (!pbm) return job.task.kind !== 'backup' || job.task.snapshot === undefined;
  return goals[member]?.pbmHash !== pbmHashOf(input);
}

function goalText(goal: GoalStep | undefined): string {
  if (goal?.archive) return 'start archiving the oplog';
  if (goal?.pbm) return `${goal.run ? 'start' : 'stop'} pbm-agent`;
  return goal?.run ? 'prepare for snapshots' : 'stop the backups';
}

/** For `belay plan`. */
export function plannedGoalText(goal: GoalStep): string {
  if (!goal.run) return `${goalText(goal)}; existing backups are kept`;
  return goal.archive && !goal.pbm ? 'archive the oplog, without PBM' : goalText(goal);
}

export const planBackupGoals: Planner = (input) => {
  const steps = goalSteps(input);
  const waits = steps.map(({ member }) => backingOff(input, GOAL_STEP, member));
  const due = steps.filter((_, i) => waits[i] === null);
  const detail = `${goalText(steps[0])} on ${due.map(({ member }) => member).join(', ')}`;
  return verdict([due.length === 0 ? null : act('Backup', due, detail), ...waits]);
};

export function hasAcknowledged(input: PlannerInput, view: MemberView): boolean {
  const sent = backupState(input.state).goals[view.member.name];
  const goal = goalOf(input, view);
  return (
    sent?.hash === goalHash(input, goal) &&
    view.facts?.backup?.acknowledged === sent.version &&
    METHODS.every((method) => method.followsGoal(input, view, goal))
  );
}

/** Every reachable member follows its current goal. */
export const areGoalsAcknowledged = (input: PlannerInput): boolean =>
  backupMembers(input).every((view) => hasAcknowledged(input, view));

export function withGoalSent(state: State, { member, version, hash, pbm }: GoalStep): State {
  const { goals } = backupState(state);
  const hasRunPbm = pbm || (goals[member] !== undefined && !goals[member].withoutPbm);
  return withBackup(state, {
    goals: { ...goals, [member]: { version, hash, ...(!hasRunPbm && { withoutPbm: true }) } },
  });
}

export const predictGoal = (model: Model, { member, version, run, pbm, archive }: GoalStep): Model =>
  updateFacts(model, member, ({ backup }) => ({
    backup: {
      version: null,
      requests: [],
      inventory: null,
      ...backup,
      goalVersion: version,
      acknowledged: version,
      agent: run && pbm ? 'running' : 'stopped',
      ...(!archive &&
        archiveFields(archivesIn(backup).map((each) => ({ ...each, state: 'stopped' as const })))),
      message: '',
    },
  }));
