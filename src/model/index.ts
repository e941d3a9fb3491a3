/** The language: kinds, one schema each, and everything derived from it. Pure: no I/O, no clock, no Node types. */

export {
  KEPT_FIELDS_ANNOTATION,
  keptFields,
  ORIGIN_ANNOTATION,
  type ReportEntry,
} from './convert/conversion.ts';
export type { SecretDocument } from './convert/kubernetes.ts';
export { convertMongodbCom, MONGODB_COM } from './convert/mongodbCom.ts';
export * from './input/yaml.ts';
export * from './kinds/backup.ts';
export * from './kinds/event.ts';
export * from './kinds/host.ts';
export * from './kinds/maintenance.ts';
export * from './kinds/mongodb.ts';
export type {
  BackupPolicy,
  DataAccess,
  DataSource,
  Maintenance,
  MaintenanceWindow,
  Placement,
} from './kinds/mongodbParts.ts';
export { MAX_SET_NAME_LENGTH, MAX_SHARDED_NAME_LENGTH, NO_ARBITERS } from './kinds/mongodbRules.ts';
export * from './kinds/mongodbStatus.ts';
export * from './kinds/operation.ts';
export * from './kinds/registry.ts';
export { inheritanceOrder } from './kinds/roleRules.ts';
export * from './kinds/security.ts';
export { MAX_SHARDS } from './kinds/shards.ts';
export { healthProblems, START_AHEAD, startProblems } from './kinds/topologyRules.ts';
export * from './kinds/user.ts';
export * from './mongodb/builds.ts';
export * from './mongodb/catalog.ts';
export * from './mongodb/managedKeys.ts';
export * from './mongodb/series.ts';
export * from './reference/explain.ts';
export * from './reference/jsonSchema.ts';
export * from './reference/reference.ts';
export { type DeepReadonly, lineText } from './schema/fields.ts';
export * from './schema/meta.ts';
export * from './schema/network.ts';
export type { Warning } from './schema/problems.ts';
export { problemsFromIssues } from './schema/problems.ts';
export * from './schema/quantity.ts';
export { redact, redactText } from './schema/redact.ts';
export * from './schema/schedule.ts';
export * from './validate.ts';
