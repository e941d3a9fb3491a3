/**
 * Belay's additions to the Ops Manager API, which the operator calls. Paths are relative to /groups/PROJECT_ID/. A read-only API
 * key has the role `viewer`.
 */

import { z } from 'zod';
import { drillSummarySchema } from '../model/kinds/drill.ts';
import { podHostnameText } from '../model/kinds/kubernetes.ts';
import { dataSourceSchema } from '../model/kinds/mongodbParts.ts';
import { cancelSchema, KUBERNETES_OPERATIONS } from '../model/kinds/operation.ts';
import { risksSchema } from '../model/kinds/risk.ts';
import { storageSourceSchema } from '../model/kinds/storageSource.ts';
import { type DeepReadonly, labelText, someText } from '../model/schema/fields.ts';
import { automationStatusSchema } from './automationStatus.ts';
import type { Contract } from './client.ts';
import { discoveryReport, discoveryRequest } from './external.ts';
import { acceptLoss, DELETION_LOSSES, WRITE_LOSSES } from './losses.ts';
import { objectOf } from './objects.ts';
import type { Values } from './rest.ts';
import { choiceParameter, routes, textParameter } from './route.ts';
import { flag, integer, list, number, object, text } from './schema.ts';

/** The model's types are read-only at every level. */
const fromModel = <T>(schema: z.ZodType<T>): z.ZodType<DeepReadonly<T>> =>
  schema as z.ZodType<DeepReadonly<T>>;

export const disruptionRequest = z.object({
  cause: z.enum(['eviction', 'update']),
  dryRun: z.boolean().default(false),
  pods: z
    .array(
      z.object({
        hostname: podHostnameText(),
        uid: labelText('0b1c7e52-5d0a-4a39-9d0e-3f6a1c2b4d5e'),
        failsProbe: z.boolean().optional().describe('The kubelet finds the running container not ready.'),
      }),
    )
    .max(1000),
});
export type DisruptionRequest = z.output<typeof disruptionRequest>;

const grant = object({
  granted: list(text).describe('The uids of the pods that may be deleted now.'),
  hanging: list(text)
    .exactOptional()
    .describe('Those of them whose members hang, and may not stop by themselves.'),
  reason: text.exactOptional(),
  message: text.exactOptional(),
  retryAfterSeconds: number.exactOptional(),
});
export type DisruptionReply = z.output<typeof grant>;

export const jobSchema = z.object({ spec: z.record(z.string(), z.unknown()).default({}) });
export const storageSchema = jobSchema.extend({
  credentials: z.strictObject({ accessKeyId: someText(), secretAccessKey: someText() }).optional(),
  /** The key of a storage of type Azure, GCS or SFTP. */
  credential: someText().optional(),
  /** The password encrypts the snapshots. */
  password: someText().optional(),
  passwordChange: z
    .enum(['Keep', 'Replace'])
    .optional()
    .describe(
      'By default, a password that does not open the existing backups is refused. Keep applies the rest with the stored password. Replace stores the given one anyway.',
    ),
});

const storedBackup = object({
  name: text,
  originalName: text.optional(),
  database: text.optional(),
  directory: text.optional(),
  type: text,
  version: text.optional(),
  shardCount: integer.optional(),
  sizeBytes: number.optional(),
  restoreTo: text,
  restorableUntil: text.optional(),
  problem: text.optional(),
});

/** The routes of the objects that mirror the operator's custom resources. */
export function projectObjectRoutes<Kind extends string, Body extends z.ZodType>(kind: Kind, body: Body) {
  const path = `belay/${kind.toLowerCase() as Lowercase<Kind>}s/{name}` as const;
  const responses = { 200: [kind, objectOf(kind)] } as const;
  return routes(kind, {
    get: { route: `GET ${path}`, id: `get${kind}`, summary: `Get a ${kind}`, role: 'viewer', responses },
    put: {
      route: `PUT ${path}`,
      id: kind === 'Operation' ? 'createOperation' : `apply${kind}`,
      summary: `Store a ${kind}`,
      loses: WRITE_LOSSES[kind] ?? [],
      role: 'operator',
      body,
      responses,
    },
    delete: {
      route: `DELETE ${path}`,
      id: `delete${kind}`,
      summary: `Delete a ${kind}`,
      loses: DELETION_LOSSES[kind] ?? [],
      role: 'operator',
      query: {
        keepFiles: choiceParameter(['true', 'false']),
        discardUndo: choiceParameter(['true', 'false']),
        acceptLoss,
      },
      responses: { ...responses, 204: ['Gone'] },
    },
  });
}

export const PROJECT_OPERATIONS = projectObjectRoutes(
  'Operation',
  z.object({ spec: z.looseObject({ type: z.enum(KUBERNETES_OPERATIONS) }) }),
);

export const PROJECT = routes('Project', {
  getAutomationStatus: {
    route: 'GET automationStatus',
    summary: 'Get the progress toward the automation config',
    role: 'viewer',
    responses: { 200: ['The status', fromModel(automationStatusSchema)] },
  },
  cancel: {
    route: 'POST belay/cancellations',
    summary: 'Cancel an operation or a backup',
    loses: [],
    role: 'operator',
    body: cancelSchema,
    responses: {
      200: ['Requested', object({ status: object({ state: text, finishedAt: text, message: text }) })],
    },
  },
  getDrillStatus: {
    route: 'GET belay/drillStatus',
    summary: 'Get the results of drills, and the drill that needs a scratch database',
    role: 'viewer',
    responses: {
      200: [
        'Drills',
        object({
          summary: fromModel(drillSummarySchema).optional(),
          active: objectOf('RestoreDrill').optional(),
        }),
      ],
    },
  },
  listBackupStorageContents: {
    route: 'GET belay/backupstorages/{name}/contents',
    summary: 'List the backups on a storage',
    role: 'viewer',
    query: { revision: textParameter('Another value discards the cached listing') },
    responses: { 200: ['The newest backups', object({ totalCount: integer, results: list(storedBackup) })] },
  },
  resolveDataSource: {
    route: 'POST belay/dataSource',
    summary: 'Choose and import the backup that a new database starts from',
    loses: ['writes'],
    role: 'operator',
    polled: true,
    query: {
      emptyVolumes: textParameter('true: the volumes of the existing database are empty'),
      acceptLoss,
    },
    body: storageSourceSchema.required({ database: true }),
    responses: { 200: ['The source', object({ dataSource: fromModel(dataSourceSchema).nullable() })] },
  },
  discoverReplicaSet: {
    route: 'POST belay/discoveries',
    summary: 'Inspect the replica set of spec.adoption, before its pods are created',
    loses: [],
    role: 'operator',
    polled: true,
    body: discoveryRequest,
    responses: { 200: ['The report', discoveryReport] },
  },
  grantDisruption: {
    route: 'POST belay/disruptions',
    summary: 'Ask before pods are deleted or evicted',
    loses: [],
    role: 'operator',
    polled: true,
    body: disruptionRequest,
    responses: { 200: ['The decision', grant] },
  },
  reportRisks: {
    route: 'PUT belay/risks',
    summary: 'Report the risks seen in Kubernetes, for warnings and notifications',
    loses: [],
    role: 'operator',
    body: z.object({
      risks: risksSchema,
      placement: risksSchema.optional(),
      upgradeRisks: risksSchema.optional(),
    }),
    responses: { 204: ['Stored'] },
  },
  exportRecoveryRecord: {
    route: 'GET belay/recoveryRecord',
    summary: 'Export the recovery record',
    role: 'operator',
    audit: 'secret-read',
    query: { known: textParameter('The version that the caller has') },
    responses: { 200: ['The record', object({ version: text, record: text })], 204: ['No newer record'] },
  },
});

export const IMPORT_RECORD = {
  route: 'POST /belay/recoveryRecords',
  summary: 'Recreate a project from its recovery record',
  loses: [],
  role: 'operator',
  body: z.strictObject({ record: text }),
  responses: { 200: ['The project', object({ id: text, imported: flag })] },
} as const;

type JobRoutes<Kind> = Kind extends string
  ? ReturnType<typeof projectObjectRoutes<Kind, typeof jobSchema>>
  : never;
type StorageRoutes = ReturnType<typeof projectObjectRoutes<'BackupStorage', typeof storageSchema>>;

export type OpsManager = Contract<
  | Values<
      | typeof PROJECT
      | typeof PROJECT_OPERATIONS
      | StorageRoutes
      | JobRoutes<'Backup' | 'Restore' | 'RestoreDrill'>
    >
  | typeof IMPORT_RECORD
>;
