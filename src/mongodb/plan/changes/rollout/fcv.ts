import { type Millis, SECOND } from '../../../../base/units.ts';
import { seriesOf } from '../../../../model/index.ts';
import type { Decision, Step, Wait, WaitReason } from '../../core/decisions.ts';
import { type MemberView, primaryOf } from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import type { OperationWork } from '../../core/operations/types.ts';
import { act, backingOff, type Planner, type PlannerInput, soon, verdict, wait } from '../../core/planner.ts';
import { fcvOf } from '../../core/versions.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';

/** Describes the first member that is not known to run this series. */
export function notOfSeries(all: readonly MemberView[], series: string): string | null {
  for (const { member, facts, database } of all) {
    if (member.excluded) continue;
    const { name, deployedVersion } = member;
    if (seriesOf(deployedVersion ?? '') !== series)
      return `the deployed version of ${name} is ${deployedVersion ?? 'none'}`;
    const isDown = facts?.process.kind === 'exited' || facts?.process.kind === 'absent';
    if (database === null && isDown) return `${name} is down; waiting for it to start`;
    if (database === null) return `the running version of ${name} is unknown`;
    if (seriesOf(database.binaryVersion) !== series) return `${name} runs ${database.binaryVersion}`;
  }
  return null;
}

/** Agents read a version that is below their binary's well within this time. */
const REPORT_TIMEOUT: Millis = 30 * SECOND;

/** The command, which covers every set of a cluster, succeeded too recently for all reports to show it. */
export const awaitsReport = ({ toldAt }: { readonly toldAt?: Millis }, now: Millis): boolean =>
  toldAt !== undefined && Math.abs(now - toldAt) < REPORT_TIMEOUT;

/** Raises the FCV, only on request. */
export const planFcv: Planner = (input) => {
  const { operation, replicaSets } = input.state;
  if (operation?.work.kind !== 'RaiseFCV') return null;
  const { work } = operation;
  // One command raises all replica sets of a cluster.
  const set = replicaSets.find(({ name }) => fcvOf(input.all, name) !== work.version);
  return set === undefined ? null : verdict([raise(input, work, set.name)]);
};

function raise(
  input: PlannerInput,
  work: Extract<OperationWork, { kind: 'RaiseFCV' }>,
  set: string,
): Decision {
  const { version } = work;
  const waiting = (on: WaitReason, detail: string): Wait => wait(on, soon(input), detail);
  const differs = notOfSeries(input.all, version);
  if (differs !== null)
    return waiting(
      'WaitingForMembers',
      `waiting to set feature compatibility version ${version}: ${differs}`,
    );
  const isSharded = input.desired.sharded !== null;
  const through = isSharded ? workingRouter(input.all) : primaryOf(membersIn(input.all, set));
  if (through === null)
    return isSharded
      ? waiting(
          'WaitingForRouter',
          `waiting for a router to reach the config servers before raising the feature compatibility version of ${set}`,
        )
      : waiting(
          'WaitingForPrimary',
          `${set} has no primary on which to set the feature compatibility version`,
        );
  if (awaitsReport(work, input.now))
    return waiting('ObservationStale', `waiting for ${set} to report the new feature compatibility version`);
  const step: Step = { kind: 'setFcv', replicaSet: set, via: through.member.name, version };
  const detail = `raise feature compatibility version ${fcvOf(input.all, set) ?? 'unknown'} → ${version} (irreversible)`;
  return backingOff(input, 'setFcv', set) ?? act('FcvRequested', [step], detail);
}
