/**
 * The maintenance service. The engine calls `acquire` before it disrupts a member and `release` afterwards. Users'
 * tasks use `create`, `refresh`, `complete` and `drop`.
 */

export { MaintenanceService } from './service.ts';
export { FLEET_KINDS, InformerFleet } from './source.ts';
export type { HostView, NodeView } from './views.ts';
