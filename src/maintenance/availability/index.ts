/**
 * The pure part of the maintenance service. A `Fleet` has the components and their health, and a `LockManager` grants
 * locks on them. Users' tasks go through `createTask`, `refreshTask`, `completeActions` and `dropTask`; Belay's own
 * steps through `admitMember` and `releaseMember`. `maintenance/service` adds persistence.
 */
export {
  type Admission,
  admitMember,
  ENGINE_OWNER,
  holdOf,
  isInternal,
  isSameRequest,
  memberKey,
  releaseMember,
} from './admit.ts';
export { BELAY_BEHAVIOUR, type Compat, YDB_BEHAVIOUR } from './compat.ts';
export { confirmedPart } from './confirmed.ts';
export * from './documents.ts';
export { Fleet, type Item } from './fleet.ts';
export * from './fleetSpec.ts';
export * from './limits.ts';
export { LockManager, type LockManagerOptions } from './lockManager.ts';
export { entryName } from './locks.ts';
export * from './managed.ts';
export { memberIds } from './memberIds.ts';
export { forceHelps } from './reasons.ts';
export { numberOf, type RequestInput } from './requests.ts';
export { itemsOf, resolve } from './resolve.ts';
export { namesText } from './rules/context.ts';
export { refreshDeadline } from './staleness.ts';
export { canStepDown, type RequestedStepDown } from './stepDown.ts';
export * from './tasks.ts';
export * from './topology.ts';
export { topologyStatus } from './topologyConditions.ts';
export * from './types.ts';
