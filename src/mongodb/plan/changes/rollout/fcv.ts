/** Raises the feature compatibility version on request. */

import { type Millis, SECOND } from '../../../../base/units.ts';
import { seriesOf } from '../../../../model/index.ts';
import type { Decision, Step } from '../../core/decisions.ts';
import { hasEnded, type MemberView, primaryOf } from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { ended, type OperationRule, type Progress, RUNNING } from '../../core/operations/rule.ts';
import type { Requested, Running } from '../../core/operations/types.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict, wait } from '../../core/planner.ts';
import { fcvOf } from '../../core/versions.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';

/** Describes the first member that is not known to run this series. */
export function notOfSeries(all: readonly MemberView[], series: string): string | null {
  for (const view of all) {
    const { member, database } = view;
    if (member.excluded) continue;
    const { name, deployedVersion } = member;
    if (seriesOf(deployedVersion ?? '') !== series)
      return `the deployed version of ${name} is ${deployedVersion ?? 'none'}`;
    if (database === null && hasEnded(view)) return `${name} is down; waiting for it to start`;
    if (database === null) return `the running version of ${name} is unknown`;
    if (seriesOf(database.binaryVersion) !== series) return `${name} runs ${database.binaryVersion}`;
  }
  return null;
}

/** Agents read a version that is below their binary's well within this time. */
const REPORT_TIMEOUT: Millis = 30 * SECOND;

/** The command, which covers every set of a cluster, succeeded too recently for all reports to show it. */
const awaitsReport = ({ toldAt }: { readonly toldAt?: Millis }, now: Millis): boolean =>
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

function raise(input: PlannerInput, work: Running<'RaiseFCV'>['work'], set: string): Decision {
  const { version } = work;
  const differs = notOfSeries(input.all, version);
  if (differs !== null)
    return wait('WaitingForMembers', `waiting to set feature compatibility version ${version}: ${differs}`);
  const isSharded = input.desired.sharded !== null;
  const through = isSharded ? workingRouter(input.all) : primaryOf(membersIn(input.all, set));
  if (through === null)
    return isSharded
      ? wait(
          'WaitingForRouter',
          `waiting for a router to reach the config servers before raising the feature compatibility version of ${set}`,
        )
      : wait('WaitingForPrimary', `${set} has no primary on which to set the feature compatibility version`);
  if (awaitsReport(work, input.now))
    return wait('ObservationStale', `waiting for ${set} to report the new feature compatibility version`);
  const step: Step = { kind: 'setFcv', replicaSet: set, via: through.member.name, version };
  const detail = `raise feature compatibility version ${fcvOf(input.all, set) ?? 'unknown'} → ${version} (irreversible)`;
  return backingOff(input, 'setFcv', set) ?? act('FcvRequested', [step], detail);
}

/**
 * RaiseFCV, run by `planFcv`. It never lowers the version, and waits until all deployed and running binaries are of the
 * target series. Cancelling does not revert a version that is already raised.
 */
export const RAISE_FCV: OperationRule<'RaiseFCV', 'RaiseFCV'> = {
  refuse: (input, request) => {
    const target = targetOf(input, request);
    if (!/^\d+\.\d+$/.test(target)) return `${target} is not a valid feature compatibility version; use X.Y`;
    const wanted = seriesOf(input.desired.version) ?? '';
    const known = knownFcv(input);
    if (known !== null && Number(target) < Number(known))
      return `the feature compatibility version cannot be lowered from ${known} to ${target}`;
    if (target === wanted || deployed(input).includes(target)) return null;
    return `all members must run ${target}, but spec.version is ${input.desired.version}; upgrade first`;
  },
  waitFor: (input, request) => {
    const target = targetOf(input, request);
    const differs = notOfSeries(input.all, target);
    return differs === null ? null : `${target} requires all members to run ${target}: ${differs}`;
  },
  begin: (input, request) => ({ work: { kind: 'RaiseFCV', version: targetOf(input, request), told: [] } }),
  progress: (input, operation) => {
    const { version } = operation.work;
    const raised = input.state.replicaSets.every((set) => fcvOf(input.all, set.name) === version);
    const message = `the feature compatibility version is ${version}`;
    return raised ? ended('Succeeded', message) : withoutEffect(input, operation);
  },
};

const MAX_ATTEMPTS = 3;

/** Fails the operation when the command keeps succeeding and a primary still reports another version. */
function withoutEffect({ state, all, now }: PlannerInput, { work }: Running<'RaiseFCV'>): Progress {
  if (work.told.length < MAX_ATTEMPTS || awaitsReport(work, now)) return RUNNING;
  const set = state.replicaSets.find(({ name }) => (fcvOf(all, name) ?? work.version) !== work.version);
  if (set === undefined) return RUNNING;
  const message = `${set.name} still reports ${fcvOf(all, set.name)} after ${work.told.length} attempts to set ${work.version}; read its primary's mongod.log, and run belay raise-fcv again`;
  return ended('Failed', message);
}

const deployed = ({ state }: PlannerInput): readonly string[] => [
  ...new Set(state.members.flatMap((m) => seriesOf(m.deployedVersion ?? '') ?? [])),
];

/** The lowest known FCV among the replica sets. */
function knownFcv({ state, all }: PlannerInput): string | null {
  const known = state.replicaSets.flatMap((set) => fcvOf(all, set.name) ?? []);
  return known.sort((a, b) => Number(a) - Number(b))[0] ?? null;
}

/**
 * Defaults to the series of the deployed binaries, since the next upgrade may be waiting for that (FcvTooOld). If they
 * differ or already match the FCV, it is the series of `spec.version`.
 */
function targetOf(input: PlannerInput, { spec }: Requested<'RaiseFCV'>): string {
  if (spec.version !== undefined) return spec.version;
  const wanted = seriesOf(input.desired.version) ?? '';
  const [running, ...others] = deployed(input);
  return running === undefined || others.length > 0 || knownFcv(input) === running ? wanted : running;
}
