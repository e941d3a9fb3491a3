/** Turns a REST request into an audit record, which commits with the change and is complete before the response is sent. */

import type { FastifyReply, FastifyRequest } from 'fastify';
import { RELATED_KINDS } from '../../api/fleet.ts';
import type { Route } from '../../api/route.ts';
import { formatCount } from '../../base/units.ts';
import { isKind, type StoredObject } from '../../engine/store.ts';
import { isMap, isTransform, textAt } from '../../model/schema/paths.ts';
import type { PendingAudit } from '../../store/pendingAudit.ts';
import type { AuditEntry } from '../auth/auditLog.ts';
import type { ApiDeps } from '../deps.ts';
import { identityOf, isDryRun, isRead, namespaceOf } from './authorize.ts';

export interface AuditedRoute extends Route {
  readonly id: string;
  /** The kind of the object that the path names. It defaults to the tag. */
  readonly kind?: string;
}

type Note = Partial<AuditEntry> & { readonly skip?: boolean };

/** Top-level body fields and query parameters whose values are never secret. */
const RECORDED_FIELDS = new Set([
  'name',
  'role',
  'namespaces',
  'user',
  'host',
  'hosts',
  'ids',
  'duration',
  'step',
  'disabled',
  'keepVolumes',
  'keepBackups',
  'deleteBackups',
  'discardUndo',
  'acceptLoss',
]);
const DENIALS = new Set([401, 403, 429]);

const notes = new WeakMap<FastifyRequest, Note>();

/** Overrides fields of the request's record. `skip` omits the record, as for a write that changed nothing. */
export function noteAudit(request: FastifyRequest, note: Note): void {
  notes.set(request, { ...notes.get(request), ...note });
}

const pendingAudits = new WeakMap<FastifyRequest, PendingAudit>();

/** Runs the handler so that its first write commits the request's record. */
export async function withAudit(
  deps: ApiDeps,
  request: FastifyRequest,
  route: AuditedRoute,
  handle: () => unknown,
): Promise<unknown> {
  if (usualType(request, route) !== 'change') return handle();
  const { ns: namespace, name } = request.params as { readonly ns?: string; readonly name?: string };
  const kind = RELATED_KINDS.find((each) => each === (route.kind ?? route.tag));
  // The request may delete the object.
  if (kind && namespace && name)
    noteAudit(request, { regarding: regardingOf(await deps.store.get({ kind, namespace, name })) });
  const pending = deps.audit.begin(() => entryOf(request, route, 'change'), route.polled);
  pendingAudits.set(request, pending);
  return pending.during(handle);
}

export async function auditRequest(deps: ApiDeps, reply: FastifyReply, route: AuditedRoute): Promise<void> {
  const { request, statusCode } = reply;
  const { skip, type = typeOf(reply, route) } = notes.get(request) ?? {};
  if (type === 'none' || skip) return;
  // If recording fails, the error response passes through here again.
  noteAudit(request, { skip: true });
  if (type === 'change' && statusCode >= 400)
    noteAudit(request, { detail: `failed with status ${statusCode}; it may have taken effect` });
  await deps.audit.record(entryOf(request, route, type), pendingAudits.get(request));
}

function entryOf(request: FastifyRequest, route: AuditedRoute, type: AuditEntry['type']): AuditEntry {
  const { skip: _, ...note } = notes.get(request) ?? {};
  const identity = identityOf(request);
  const { name } = request.params as { readonly name?: string };
  return {
    api: 'rest',
    type,
    actor: identity?.name ?? null,
    credential: identity?.id,
    address: request.ip,
    action: route.id,
    namespace: namespaceOf(request, route),
    target: name === undefined ? request.url.split('?')[0] : `${route.kind ?? route.tag}/${name}`,
    detail: recordedFields(request),
    ...note,
  };
}

const usualType = (request: FastifyRequest, route: AuditedRoute): AuditEntry['type'] | 'none' =>
  route.audit ?? (isRead(request) || isDryRun(request, route) ? 'none' : 'change');

function typeOf({ request, statusCode }: FastifyReply, route: AuditedRoute): AuditEntry['type'] | 'none' {
  if (DENIALS.has(statusCode)) return 'denial';
  if (pendingAudits.get(request)?.committed) return 'change';
  const type = usualType(request, route);
  const uncertain = type === 'change' && statusCode >= 500 && identityOf(request) !== null;
  return statusCode < 400 || uncertain ? type : 'none';
}

/** A transform can name a person who has asked to be erased, and the log would keep that. */
const withoutSteps = (key: string, value: unknown): unknown =>
  isTransform(key, value) ? formatCount((value as readonly unknown[]).length, 'step') : value;

/** Formats fields as `name=value`. None of them may be secret. */
export const fieldsText = (fields: object): string =>
  Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [name, withoutSteps(name, value)])
    .map(
      ([name, value]) => `${name}=${typeof value === 'string' ? value : JSON.stringify(value, withoutSteps)}`,
    )
    .join(' ');

const recordedFields = ({ body, query }: FastifyRequest): string =>
  fieldsText(
    Object.fromEntries(
      [body, query]
        .flatMap((fields) => (isMap(fields) ? Object.entries(fields) : []))
        .filter(([name]) => RECORDED_FIELDS.has(name)),
    ),
  );

/** The database that a user, backup, restore or other object belongs to. */
export function regardingOf(object: StoredObject | null): string | null {
  const name = textAt(object, 'spec', 'mongodbResourceRef', 'name');
  return name === undefined ? null : `MongoDB/${name}`;
}

/** The database, source and options of a Restore or a clone. Empty for other objects. */
export function restoreDetail(object: StoredObject | null): string {
  if (isKind(object, 'MongoDB')) return fieldsText({ dataSource: object.spec.dataSource });
  if (!isKind(object, 'Restore')) return '';
  const {
    mongodbResourceRef: { name, namespace = object.metadata.namespace },
    namespaces,
    ...options
  } = object.spec;
  // The collections come last, because a long detail is cut off.
  return fieldsText({
    database: `${namespace}/${name}`,
    ...options,
    ...(namespaces.length > 0 && { namespaces }),
  });
}
