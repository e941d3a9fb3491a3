/** Which members run pbm-agent or archive the oplog, and with which credentials. */

import { hash } from '../../../../base/rng.ts';
import { supports } from '../../../../protocol/features.ts';
import type { PbmInventory } from '../../../../protocol/pbm/contract.ts';
import {
  leavesMongodToPbm,
  recoveryLogin,
  restoreOwnsPbm,
  stopsPbmAgents,
} from '../../core/activity/restore.ts';
import { stable } from '../../core/configInputs.ts';
import { type MemberView, primaryOf } from '../../core/interpret.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import { pendingOf } from '../../core/state.ts';
import { agentWithoutArchive, archiveTargets, isArchiving, stopsForDeletion } from './archive/archive.ts';
import { mountObstacle } from './mounts.ts';
import { hasTakenOver, mayUsePbm } from './pbm/existingPbm.ts';
import { isContinuous, policyOf } from './policy.ts';
import { backupState } from './state.ts';
import type { BackupStep } from './types.ts';

type GoalStep = Extract<BackupStep, { kind: 'pbmGoal' }>;

const shouldRun = (input: PlannerInput): boolean =>
  !stopsForDeletion(input) &&
  !stopsPbmAgents(input.state) &&
  (mayUsePbm(input) || (isContinuous(input) && hasTakenOver(input.state))) &&
  (policyOf(input) !== undefined || restoreOwnsPbm(input.state));

export const usesPbm = (input: PlannerInput): boolean =>
  backupState(input.state).withoutPbm === undefined && (!isContinuous(input) || mayUsePbm(input));

/** An older agent would start PBM for any goal that runs. */
const runsOn = (input: PlannerInput, { facts }: MemberView): boolean =>
  shouldRun(input) && (usesPbm(input) || supports(facts, 'oplogArchive'));

/** Empty for a database without a recovery window. */
function continuousFields(
  input: PlannerInput,
  view: MemberView,
): Pick<GoalStep, 'withoutPbm' | 'archive' | 'previousArchive'> {
  const [archive, previousArchive] = runsOn(input, view) ? archiveTargets(input, view) : [];
  return {
    ...(!usesPbm(input) && { withoutPbm: true }),
    ...(archive && { archive }),
    ...(previousArchive && { previousArchive }),
  };
}

function goalHash(input: PlannerInput, view: MemberView): number {
  const { facts } = view;
  if (!runsOn(input, view)) return 0;
  const { rotation, caPem, storagePaths, storageMarkers = [] } = backupState(input.state);
  return hash(
    stable([
      rotation,
      caPem,
      recoveryLogin(input.state),
      leavesMongodToPbm(input.state),
      ...(storagePaths ? [storagePaths] : []),
      // An older agent may drop them from its goal, so it gets the goal again after its upgrade.
      ...(supports(facts, 'storageMarker') ? storageMarkers : []),
      ...Object.entries(continuousFields(input, view)),
    ]),
  );
}

/** pbm-agent needs the system users, and on a shard the address of the config servers. */
function pbmMembers(input: PlannerInput): readonly MemberView[] {
  const { state, observed } = input;
  const sets = state.replicaSets.filter(
    (set) => set.stage === 'ready' && (set.role !== 'shardServer' || set.registered),
  );
  return input.all.filter(({ member, facts }) => {
    if (facts === null || observed.backup?.unsupportedHosts.includes(member.host ?? '')) return false;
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
  return pbmMembers(input).flatMap((view): GoalStep[] => {
    const { member, facts } = view;
    const wanted = goalHash(input, view);
    const sent = backupState(input.state).goals[member.name];
    const onDisk = facts?.backup?.goalVersion ?? 0;
    const version =
      sent?.hash === wanted && onDisk <= sent.version
        ? sent.version
        : Math.max(sent?.version ?? 0, onDisk) + 1;
    if (version === onDisk) return [];
    return [
      {
        kind: 'pbmGoal',
        member: member.name,
        version,
        hash: wanted,
        run: runsOn(input, view),
        ...continuousFields(input, view),
      },
    ];
  });
}

export const goalText = (goal: GoalStep | undefined): string =>
  goal?.withoutPbm || goal?.archive
    ? `${goal.archive ? 'start' : 'stop'} archiving the oplog`
    : `${goal?.run ? 'start' : 'stop'} pbm-agent`;

export const planPbmGoals: Planner = (input) => {
  const steps = goalSteps(input);
  const waits = steps.map(({ member }) => backingOff(input, 'pbmGoal', member));
  const due = steps.filter((_, i) => waits[i] === null);
  const detail = `${goalText(steps[0])} on ${due.map(({ member }) => member).join(', ')}`;
  return verdict([due.length === 0 ? null : act('Backup', due, detail), ...waits], false);
};

/** Its agent keeps pbm-agent stopped, because the host does not see the storage that PBM is configured for. */
const lacksPbmStorage = ({ state }: PlannerInput, { facts }: MemberView): boolean =>
  backupState(state).storageMarkers?.some(
    ({ path, main }) => main && facts?.backup?.unmounted?.includes(path),
  ) === true;

export function hasAcknowledged(input: PlannerInput, view: MemberView): boolean {
  const { member, facts } = view;
  const sent = backupState(input.state).goals[member.name];
  return (
    sent?.hash === goalHash(input, view) &&
    facts?.backup?.acknowledged === sent.version &&
    (!isArchiving(view) || continuousFields(input, view).archive !== undefined) &&
    facts.backup.agent ===
      (shouldRun(input) && usesPbm(input) && !lacksPbmStorage(input, view) ? 'running' : 'stopped')
  );
}

/** Every reachable member runs, or has stopped, pbm-agent as its current goal says. */
export const pbmGoalsAcknowledged = (input: PlannerInput): boolean =>
  pbmMembers(input).every((view) => hasAcknowledged(input, view));

/** The primary of the replica set that holds PBM's control collections. */
export const pbmLeader = ({ all }: PlannerInput): MemberView | null =>
  primaryOf(all.filter(({ member }) => member.role === 'replicaSet' || member.role === 'configServer'));

export const inventoryOf = (input: PlannerInput): PbmInventory | null =>
  pbmLeader(input)?.facts?.backup?.inventory ?? null;

export const isResharding = (input: PlannerInput): boolean =>
  (inventoryOf(input) ?? pbmLeader(input)?.facts?.backup)?.resharding === true;

/** Why the agents cannot run a job, with PBM or without. A secondary without pbm-agent is no obstacle. */
export function agentObstacle(input: PlannerInput, withPbm = usesPbm(input)): ProblemDraft | null {
  const starting = (message: string): ProblemDraft => ({ code: 'BackupsStarting', message });
  const sets = input.state.replicaSets.filter((set) => set.role !== 'shardServer' || set.registered);
  const formed =
    sets.length === input.state.replicaSets.length && sets.every(({ stage }) => stage === 'ready');
  if (input.state.phase === 'creating' && !formed) return starting('the database is being created');
  for (const { name } of sets) {
    const primary = primaryOf(input.all.filter(({ member }) => member.replicaSet === name));
    if (primary === null) return { code: 'BackupsAwaitPrimary', message: `no primary of ${name} is known` };
    if (!withPbm) continue;
    const unmounted = mountObstacle(input, policyOf(input)?.storage ?? '', [primary]);
    if (unmounted !== null)
      return {
        ...unmounted,
        message: `${unmounted.message}; backups wait, because ${primary.member.name} there is the primary`,
      };
    if (hasAcknowledged(input, primary)) continue;
    const { member, facts } = primary;
    if (input.observed.backup?.unsupportedHosts.includes(member.host ?? ''))
      return {
        code: 'AgentUnsupported',
        message: `the agent on ${member.host} cannot run backups: it needs an upgrade, or runs the simulator`,
      };
    const detail = facts?.backup?.message ? `: ${facts.backup.message}` : '';
    return facts?.backup?.agent === 'failed'
      ? { code: 'AgentFailed', message: `pbm-agent of ${member.name} failed${detail}` }
      : starting(`pbm-agent of ${member.name} is starting${detail}`);
  }
  if (!withPbm) return agentWithoutArchive(input);
  return inventoryOf(input) === null ? starting('PBM has not reported its state') : null;
}
