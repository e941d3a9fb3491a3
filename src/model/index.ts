/** The language: kinds, one schema each, and everything derived from it. Pure: no I/O, no clock, no Node types. */
export * from './builds.ts';
export * from './catalog.ts';
export {
  KEPT_FIELDS_ANNOTATION,
  keptFields,
  ORIGIN_ANNOTATION,
  type ReportEntry,
} from './convert/conversion.ts';
export type { SecretDocument } from './convert/kubernetes.ts';
export { convertMongodbCom, MONGODB_COM } from './convert/mongodbCom.ts';
export * from './explain.ts';
export { type DeepReadonly, lineText } from './fields.ts';
export * from './kinds/backup.ts';
export * from './kinds/event.ts';
export * from './kinds/host.ts';
export * from './kinds/maintenance.ts';
export * from './kinds/mongodb.ts';
export type {
  BackupPolicy,
  DataAccess,
  DataSource,
  Exposure,
  Maintenance,
  MaintenanceWindow,
  Placement,
} from './kinds/mongodbParts.ts';
export { MAX_SET_NAME_LENGTH, MAX_SHARDED_NAME_LENGTH, NO_ARBITERS } from './kinds/mongodbRules.ts';
export * from './kinds/mongodbStatus.ts';
export * from './kinds/operation.ts';
export { inheritanceOrder } from './kinds/roleRules.ts';
export * from './kinds/security.ts';
export { MAX_SHARDS } from './kinds/shards.ts';
export { healthProblems, START_AHEAD, startProblems } from './kinds/topologyRules.ts';
export * from './kinds/user.ts';
export * from './managedKeys.ts';
export * from './meta.ts';
export * from './network.ts';
export type { Warning } from './problems.ts';
export { problemsFromIssues } from './problems.ts';
export * from './quantity.ts';
export { redact, redactText } from './redact.ts';
export * from './reference.ts';
export * from './registry.ts';
export * from './schedule.ts';
export * from './schema.ts';
export * from './series.ts';
export * from './validate.ts';
export * from './yaml.ts';
