/**
 * The maintenance service at run time. The engine asks `MaintenanceService.acquire` before it takes a member down and calls
 * `MaintenanceService.release` afterwards; people's tasks come in by `create`, `refresh`, `complete` and `drop`.
 */

export { TASK_KIND } from './ledger.ts';
export type { FleetSource } from './ports.ts';
export { MaintenanceService, type MaintenanceServiceOptions } from './service.ts';
export { FLEET_KINDS, InformerFleet, partName } from './source.ts';
export type { HostView, NodeView } from './views.ts';
