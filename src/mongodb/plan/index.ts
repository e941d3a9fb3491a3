/** The MongoDB planner: pure decisions about one cluster. */

export * from '../../protocol/facts.ts';
export type * from '../../protocol/goalConfig.ts';
export type { ConfigInputs } from '../../protocol/goalConfig.ts';
export { type CaRotationPhase, trustOf } from '../../protocol/trust.ts';
export { type CertificateHolder, holdersOf, outdatedHolders } from './changes/tls/caRotation.ts';
export { enablesMechanism } from './changes/users/mechanisms.ts';
export type { AppliedUser, DesiredUser } from './changes/users/types.ts';
export { oldestVersion, systemUsersHash, userHash } from './changes/users/users.ts';
export { agentCredentialPhase } from './core/activity/passwordRotation.ts';
export { certificateNeed, supportsOnlineRotation } from './core/certificates/need.ts';
export {
  assignedConfig,
  cacheGb,
  configFingerprint,
  configInputs,
  goalOf,
  nextTlsMode,
} from './core/configInputs.ts';
export type * from './core/decisions.ts';
export type { EventDraft } from './core/events.ts';
export { type FreshHealth, freshHealth } from './core/freshHealth.ts';
export type { Refusal } from './core/guard.ts';
export { stateOf, views } from './core/interpret.ts';
export * from './core/limits.ts';
export { taskText } from './core/maintenanceLocks.ts';
export { migrateState } from './core/migrateState.ts';
export type * from './core/operations/types.ts';
export type { ReplicaSetState } from './core/replicaSetState.ts';
export { everyMember, initialState, isInfrastructure, memberOf } from './core/state.ts';
export type { Disruption } from './core/stepDefinition.ts';
export * from './core/topology.ts';
export type * from './core/types.ts';
export { activeOverride } from './core/windows.ts';
export type { Placement } from './lifecycle/provisioning/types.ts';
export { operationIdle } from './lifecycle/removal/suspension.ts';
export { OPERATION_TYPES, operationRefusal, operationWait } from './operations.ts';
export { plan } from './plan.ts';
export {
  type DetailedPreview,
  detailedPreview,
  type Preview,
  type PreviewStep,
  preview,
} from './preview/preview.ts';
export { type DesiredSource, desiredFrom } from './spec/desired.ts';
export { clusterOfGroup, groupNames, type NamedSpec, nameClash } from './spec/nameClash.ts';
export { fieldChangeWarnings, fieldWarnings, writeStallWarnings } from './spec/warnings.ts';
export { eventsFor } from './status/events.ts';
export { operationStatus } from './status/operationStatus.ts';
export { knownStatus, type StatusInput, status } from './status/status.ts';
export {
  applyOutcome,
  cancelStep,
  disruptionsOf,
  guard,
  INTENT_MATCHING,
  startStep,
  targetOf,
  underWay,
} from './steps.ts';
export { advance } from './updateState.ts';
