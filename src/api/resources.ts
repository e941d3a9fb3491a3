/** The routes that all kinds share. */

import { z } from 'zod';
import { MIB } from '../base/units.ts';
import { KINDS } from '../model/kinds/registry.ts';
import { acceptLoss, DELETION_LOSSES, losses, WRITE_LOSSES } from './losses.ts';
import { type ApiObject, anyDocument, documentTypes, listOf, objectOf } from './objects.ts';
import { plan, warning } from './preview.ts';
import {
  choiceParameter,
  flagParameter,
  limit,
  lineParameter,
  routes,
  textParameter,
  timeParameter,
} from './route.ts';
import { component, integer, items, list, named, number, object, text } from './schema.ts';

const WATCH = {
  limit,
  watch: flagParameter('Stream changes as server-sent events'),
  resourceVersion: textParameter('Version to resume a watch from, like the Last-Event-ID header'),
};
const LIST = {
  limit,
  continue: textParameter('Continuation token from the previous page'),
  labelSelector: textParameter('Kubernetes label selector'),
  fieldSelector: textParameter('metadata.name=NAME: only this object'),
  watch: WATCH.watch,
  resourceVersion: WATCH.resourceVersion,
};
const MODES = ['validate', 'plan'] as const;
const dryRun = z.enum(MODES, 'must be validate or plan').optional().meta({
  description: 'Write nothing. validate: check the request; plan: also list the steps',
  enum: MODES,
});
const WRITE = {
  dryRun,
  deleteBackups: flagParameter(
    'true: confirm a change of spec.backup that deletes backups or restorable times',
  ),
  acceptLoss,
};
const writeQuery = (kind: string) =>
  (kind === 'MongoDB' ? WRITE : { dryRun, ...(kind === 'Restore' && { acceptLoss }) }) as typeof WRITE;
const IF_MATCH = { 'If-Match': 'Required resourceVersion, or * for any existing object' };
const keepBackups = flagParameter('true: leave the backup files on the storage');
const KEEP = {
  keepVolumes: flagParameter('Remove only the runtimes'),
  keepBackups,
  deleteBackups: flagParameter('true: also delete the backups and the saved oplog, which stay by default'),
};

const UNDO = { discardUndo: flagParameter('true: also delete the replaced data that an undo needs') };
const LOSSES = { dryRun, acceptLoss };
const DELETION_QUERIES: Readonly<Record<string, Partial<typeof KEEP & typeof UNDO & typeof LOSSES>>> = {
  MongoDB: { ...KEEP, ...LOSSES },
  Backup: { keepBackups, ...LOSSES },
  Restore: { ...UNDO, ...LOSSES },
};

const DELETES: Readonly<Record<string, string>> = {
  MongoDB: ' and its data, unless keepVolumes is set',
  Rehearsal: '; an unfinished one is cancelled',
  Operation: '; an unfinished one is cancelled first',
};

/** 1,000 nodes with 90 virtual disks each take 2 MB; the store accepts 4 MB. */
const TOPOLOGY_LIMIT = 5 * MIB;

const journalEntry = named('JournalEntry', {
  id: text,
  clusterUid: text,
  step: text,
  target: text,
  reason: text,
  epoch: integer,
  at: number.describe('Milliseconds since the epoch.'),
  detail: z.unknown(),
  heldBack: number.exactOptional().describe('Milliseconds that the step waited for a lock or window.'),
  outcome: object({
    id: text,
    at: number,
    kind: z.enum(['done', 'failed', 'unknown', 'superseded']),
    message: text,
  }).nullable(),
});

const applied = object({
  outcome: z.enum(['created', 'configured', 'unchanged']),
  name: object({ kind: text, namespace: text, name: text }).nullable(),
  objects: list(z.union(KINDS.map(({ kind }) => objectOf(kind)))),
  warnings: list(warning),
  losses,
  deletes: text
    .optional()
    .describe('The backups and times that retention deletes after the change, unless that is confirmed.'),
});

const events = {
  tag: 'Event',
  summary: 'List or watch events, oldest first',
  role: 'viewer',
  query: {
    ...WATCH,
    type: choiceParameter(['Normal', 'Warning']),
    reason: lineParameter.describe('Only this reason, such as PrimaryElected'),
    since: timeParameter.describe('Earliest time (RFC 3339)'),
    until: timeParameter.describe('Only events before this time (RFC 3339)'),
  },
  responses: { 200: ['Events', listOf('Event')] },
} as const;

export const RESOURCES = routes('documents', {
  apply: {
    route: 'POST apply',
    summary: 'Create or update an object of any supported API version',
    loses: [...new Set(Object.values(WRITE_LOSSES).flat())],
    role: 'operator',
    scope: 'handler',
    query: { namespace: textParameter('Default namespace'), ...WRITE },
    body: anyDocument.describe(
      'One document. A dry run also accepts {"document": …, "pendingSecrets": […]}, and then sees those Secret documents as if they were stored. The BackupStorages in an additional "pendingStorages" count for the password that snapshots need.',
    ),
    documentTypes,
    responses: { 200: ['The outcome, or the plan', z.union([applied, plan])] },
  },
  listAllEvent: { ...events, route: 'GET events', scope: 'handler' },
  listEvent: { ...events, route: 'GET namespaces/{ns}/events' },
});

/** The routes of all objects of a kind. */
export function collectionRoutes<Kind extends string, Plural extends string>(kind: Kind, plural: Plural) {
  const summary = `List or watch ${kind} objects`;
  const listing = {
    role: 'viewer',
    query: LIST,
    responses: { 200: ['One page, or a stream of events', listOf(kind)] },
  } as const;
  return routes(kind, {
    listAll: { ...listing, route: `GET ${plural}`, id: `listAll${kind}`, summary, scope: 'handler' },
    list: {
      ...listing,
      route: `GET namespaces/{ns}/${plural}`,
      id: `list${kind}`,
      summary: `${summary} of a namespace`,
    },
    create: {
      route: `POST namespaces/{ns}/${plural}`,
      id: `create${kind}`,
      summary:
        kind === 'Operation' ? 'Create an operation; the name is generated if omitted' : `Create a ${kind}`,
      loses: WRITE_LOSSES[kind] ?? [],
      role: 'operator',
      query: writeQuery(kind),
      body: component<unknown>(kind),
      documentTypes,
      responses: {
        200: ['Dry-run result', z.union([objectOf(kind), plan])],
        201: ['Created', objectOf(kind)],
      },
    },
  });
}

/** The routes of one object. A cluster-scoped kind has them with and without a namespace, for uniform clients. */
export function objectRoutes<Kind extends string, Path extends string>(kind: Kind, path: Path) {
  const suffix = path.includes('{ns}') ? '' : 'ByName';
  const updated = ['Updated or unchanged, or the plan', z.union([objectOf(kind), plan])] as const;
  return routes(kind, {
    read: {
      route: `GET ${path}`,
      id: `read${kind}${suffix}`,
      summary: `Get a ${kind}; its resourceVersion is the ETag`,
      role: 'viewer',
      headers: { 'If-None-Match': 'Return 304 if this ETag is current' },
      responses: { 200: [kind, objectOf(kind)], 304: ['Unchanged'] },
    },
    status: {
      route: `GET ${path}/status`,
      id: `read${kind}Status${suffix}`,
      summary: `Get the status of a ${kind}`,
      role: 'viewer',
      responses: { 200: ['Status', component<NonNullable<ApiObject<Kind>['status']>>(`${kind}Status`)] },
    },
    events: {
      ...events,
      route: `GET ${path}/events`,
      id: `list${kind}Events${suffix}`,
      tag: kind,
      summary: `List or watch the events of a ${kind}, oldest first`,
    },
    journal: {
      route: `GET ${path}/operations`,
      id: `list${kind}Operations${suffix}`,
      summary: `List the journalled steps of a ${kind}, oldest first`,
      role: 'viewer',
      query: { limit },
      responses: { 200: ['Steps with intent, reason and outcome', items(journalEntry)] },
    },
    replace: {
      route: `PUT ${path}`,
      id: `replace${kind}${suffix}`,
      summary: `Create or replace a ${kind}; a given resourceVersion must be current`,
      loses: WRITE_LOSSES[kind] ?? [],
      role: 'operator',
      query: writeQuery(kind),
      headers: { ...IF_MATCH, 'If-None-Match': '*: only create' },
      body: component<unknown>(kind),
      documentTypes,
      bodyLimit: kind === 'Topology' ? TOPOLOGY_LIMIT : undefined,
      responses: { 200: updated, 201: ['Created', objectOf(kind)] },
    },
    patch: {
      route: `PATCH ${path}`,
      id: `patch${kind}${suffix}`,
      summary: `Update a ${kind} with a JSON merge patch (RFC 7386)`,
      loses: WRITE_LOSSES[kind] ?? [],
      role: 'operator',
      query: writeQuery(kind),
      headers: IF_MATCH,
      body: anyDocument,
      documentTypes: ['application/merge-patch+json'],
      responses: { 200: updated },
    },
    delete: {
      route: `DELETE ${path}`,
      id: `delete${kind}${suffix}`,
      summary: `Delete a ${kind}${DELETES[kind] ?? ''}`,
      loses: DELETION_LOSSES[kind] ?? [],
      role: 'operator',
      query: DELETION_QUERIES[kind] ?? {},
      headers: IF_MATCH,
      responses: {
        200: ['The losses, for a dry run', plan],
        202: ['In progress', objectOf(kind)],
        204: ['Gone'],
      },
    },
  });
}

/** The kind of each plural. A client that knows the kind only at run time passes the parameter `plural`. */
export interface Plurals {
  mongodb: 'MongoDB';
  mongodbusers: 'MongoDBUser';
  backupstorages: 'BackupStorage';
  backups: 'Backup';
  restores: 'Restore';
  restoredrills: 'RestoreDrill';
  rehearsals: 'Rehearsal';
  maintenancetasks: 'MaintenanceTask';
  topologies: 'Topology';
  hosts: 'Host';
  operations: 'Operation';
  '{plural}': string;
}

export type KindRoutes<Plural = keyof Plurals> = Plural extends keyof Plurals
  ?
      | ReturnType<typeof collectionRoutes<Plurals[Plural], Plural>>
      | ReturnType<typeof objectRoutes<Plurals[Plural], `namespaces/{ns}/${Plural}/{name}`>>
      | (Plural extends 'maintenancetasks' | 'topologies' | 'hosts' | '{plural}'
          ? ReturnType<typeof objectRoutes<Plurals[Plural], `${Plural}/{name}`>>
          : never)
  : never;
