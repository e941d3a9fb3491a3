import { seriesOf } from '../../../../model/index.ts';
import { unsettled } from '../../core/operations/busy.ts';
import type { OperationRule, Progress } from '../../core/operations/rule.ts';
import type { OperationRequest, RunningOperation } from '../../core/operations/types.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { fcvOf } from '../../core/versions.ts';
import { awaitsReport, notOfSeries } from './fcv.ts';

/**
 * RaiseFCV, run by `planFcv`. It never lowers the version, and waits until all deployed and running binaries are of the
 * target series. Cancelling does not revert a version that is already raised.
 */
export const RAISE_FCV: OperationRule = {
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
    return differs === null
      ? unsettled(input)
      : `${target} requires all members to run ${target}: ${differs}`;
  },
  begin: (input, request) => ({
    begun: { members: [], work: { kind: 'RaiseFCV', version: targetOf(input, request), told: [] } },
    state: input.state,
  }),
  progress: (input, operation) => {
    const version = versionOf(operation);
    const raised = input.state.replicaSets.every((set) => fcvOf(input.all, set.name) === version);
    const message = `the feature compatibility version is ${version}`;
    return {
      completed: [],
      ended: raised ? { state: 'Succeeded', message } : withoutEffect(input, operation),
    };
  },
  afterAdoption: true,
};

const MAX_ATTEMPTS = 3;

/** Fails the operation when the command keeps succeeding and a primary still reports another version. */
function withoutEffect({ state, all, now }: PlannerInput, { work }: RunningOperation): Progress['ended'] {
  if (work.kind !== 'RaiseFCV' || work.told.length < MAX_ATTEMPTS || awaitsReport(work, now)) return null;
  const set = state.replicaSets.find(({ name }) => (fcvOf(all, name) ?? work.version) !== work.version);
  if (set === undefined) return null;
  const message = `${set.name} still reports ${fcvOf(all, set.name)} after ${work.told.length} attempts to set ${work.version}; read its primary's mongod.log, upgrade any outdated agents, and run belay raise-fcv again`;
  return { state: 'Failed', message };
}

const versionOf = ({ work }: RunningOperation): string => (work.kind === 'RaiseFCV' ? work.version : '');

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
function targetOf(input: PlannerInput, { spec }: OperationRequest): string {
  if (spec.type === 'RaiseFCV' && spec.version !== undefined) return spec.version;
  const wanted = seriesOf(input.desired.version) ?? '';
  const [running, ...others] = deployed(input);
  return running === undefined || others.length > 0 || knownFcv(input) === running ? wanted : running;
}
