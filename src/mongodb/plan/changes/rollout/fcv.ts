import { type Millis, SECOND } from '../../../../base/units.ts';
import { seriesOf } from '../../../../model/index.ts';
import type { Decision } from '../../core/decisions.ts';
import { type MemberView, primaryOf } from '../../core/interpret.ts';
import type { RunningOperation } from '../../core/operations/types.ts';
import { act, backingOff, type Planner, type PlannerInput, soon, verdict, wait } from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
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
  if (operation?.work.kind !== 'RaiseFCV' || input.desired.deleting !== null || input.desired.suspend)
    return null;
  const { version } = operation.work;
  const lacking = replicaSets.filter((set) => fcvOf(input.all, set.name) !== version);
  if (lacking.length === 0) return null;
  const differs = notOfSeries(input.all, version);
  if (differs !== null)
    return verdict([
      wait(
        'WaitingForMembers',
        soon(input),
        `waiting to set feature compatibility version ${version}: ${differs}`,
      ),
    ]);
  const decisions =
    input.desired.sharded === null
      ? lacking.map((set) => raise(input, operation, set, primaryOf(membersOf(input, set))))
      : [raise(input, operation, lacking[0] as ReplicaSetState, workingRouter(input.all))];
  return verdict(decisions);
};

const membersOf = (input: PlannerInput, set: ReplicaSetState): readonly MemberView[] =>
  input.all.filter((v) => v.member.replicaSet === set.name);

function raise(
  input: PlannerInput,
  { work }: RunningOperation,
  set: ReplicaSetState,
  through: MemberView | null,
): Decision | null {
  if (work.kind !== 'RaiseFCV') return null;
  if (through === null) {
    return input.desired.sharded === null
      ? wait(
          'WaitingForPrimary',
          soon(input),
          `${set.name} has no primary on which to set the feature compatibility version`,
        )
      : wait(
          'WaitingForRouter',
          soon(input),
          `waiting for a router to reach the config servers before raising the feature compatibility version of ${set.name}`,
        );
  }
  if (awaitsReport(work, input.now))
    return wait(
      'ObservationStale',
      soon(input),
      `waiting for ${set.name} to report the new feature compatibility version`,
    );
  const from = fcvOf(input.all, set.name) ?? 'unknown';
  return (
    backingOff(input, 'setFcv', set.name) ??
    act(
      'FcvRequested',
      [{ kind: 'setFcv', replicaSet: set.name, via: through.member.name, version: work.version }],
      `raise feature compatibility version ${from} → ${work.version} (irreversible)`,
    )
  );
}
