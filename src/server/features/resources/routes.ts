/** The routes that all kinds share. */

import { MIB } from '../../../base/units.ts';
import { KINDS, type KindInfo } from '../../../model/index.ts';
import type { ApiDeps } from '../../deps.ts';
import { ref } from '../../http/openapi.ts';
import { limitOf, PAGE_LIMIT, type Parameter, query, type Route } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { backupImportRoutes } from '../backups/service.ts';
import { cancelRoutes } from '../operations/routes.ts';
import { cancelOperation, createOperation } from '../operations/service.ts';
import { apply, etag, keyOfCall, list, listEvents, patch, read, remove, store, view } from './handlers.ts';

const header = (name: string, description: string): Parameter => ({
  name,
  in: 'header',
  description,
  schema: { type: 'string' },
});

const LIMIT = query('limit', 'Maximum items per page', { type: 'integer', minimum: 1, maximum: PAGE_LIMIT });
const WATCH = [
  query('watch', 'Stream changes as server-sent events', { type: 'boolean' }),
  query('resourceVersion', 'Version to resume a watch from, like the Last-Event-ID header'),
];
const LIST = [
  LIMIT,
  query('continue', 'Continuation token from the previous page'),
  query('labelSelector', 'Kubernetes label selector'),
  query('fieldSelector', 'metadata.name=NAME: only this object'),
  ...WATCH,
];
const DRY_RUN = query('dryRun', 'Write nothing. validate: check the request; plan: also list the steps', {
  type: 'string',
  enum: ['validate', 'plan'],
});
const KEEP_BACKUPS = query('keepBackups', 'true: leave the backup files on the storage', { type: 'boolean' });
const IF_MATCH = header('If-Match', 'Required resourceVersion, or * for any existing object');
export const DOCUMENT_TYPES = ['application/json', 'application/yaml'];

/** 1,000 nodes with 90 virtual disks each take 2 MB; the store accepts 4 MB. */
const TOPOLOGY_LIMIT = 5 * MIB;

export const objectRoutes = (deps: ApiDeps): readonly Route[] => [
  applyRoute(deps),
  ...cancelRoutes(deps),
  ...backupImportRoutes(deps),
  ...KINDS.flatMap((info) =>
    (info.kind === 'Event' ? eventRoutes(deps, info) : kindRoutes(deps, info)).map((route) =>
      withScope(route, info),
    ),
  ),
];

/** The namespace in the path of a cluster-scoped kind grants nothing. Lists across namespaces are filtered. */
function withScope(route: Route, { kind, scope }: KindInfo): Route {
  if (scope === 'cluster') return { ...route, scope };
  return route.id === `listAll${kind}` ? { ...route, scope: 'handler' } : route;
}

// ── apply ──────────────────────────────────────────────────────────────────────────────────────────────────────────

const applyRoute = (deps: ApiDeps): Route => ({
  method: 'POST',
  path: '/api/v1/apply',
  id: 'apply',
  tag: 'documents',
  summary: 'Create or update an object of any supported API version',
  role: 'operator',
  scope: 'handler',
  parameters: [query('namespace', 'Default namespace'), DRY_RUN],
  body: {
    schema: {
      type: 'object',
      description:
        'One document. A dry run also accepts {"document": …, "pendingSecrets": […]}, and then sees those Secret documents as if they were stored.',
    },
    types: DOCUMENT_TYPES,
    required: true,
  },
  answers: { 200: { description: 'The outcome (created, configured or unchanged), or the plan' } },
  handle: (call) => apply(deps, call),
});

// ── one kind ───────────────────────────────────────────────────────────────────────────────────────────────────────

function kindRoutes(deps: ApiDeps, info: KindInfo): readonly Route[] {
  const { kind, plural } = info;
  const collection = `/api/v1/namespaces/{ns}/${plural}`;
  const all = `/api/v1/${plural}`;
  const routes = [
    listRoute(deps, info, all, 'All'),
    listRoute(deps, info, collection, ''),
    ...oneRoutes(deps, info, `${collection}/{name}`, ''),
    // Cluster-scoped kinds are also served under a namespace, for uniform clients.
    ...(info.scope === 'cluster' ? oneRoutes(deps, info, `${all}/{name}`, 'ByName') : []),
  ];
  if (info.kind === 'Operation') return [...routes, ...operationRoutes(deps, info)];
  if (info.readOnly) return routes;
  const create: Route = {
    method: 'POST',
    path: collection,
    id: `create${kind}`,
    tag: kind,
    summary: `Create a ${kind}`,
    role: 'operator',
    parameters: [DRY_RUN],
    body: { schema: ref(kind), types: DOCUMENT_TYPES, required: true },
    answers: {
      201: { description: 'Created', schema: ref(kind) },
      200: { description: 'Dry-run result' },
    },
    handle: (call) => store(deps, call, info, { absent: 'create' }),
  };
  return [...routes, create];
}

function listRoute(deps: ApiDeps, info: KindInfo, path: string, suffix: string): Route {
  return {
    method: 'GET',
    path,
    id: `list${suffix}${info.kind}`,
    tag: info.kind,
    summary: `List or watch ${info.kind} objects${suffix === '' ? ' of a namespace' : ''}`,
    role: 'viewer',
    parameters: LIST,
    answers: { 200: { description: 'One page, or a stream of events', schema: ref(`${info.kind}List`) } },
    handle: (call) => list(deps, call, info),
  };
}

function oneRoutes(deps: ApiDeps, info: KindInfo, path: string, suffix: string): readonly Route[] {
  const { kind } = info;
  const base = { tag: kind, role: 'viewer' as const };
  const one: Route = {
    ...base,
    method: 'GET',
    path,
    id: `read${kind}${suffix}`,
    summary: `Get a ${kind}; its resourceVersion is the ETag`,
    parameters: [header('If-None-Match', 'Return 304 if this ETag is current')],
    answers: { 200: { description: kind, schema: ref(kind) }, 304: { description: 'Unchanged' } },
    handle: (call) => read(deps, call, info),
  };
  const status: Route = {
    ...base,
    method: 'GET',
    path: `${path}/status`,
    id: `read${kind}Status${suffix}`,
    summary: `Get the status of a ${kind}`,
    answers: { 200: { description: 'Status' } },
    handle: async (call) => view(deps, await getObject(deps, keyOfCall(call, info)))['status'] ?? {},
  };
  const events: Route = {
    ...base,
    method: 'GET',
    path: `${path}/events`,
    id: `list${kind}Events${suffix}`,
    summary: `List or watch the events of a ${kind}, oldest first`,
    parameters: [LIMIT, ...WATCH],
    answers: { 200: { description: 'Events', schema: ref('EventList') } },
    handle: async (call) => {
      const { metadata } = await getObject(deps, keyOfCall(call, info));
      return listEvents(deps, call, { namespace: metadata.namespace, uid: metadata.uid });
    },
  };
  const operations: Route = {
    ...base,
    method: 'GET',
    path: `${path}/operations`,
    id: `list${kind}Operations${suffix}`,
    summary: `List the journalled steps of a ${kind}, oldest first`,
    parameters: [LIMIT],
    answers: { 200: { description: 'Steps with intent, reason and outcome' } },
    handle: async (call) => {
      const { metadata } = await getObject(deps, keyOfCall(call, info));
      return { items: await deps.store.journal({ clusterUid: metadata.uid, limit: limitOf(call) }) };
    },
  };
  const looks = [one, status, events, operations];
  if (info.kind === 'Operation') return [...looks, deleteRoute(deps, info, path, suffix)];
  return info.readOnly ? looks : [...looks, ...changeRoutes(deps, info, path, suffix)];
}

function changeRoutes(deps: ApiDeps, info: KindInfo, path: string, suffix: string): readonly Route[] {
  const { kind } = info;
  const base = { tag: kind, role: 'operator' as const, path };
  const done = { 200: { description: 'Updated or unchanged', schema: ref(kind) } };
  return [
    {
      ...base,
      method: 'PUT',
      ...(kind === 'Topology' ? { bodyLimit: TOPOLOGY_LIMIT } : {}),
      id: `replace${kind}${suffix}`,
      summary: `Create or replace a ${kind}; a given resourceVersion must be current`,
      parameters: [DRY_RUN, IF_MATCH, header('If-None-Match', '*: only create')],
      body: { schema: ref(kind), types: DOCUMENT_TYPES, required: true },
      answers: { ...done, 201: { description: 'Created', schema: ref(kind) } },
      handle: (call) =>
        store(deps, call, info, {
          replace: true,
          ifMatch: etag(call.header('if-match')),
          absent: call.header('if-none-match')?.trim() === '*' ? 'if-none-match' : undefined,
        }),
    },
    {
      ...base,
      method: 'PATCH',
      id: `patch${kind}${suffix}`,
      summary: `Update a ${kind} with a JSON merge patch (RFC 7386)`,
      parameters: [DRY_RUN, IF_MATCH],
      body: { schema: { type: 'object' }, types: ['application/merge-patch+json'], required: true },
      answers: done,
      handle: (call) => patch(deps, call, info),
    },
    deleteRoute(deps, info, path, suffix),
  ];
}

const DELETES: Readonly<Record<string, string>> = {
  MongoDB: ' and its data, unless keepVolumes is set',
  Rehearsal: '; an unfinished one is cancelled',
  Operation: '; an unfinished one is cancelled first',
};

const deleteRoute = (deps: ApiDeps, info: KindInfo, path: string, suffix: string): Route => ({
  tag: info.kind,
  role: 'operator',
  path,
  method: 'DELETE',
  id: `delete${info.kind}${suffix}`,
  summary: `Delete a ${info.kind}${DELETES[info.kind] ?? ''}`,
  parameters:
    info.kind === 'MongoDB'
      ? [IF_MATCH, query('keepVolumes', 'Remove only the runtimes', { type: 'boolean' }), KEEP_BACKUPS]
      : [IF_MATCH, ...(info.kind === 'Backup' ? [KEEP_BACKUPS] : [])],
  answers: { 202: { description: 'In progress', schema: ref(info.kind) }, 204: { description: 'Gone' } },
  handle: (call) => remove(deps, call, info),
});

// ── operations ─────────────────────────────────────────────────────────────────────────────────────────────────────

function operationRoutes(deps: ApiDeps, { kind, plural }: KindInfo): readonly Route[] {
  const collection = `/api/v1/namespaces/{ns}/${plural}`;
  return [
    {
      method: 'POST',
      path: collection,
      id: `create${kind}`,
      tag: kind,
      summary: 'Create an operation; the name is generated if omitted',
      role: 'operator',
      parameters: [DRY_RUN],
      body: { schema: ref(kind), types: DOCUMENT_TYPES, required: true },
      answers: {
        201: { description: 'Created', schema: ref(kind) },
        200: { description: 'Dry-run result' },
      },
      handle: (call) => createOperation(deps, call),
    },
    {
      method: 'POST',
      path: `${collection}/{name}/cancel`,
      id: `cancel${kind}`,
      tag: kind,
      summary: 'Cancel an unfinished operation at the next safe point',
      role: 'operator',
      answers: { 202: { description: 'Cancellation requested', schema: ref(kind) } },
      handle: (call) => cancelOperation(deps, call),
    },
  ];
}

// ── events ─────────────────────────────────────────────────────────────────────────────────────────────────────────

const eventRoutes = (deps: ApiDeps, info: KindInfo): readonly Route[] =>
  [`/api/v1/${info.plural}`, `/api/v1/namespaces/{ns}/${info.plural}`].map((path, index) => ({
    method: 'GET',
    path,
    id: index === 0 ? 'listAllEvent' : 'listEvent',
    tag: info.kind,
    summary: 'List or watch events, oldest first',
    role: 'viewer',
    parameters: [LIMIT, ...WATCH],
    answers: { 200: { description: 'Events', schema: ref('EventList') } },
    handle: (call) => listEvents(deps, call, { namespace: call.param('ns') || undefined }),
  }));
