import type { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { type Rehearsal, rehearsalSchema } from './rehearsal.ts';
// A module can be augmented only if it is part of the program.
import '../../base/objectTypes.ts';
import { envelope } from '../schema/envelope.ts';
import type { Loose } from '../schema/paths.ts';
import type { Warning } from '../schema/problems.ts';
import { type Backup, backupObjectSchema } from './backup.ts';
import { backupRules, backupStorageRules } from './backupRules.ts';
import { type BackupStorage, backupStorageSchema } from './backupStorage.ts';
import { type RestoreDrill, restoreDrillSchema } from './drill.ts';
import { type BelayEvent, eventSchema } from './event.ts';
import { type Host, hostSchema } from './host.ts';
import { isNamed, KIND_NAMES, type KindName } from './kindNames.ts';
import { type MaintenanceTask, maintenanceTaskSchema, type Topology, topologySchema } from './maintenance.ts';
import { anyMongodbSpecSchema, type MongoDB, mongodbSchema } from './mongodb.ts';
import { changeProblems as mongodbChanges } from './mongodbChange.ts';
import { newFcvProblems } from './mongodbFcv.ts';
import { explainMongodbField, mongodbInputSchema, mongodbRules } from './mongodbRules.ts';
import { type Operation, operationSchema } from './operation.ts';
import { fixedSpec, hostRules, taskRules, userChanges } from './otherRules.ts';
import { type Restore, restoreSchema } from './restore.ts';
import { restoreRules } from './restoreRules.ts';
import { topologyRules } from './topologyRules.ts';
import { type MongoDBUser, mongodbUserSchema } from './user.ts';
import { userRules } from './userRules.ts';

/** What rules about several fields found. */
export interface Findings {
  readonly problems: readonly Problem[];
  readonly warnings: readonly Warning[];
}

/** A kind of object: names, schema and rules. The one table behind REST paths, CLI arguments and documents. */
export interface KindInfo extends KindName {
  /** Written by the server only; documents of this kind are refused by apply. */
  readonly readOnly: boolean;
  readonly description: string;
  readonly schema: z.ZodType;
  /** Schema for checking a document, when it depends on the document (`spec.type`). */
  readonly inputSchema?: (document: Loose) => z.ZodType;
  /** Rules about several fields; must cope with documents whose single fields are wrong. */
  readonly rules?: (document: Loose) => Findings;
  /** Rules about a new object, which say nothing about one that is there. */
  readonly creation?: (document: Loose) => readonly Problem[];
  /** Rules about a change of an existing object. */
  readonly changes?: (before: Loose, after: Loose) => Findings;
  readonly explainUnknown?: (
    path: readonly PropertyKey[],
    name: string,
    document: Loose,
  ) => string | undefined;
}

/** All kinds, the important ones first. */
export const KINDS: readonly KindInfo[] = [
  {
    ...KIND_NAMES.MongoDB,
    readOnly: false,
    description: 'A database: standalone, replica set or sharded cluster.',
    schema: mongodbSchema,
    inputSchema: mongodbInputSchema,
    rules: mongodbRules,
    creation: newFcvProblems,
    changes: mongodbChanges,
    explainUnknown: explainMongodbField,
  },
  {
    ...KIND_NAMES.MongoDBUser,
    readOnly: false,
    description: 'A database user.',
    schema: mongodbUserSchema,
    rules: userRules,
    changes: userChanges,
  },
  {
    ...KIND_NAMES.BackupStorage,
    readOnly: false,
    description: 'A storage location for backups.',
    schema: backupStorageSchema,
    rules: backupStorageRules,
  },
  {
    ...KIND_NAMES.Backup,
    readOnly: false,
    description: 'A backup of a database.',
    schema: backupObjectSchema,
    rules: backupRules,
    changes: fixedSpec,
  },
  {
    ...KIND_NAMES.Restore,
    readOnly: false,
    description: 'A request to restore a database from a backup, replacing its data.',
    schema: restoreSchema,
    rules: restoreRules,
    changes: fixedSpec,
  },
  {
    ...KIND_NAMES.RestoreDrill,
    readOnly: false,
    description: 'A test restore of a backup into a scratch database.',
    schema: restoreDrillSchema,
    changes: fixedSpec,
  },
  {
    ...KIND_NAMES.Rehearsal,
    readOnly: false,
    description: 'A test of an upgrade or an index change on a copy of a database, with sampled commands.',
    schema: rehearsalSchema,
    changes: fixedSpec,
  },
  {
    ...KIND_NAMES.MaintenanceTask,
    readOnly: false,
    description: 'A request to take hosts, nodes or disks out of service temporarily.',
    schema: maintenanceTaskSchema,
    rules: taskRules,
    changes: fixedSpec,
  },
  {
    ...KIND_NAMES.Topology,
    readOnly: false,
    description: 'An external cluster whose maintenance Belay coordinates.',
    schema: topologySchema,
    rules: topologyRules,
  },
  {
    ...KIND_NAMES.Host,
    readOnly: false,
    description: 'A machine that runs an agent.',
    schema: hostSchema,
    rules: hostRules,
  },
  {
    ...KIND_NAMES.Operation,
    readOnly: true,
    description: 'A requested operation, such as a restart, and its progress.',
    schema: operationSchema,
  },
  {
    ...KIND_NAMES.Event,
    readOnly: true,
    description: 'A record of a change or problem in another object.',
    schema: eventSchema,
  },
];

/** Any object of this API. */
export type BelayObject =
  | MongoDB
  | MongoDBUser
  | BackupStorage
  | Backup
  | Restore
  | RestoreDrill
  | Rehearsal
  | MaintenanceTask
  | Topology
  | Host
  | Operation
  | BelayEvent;

type ApiObjectTypes = { [Each in BelayObject as Each['kind']]: Each };

declare module '../../base/objectTypes.ts' {
  interface ObjectTypes extends ApiObjectTypes {}
}

/** MongoDB with all fields of all types, for places that cannot have alternatives (CRDs). */
export const flatMongodbSchema = envelope('MongoDB', anyMongodbSpecSchema, mongodbSchema.shape.status);

export const findKind = (name: string): KindInfo | undefined => KINDS.find((info) => isNamed(info, name));
