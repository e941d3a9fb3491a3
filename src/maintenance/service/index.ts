/**
 * The maintenance service. The engine calls `acquire` before it disrupts a member and `release` afterwards. Users'
 * tasks use `create`, `refresh`, `complete` and `drop`.
 */

export type { FleetSource } from './ports.ts';
export { MaintenanceService, type MaintenanceServiceOptions } from './service.ts';
export { FLEET_KINDS, InformerFleet, partName } from './source.ts';
export { TASK_KIND } from './taskStore.ts';
export type { HostView, NodeView } from './views.ts';
