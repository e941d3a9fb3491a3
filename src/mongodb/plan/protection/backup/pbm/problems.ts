/** Why PBM takes no backups or saves no oplog, and the risks of its backups. */

import { runsAssignedConfig } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { type ProblemDraft, problem, problemsOf } from '../../../core/problems.ts';
import { awaitsBaseCheck, hasBase, storageObstacle } from '../catalog/backups.ts';
import { encryptionWarnings } from '../catalog/problems.ts';
import { backupState, isContinuous, savesOplogWithPbm } from '../state.ts';
import { inventoryOf, pbmPolicyRefusal, pbmVersionWarnings } from './agents.ts';
import { configObstacle, pbmStorageRefusal } from './config.ts';
import { foreignAgents } from './existingPbm.ts';
import { exposedKeyProblems } from './exposedKeys.ts';
import { pbmStorage } from './keys.ts';
import { SLICING_START } from './update.ts';

/** PBM's configuration and oplog are only judged while the database `isRunning` its backups. */
export const pbmProblems = (input: PlannerInput, isRunning: boolean): readonly ProblemDraft[] => [
  ...[...refusals(input), isRunning ? activityProblem(input) : null].filter((each) => each !== null),
  ...exposedKeyProblems(input),
  ...problemsOf('BackupsUnencrypted', encryptionWarnings(input)),
  ...problemsOf('PbmReleaseFlawed', pbmVersionWarnings(input)),
  ...problemsOf('PbmUnconfined', confinementWarnings(input)),
];

function refusals(input: PlannerInput): readonly (ProblemDraft | null)[] {
  if (input.desired.backup === undefined) return [];
  const { storage: main, schedules } = input.desired.backup;
  const storages = [
    ...(savesOplogWithPbm(input) ? [main] : []),
    ...schedules.flatMap(({ type, storage = main }) => (type === 'snapshot' ? [] : storage)),
  ];
  const unsupported = pbmPolicyRefusal(input);
  return [
    foreignAgents(inventoryOf(input)?.foreignAgents?.join(', ')),
    ...storages.map((storage) => pbmStorageRefusal(input, storage)),
    unsupported === null ? null : problem('PbmTooOld', unsupported),
  ];
}

/** PBM is configured for a working storage, and then starts or stops saving the oplog. */
function activityProblem(input: PlannerInput): ProblemDraft | null {
  const { pitr: wantsOplog } = input.desired.backup ?? {};
  const storage = pbmStorage(input);
  if (wantsOplog === undefined || storage === undefined || storageObstacle(input, storage) !== null)
    return null;
  const unconfigured = configObstacle(input, storage);
  if (unconfigured !== null) return unconfigured;
  const { applied, job, idleSince, withoutPbm } = backupState(input.state);
  const { running, error } = inventoryOf(input)?.pitr ?? {};
  if (isContinuous(input)) {
    const isStopping = (hasBase(input) && running) || withoutPbm === 'hasKeys';
    return isStopping ? problem('PbmStopping', 'PBM is being stopped') : null;
  }
  const isDue = wantsOplog && hasBase(input) && !awaitsBaseCheck(input) && job?.task.kind !== 'backup';
  if (!isDue || running) return null;
  if (input.now - Math.max(applied?.at ?? 0, idleSince) < SLICING_START)
    return problem('PitrStarting', 'oplog slicing is starting');
  const cause =
    error ??
    'PBM reports no error, but no pbm-agent has taken over; this can follow a lost member or a forced reconfiguration; if it lasts, read the pbm-agent logs';
  return problem('PitrStopped', `the oplog is not being saved: ${cause}`);
}

/** One warning for each cause, with the members that it affects. */
function confinementWarnings({ state, all }: PlannerInput): readonly string[] {
  if (!state.backup?.storagePaths?.length) return [];
  const unconfined = all.filter(
    (view) =>
      view.facts?.backup?.unconfined !== undefined &&
      view.facts.backup.agent !== 'stopped' &&
      view.member.stage === 'active' &&
      runsAssignedConfig(view),
  );
  return [...Map.groupBy(unconfined, ({ facts }) => facts?.backup?.unconfined)].map(
    ([cause, views]) =>
      `spec.backup: the host cannot confine pbm-agent (${cause}), so administrators of other databases on it can read this one's filesystem backups; allow unprivileged user namespaces, or use S3 (${views.map(({ member }) => member.name).join(', ')})`,
  );
}
