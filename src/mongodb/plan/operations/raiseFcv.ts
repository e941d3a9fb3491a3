import { seriesOf } from '../../../model/index.ts';
import type { Scene } from '../planner.ts';
import { awaitsReport, fcvOf, notOfSeries } from '../rollout/fcv.ts';
import type { OperationRequest, RunningOperation } from '../types.ts';
import type { OperationRule, Progress } from './rule.ts';

/**
 * RaiseFCV, run by `planFcv`. It never lowers the version, and waits until all deployed and running binaries are of the
 * target series.
 */
export const RAISE_FCV: OperationRule = {
  refuse: (scene, request) => {
    const target = targetOf(scene, request);
    if (!/^\d+\.\d+$/.test(target)) return `${target} is not a valid feature compatibility version; use X.Y`;
    const wanted = seriesOf(scene.desired.version) ?? '';
    const known = knownFcv(scene);
    if (known !== null && Number(target) < Number(known))
      return `the feature compatibility version cannot be lowered from ${known} to ${target}`;
    if (target === wanted || deployed(scene).includes(target)) return null;
    return `all members must run ${target}, but spec.version is ${scene.desired.version}; upgrade first`;
  },
  waitFor: (scene, request) => {
    const target = targetOf(scene, request);
    const differs = notOfSeries(scene.all, target);
    return differs === null ? null : `${target} requires all members to run ${target}: ${differs}`;
  },
  begin: (scene, request) => ({
    begun: { members: [], work: { kind: 'RaiseFCV', version: targetOf(scene, request), told: [] } },
    state: scene.state,
  }),
  progress: (scene, operation) => {
    const version = versionOf(operation);
    const raised = scene.state.replicaSets.every((set) => fcvOf(scene.all, set.name) === version);
    const message = `the feature compatibility version is ${version}`;
    return {
      completed: [],
      ended: raised ? { state: 'Succeeded', message } : withoutEffect(scene, operation),
    };
  },
  // Cancelling does not revert a version that is already raised.
  cancel: ({ state }) => state,
  movesMembers: false,
};

const MAX_ATTEMPTS = 3;

/** Fails the operation when the command keeps succeeding and a primary still reports another version. */
function withoutEffect({ state, all, now }: Scene, { work }: RunningOperation): Progress['ended'] {
  if (work.kind !== 'RaiseFCV' || work.told.length < MAX_ATTEMPTS || awaitsReport(work, now)) return null;
  const set = state.replicaSets.find(({ name }) => (fcvOf(all, name) ?? work.version) !== work.version);
  if (set === undefined) return null;
  const message = `${set.name} still reports ${fcvOf(all, set.name)} after ${work.told.length} attempts to set ${work.version}; read its primary's mongod.log, upgrade any outdated agents, and run belay raise-fcv again`;
  return { state: 'Failed', message };
}

const versionOf = ({ work }: RunningOperation): string => (work.kind === 'RaiseFCV' ? work.version : '');

const deployed = ({ state }: Scene): readonly string[] => [
  ...new Set(state.members.flatMap((m) => seriesOf(m.deployedVersion ?? '') ?? [])),
];

/** The lowest known FCV among the replica sets. */
function knownFcv({ state, all }: Scene): string | null {
  const known = state.replicaSets.flatMap((set) => fcvOf(all, set.name) ?? []);
  return known.sort((a, b) => Number(a) - Number(b))[0] ?? null;
}

/**
 * Defaults to the series of the deployed binaries, since the next upgrade may be waiting for that (FcvTooOld). If they
 * differ or already match the FCV, it is the series of `spec.version`.
 */
function targetOf(scene: Scene, { spec }: OperationRequest): string {
  if (spec.type === 'RaiseFCV' && spec.version !== undefined) return spec.version;
  const wanted = seriesOf(scene.desired.version) ?? '';
  const [running, ...others] = deployed(scene);
  return running === undefined || others.length > 0 || knownFcv(scene) === running ? wanted : running;
}
