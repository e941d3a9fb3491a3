/** The table of all operation types, and the queue that runs them. */

import type { OperationType } from '../../model/index.ts';
import { capabilitiesOf } from '../../model/kinds/platforms.ts';
import { START_BALANCER, STOP_BALANCER } from './changes/balancer/balancer.ts';
import { COMPACT } from './changes/compaction/operation.ts';
import { MOVE_DATA } from './changes/dataMove/operation.ts';
import { ROTATE_KEYFILE } from './changes/keyfile/keyfile.ts';
import { RAISE_FCV } from './changes/rollout/fcv.ts';
import { RESTART } from './changes/rollout/restart.ts';
import { SWITCHOVER } from './changes/rollout/switchover.ts';
import { ROTATE_TLS } from './changes/tls/rotateTls.ts';
import { ROTATE_USERS } from './changes/users/passwordRotation.ts';
import {
  advanceQueue,
  type OperationProgress,
  progressOf,
  refusalOf,
  waitOf,
} from './core/operations/queue.ts';
import type { OperationRule, OperationRules } from './core/operations/rule.ts';
import type { OperationRequest, RunningOperation, WorkKind } from './core/operations/types.ts';
import { type PlannerInput, withViews } from './core/planner.ts';
import type { State } from './core/types.ts';
import { ABORT_ADOPTION, FINISH_ADOPTION, RESUME_ADOPTION } from './external/adoption/operations.ts';
import { CUTOVER, RESTART_MIGRATION } from './external/migration/operations.ts';
import { FORCE_RECONFIG } from './lifecycle/membership/forcedReconfig.ts';
import { ACCEPT_VOLUME_LOSS, membersAwaitingConsent } from './lifecycle/membership/onlyCopy.ts';
import { RESUME, SUSPEND } from './lifecycle/removal/suspension.ts';
import { RETRY_PATCH, REVERT_PATCH, SKIP_PATCH } from './patches/operations.ts';
import { ACCEPT_DATA_LOSS } from './protection/backup/catalog/missingData.ts';
import { SET_OMITTED_TTLS } from './protection/collectionRestore/omittedTtls.ts';
import { cannotCompare, SKIP_COMPARISON } from './protection/recovery/keptVolumes.ts';
import { ACCEPT_EMPTY_START, awaitsSearch } from './protection/recovery/ownData.ts';
import { ACCEPT_INTERRUPTED } from './protection/restore/interrupted.ts';
import { RESUME_EXPIRY } from './protection/restore/ttlExpiry.ts';
import { ACCEPT_ABANDONED_DATA, setsWithOnlyAbandonedData } from './repair/operations/acceptAbandoned.ts';
import { frozenTargets, KILL } from './repair/operations/kill.ts';
import { MOVE } from './repair/operations/move.ts';
import { REPLACE } from './repair/operations/replace.ts';
import { REPLACE_VOLUME } from './repair/operations/replaceVolume.ts';
import { RESYNC } from './repair/operations/resync.ts';

const BY_TYPE: Readonly<Partial<Record<OperationType, OperationRule>>> = {
  Restart: RESTART,
  RotateTLS: ROTATE_TLS,
  RotateUsers: ROTATE_USERS,
  RotateKeyfile: ROTATE_KEYFILE,
  Replace: REPLACE,
  Move: MOVE,
  Resync: RESYNC,
  Compact: COMPACT,
  MoveData: MOVE_DATA,
  Switchover: SWITCHOVER,
  RaiseFCV: RAISE_FCV,
  ForceReconfig: FORCE_RECONFIG,
  Suspend: SUSPEND,
  Resume: RESUME,
  FinishAdoption: FINISH_ADOPTION,
  AbortAdoption: ABORT_ADOPTION,
  ResumeAdoption: RESUME_ADOPTION,
  Cutover: CUTOVER,
  RestartMigration: RESTART_MIGRATION,
  ResumeExpiry: RESUME_EXPIRY,
  AcceptDataLoss: ACCEPT_DATA_LOSS,
  RetryPatch: RETRY_PATCH,
  SkipPatch: SKIP_PATCH,
  RevertPatch: REVERT_PATCH,
  StartBalancer: START_BALANCER,
  StopBalancer: STOP_BALANCER,
};

const BY_WORK: Readonly<Partial<Record<WorkKind, OperationRule>>> = {
  Kill: KILL,
  ReplaceVolume: REPLACE_VOLUME,
  SetTtls: SET_OMITTED_TTLS,
};

/** Some types have other rules in special cases, such as a Replace in pods or a Restart of frozen members. */
const RULES: OperationRules = {
  forRequest: (input, request) => {
    const { type } = request.spec;
    if (type === 'Replace' && capabilitiesOf(input.desired).externalRuntimes) return REPLACE_VOLUME;
    if (type === 'AcceptDataLoss' && input.state.restore?.interrupted) return ACCEPT_INTERRUPTED;
    if (type === 'AcceptDataLoss' && membersAwaitingConsent(input).length > 0) return ACCEPT_VOLUME_LOSS;
    if (type === 'AcceptDataLoss' && setsWithOnlyAbandonedData(input).length > 0)
      return ACCEPT_ABANDONED_DATA;
    if (type === 'AcceptDataLoss' && awaitsSearch(input)) return ACCEPT_EMPTY_START;
    if (type === 'AcceptDataLoss' && cannotCompare(input)) return SKIP_COMPARISON;
    if (type === 'ResumeExpiry' && request.spec.restore !== undefined) return SET_OMITTED_TTLS;
    return frozenTargets(input, request) === null ? BY_TYPE[type] : KILL;
  },
  forRunning: ({ type, work }) => BY_WORK[work.kind] ?? BY_TYPE[type],
};

type Input = Omit<PlannerInput, 'all'>;

export const updateOperations = (input: PlannerInput): State => advanceQueue(RULES, input);

/** Why the operation is impossible as requested, or null. */
export const operationRefusal = (input: Input, request: OperationRequest): string | null =>
  refusalOf(RULES, withViews(input), request);

/** Why the operation cannot start now; null if it can or is running. */
export const operationWait = (input: Input, request: OperationRequest): string | null =>
  waitOf(RULES, withViews(input), request);

export const operationProgress = (input: PlannerInput, operation: RunningOperation): OperationProgress =>
  progressOf(RULES, input, operation);
