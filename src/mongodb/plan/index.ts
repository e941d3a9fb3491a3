/** The MongoDB planner: pure decisions about one cluster. */

export * from '../../protocol/facts.ts';
export type * from '../../protocol/goalConfig.ts';
export type { ConfigInputs } from '../../protocol/goalConfig.ts';
export { type CaRotationPhase, trustOf } from '../../protocol/trust.ts';
export type { ReplicaSetState } from './bootstrap/types.ts';
export {
  assignedConfig,
  cacheGb,
  configFingerprint,
  configInputs,
  goalOf,
  nextTlsMode,
} from './configInputs.ts';
export type * from './decisions.ts';
export { type DesiredSource, desiredFrom } from './desired.ts';
export { type EventDraft, eventsFor } from './events.ts';
export { type FreshHealth, freshHealth } from './freshHealth.ts';
export type { Refusal } from './guard.ts';
export { stateOf, views } from './interpret.ts';
export * from './limits.ts';
export { taskText } from './maintenanceLocks.ts';
export { migrateState } from './migrateState.ts';
export { clusterOfGroup, groupNames, type NamedSpec, nameClash } from './nameClash.ts';
export { OPERATION_TYPES, operationIdle, operationRefusal, operationWait } from './operations/index.ts';
export { agentCredentialPhase } from './operations/rotateUsers.ts';
export { operationStatus } from './operations/status.ts';
export { plan } from './plan.ts';
export {
  type DetailedPreview,
  detailedPreview,
  type Preview,
  type PreviewStep,
  preview,
} from './preview/preview.ts';
export type { Placement } from './provisioning/types.ts';
export { fieldChangeWarnings, fieldWarnings } from './specWarnings.ts';
export { everyMember, initialState, isInfrastructure, memberOf } from './state.ts';
export { knownStatus, plannedDisruptions, type StatusInput, status } from './status.ts';
export type { Disruption } from './stepDefinition.ts';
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
export { type CertificateHolder, holdersOf, outdatedHolders } from './tls/caRotation.ts';
export { certificateNeed, supportsOnlineRotation } from './tls/certificates.ts';
export * from './topology.ts';
export type * from './types.ts';
export { advance } from './updateState.ts';
export { enablesMechanism } from './users/mechanisms.ts';
export type { AppliedUser, DesiredUser } from './users/types.ts';
export { oldestVersion, systemUsersHash, userHash } from './users/users.ts';
export { activeOverride } from './windows.ts';
