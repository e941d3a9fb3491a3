/** The MongoDB planner: pure decisions about one cluster. */

export type * from './decisions.ts';
export { type DesiredSource, desiredFrom, unsupportedFeatures } from './desired.ts';
export { type EventDraft, eventsFor } from './events.ts';
export * from './facts.ts';
export { type FreshHealth, freshHealth } from './freshHealth.ts';
export type { Refusal } from './guard.ts';
export { stateOf, views } from './interpret.ts';
export { advance } from './learn.ts';
export * from './limits.ts';
export { taskText } from './maintained.ts';
export { clusterOfGroup, groupNames, type NamedSpec, nameClash } from './nameClash.ts';
export { OPERATION_TYPES, operationIdle, operationRefusal, operationWait } from './operations/index.ts';
export { loginsNow } from './operations/rotateUsers.ts';
export { operationStatus } from './operations/status.ts';
export { plan } from './plan.ts';
export { type Foreseen, foresee, type Preview, type PreviewStep, preview } from './preview/preview.ts';
export type { Placement } from './provisioning/types.ts';
export { recordOf } from './record.ts';
export type * from './snapshot.ts';
export {
  activatedSnapshot,
  cacheGb,
  configFingerprint,
  goalOf,
  nextTlsMode,
  type SnapshotInputs,
  snapshotInputs,
} from './snapshotInputs.ts';
export { changeRemarks, remarks } from './specWarnings.ts';
export { everyMember, initialState, isInfrastructure, memberOf } from './state.ts';
export { causedByUs, knownStatus, type StatusInput, status } from './status.ts';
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
export {
  type AuthorityHolder,
  type AuthorityPhase,
  holdersOf,
  lackingIn,
  trustOf,
} from './tls/caRotation.ts';
export { certificateNeed, takesOnline } from './tls/certificates.ts';
export * from './topology.ts';
export type * from './types.ts';
export { enablesMechanism } from './users/mechanisms.ts';
export { oldestVersion, systemUsersHash, userHash } from './users/users.ts';
export { activeOverride } from './windows.ts';
