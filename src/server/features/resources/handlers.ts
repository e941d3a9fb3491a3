/** HTTP handlers for objects. */

import type { ApiList, ApiObject } from '../../../api/objects.ts';
import type { PlanAnswer } from '../../../api/preview.ts';
import type { collectionRoutes, objectRoutes, RESOURCES } from '../../../api/resources.ts';
import type { ResponseOf } from '../../../api/route.ts';
import { malformed, permanent } from '../../../base/error.ts';
import { lossProblem } from '../../../base/losses.ts';
import type { LossKind } from '../../../base/lossKinds.ts';
import { isKind, type ObjectKey, type StoredObject } from '../../../engine/store.ts';
import { DEFAULT_NAMESPACE, type KindInfo } from '../../../model/index.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { namespacesWith } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit, regardingOf, restoreDetail } from '../../http/auditRequest.ts';
import type { Call, CallOf } from '../../http/route.ts';
import { keyOf, withNamespace } from '../../objects/admission.ts';
import { deleteObject } from '../../objects/deletion.ts';
import { unconfirmedRetention } from '../../objects/losses.ts';
import { authorizeTarget, namespaceOfDocument } from '../../objects/namespaceAccess.ts';
import {
  type Applied,
  applyDocument,
  type Conditions,
  getObject,
  patchObject,
} from '../../objects/objects.ts';
import {
  presentEvent,
  presentHost,
  presentList,
  presentObject,
  presentTopology,
} from '../../objects/present.ts';
import { differences } from '../../objects/specChanges.ts';
import { withPendingSecrets } from '../preview/pendingSecrets.ts';
import { planDeletion, planDocument } from '../preview/planning.ts';
import { streamEvents, streamWatch } from './stream.ts';

type KindRoutes = ReturnType<typeof collectionRoutes> & ReturnType<typeof objectRoutes>;
type KindCall<Key extends keyof KindRoutes> = CallOf<KindRoutes[Key]>;
type WriteCall = Call & Pick<KindCall<'patch'>, 'query'>;
type EventCall = Call & Pick<KindCall<'events'>, 'query'>;

export function keyOfCall(call: Call, info: KindInfo): ObjectKey {
  const namespace = info.scope === 'cluster' ? DEFAULT_NAMESPACE : call.param('ns');
  return { kind: info.kind, namespace, name: call.param('name') };
}

/** Adds live status to Hosts and Topologies. */
export function view(deps: ApiDeps, object: StoredObject): ApiObject {
  const { name } = object.metadata;
  if (isKind(object, 'Host')) {
    const held = deps.maintenance.hostHolderOf(name);
    return presentHost(
      object,
      deps.agents.host(name),
      deps.membersOn(name),
      held,
      deps.agents.refusedVersion?.(name),
      deps.agents.findings?.(name),
    );
  }
  return isKind(object, 'Topology') ? presentTopology(object, deps.clock.now()) : presentObject(object);
}

/** A page of objects, or their changes as a stream. */
export async function list(deps: ApiDeps, call: KindCall<'list'>, info: KindInfo): Promise<ApiList> {
  const { kind } = info;
  const namespace = info.scope === 'cluster' ? DEFAULT_NAMESPACE : call.param('ns') || undefined;
  const name = nameSelector(call.query('fieldSelector'));
  const namespaces = namespacesWith(call.identity, 'viewer');
  const selection = { kind, namespace, namespaces, labelSelector: call.query('labelSelector') };
  const limit = call.query('limit');
  if (call.query('watch') && call.request.method === 'GET') {
    await streamWatch(deps, call.reply, {
      ...selection,
      name,
      since: sinceOf(call),
      present: (object) => view(deps, deps.archiveEnds.current(deps.outdated.mark(object))),
      ...(kind === 'Host' ? { liveUpdates: (look) => hostUpdates(deps, look) } : {}),
    });
    return call.reply;
  }
  // The page limit must not hide an object selected by name.
  const paging = { limit: name === undefined ? limit : undefined, continue: call.query('continue') };
  const page = await deps.store.list({ ...selection, ...paging });
  const items = name === undefined ? page.items : page.items.filter((o) => o.metadata.name === name);
  return presentList(
    kind,
    items.map((object) => view(deps, object)),
    page.resourceVersion,
    name === undefined ? page.continue : null,
  );
}

/** Notifies when a host reports, or is locked or released. */
function hostUpdates({ agents, maintenance }: ApiDeps, look: (name: string) => void): () => void {
  const heldNow = (): ReadonlyMap<string, string> =>
    new Map([...maintenance.heldHosts()].map(([host, { task, until }]) => [host, `${task} ${until}`]));
  let before = heldNow();
  const stopReports = agents.onChange((change) => change.kind === 'host' && look(change.host));
  const stopLocks = maintenance.onChange(() => {
    const now = heldNow();
    for (const name of new Set([...before.keys(), ...now.keys()]))
      if (before.get(name) !== now.get(name)) look(name);
    before = now;
  });
  return () => {
    stopReports();
    stopLocks();
  };
}

const sinceOf = (call: Call & { query(name: 'resourceVersion'): string | undefined }): string | undefined =>
  call.header('last-event-id') ?? call.query('resourceVersion');

function nameSelector(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const name = /^metadata\.name==?([^,=!]+)$/.exec(text)?.[1];
  if (name !== undefined) return name;
  throw permanent(
    'InvalidSelector',
    `unsupported field selector '${text}'`,
    'only metadata.name=NAME can be selected',
  );
}

/** One object with its version as ETag. */
export async function read(deps: ApiDeps, call: Call, info: KindInfo): Promise<ApiObject | undefined> {
  const object = await getObject(deps, keyOfCall(call, info));
  // A client would keep an outdated status for as long as its version lasts.
  if (deps.outdated.has(object)) return view(deps, object);
  const tag = object.metadata.resourceVersion;
  call.reply.header('etag', `"${tag}"`);
  // A live status is not covered by the resourceVersion.
  const isLive = info.kind === 'Host' || deps.archiveEnds.isExtended(object);
  if (!isLive && etag(call.header('if-none-match')) === tag) return void call.reply.status(304);
  return view(deps, object);
}

/** The version in an ETag: `"17"`, `W/"17"` or plain `17`. */
export const etag = (text: string | undefined): string | undefined =>
  text?.trim().replace(/^(W\/)?"|"$/g, '');

export async function store(
  deps: ApiDeps,
  call: KindCall<'create' | 'replace'>,
  info: KindInfo,
  conditions: Omit<Conditions, 'dryRun' | 'by'>,
): Promise<ApiObject | PlanAnswer> {
  const namespace = call.param('ns') || DEFAULT_NAMESPACE;
  const document = bodyFor(call, info, namespace);
  noteTarget(call, document);
  const write = (common: Conditions): Promise<Applied> =>
    applyDocument(deps, document, namespace, { ...conditions, ...common });
  return writeOrPlan(deps, call, keyOf(document, namespace), write, (applied) => answer(call, applied));
}

export async function patch(
  deps: ApiDeps,
  call: KindCall<'patch'>,
  info: KindInfo,
): Promise<ApiObject | PlanAnswer> {
  const key = keyOfCall(call, info);
  const write = (common: Conditions): Promise<Applied> =>
    patchObject(deps, key, call.body, { ifMatch: etag(call.header('if-match')), ...common });
  return writeOrPlan(deps, call, key, write, (applied) => answer(call, applied));
}

async function writeOrPlan<Response>(
  deps: ApiDeps,
  call: WriteCall,
  key: ObjectKey | null,
  write: (conditions: Conditions) => Promise<Applied>,
  respond: (applied: Applied) => Response,
): Promise<Response | PlanAnswer> {
  const mode = call.query('dryRun');
  const current = mode === 'plan' && key !== null ? await deps.store.get(key) : null;
  const beforeWrite = (change: Applied): void => noteChange(call, change);
  const applied = await write({
    by: call.identity,
    dryRun: mode !== undefined,
    confirmRetention: call.query('deleteBackups'),
    acceptLoss: call.query('acceptLoss'),
    beforeWrite,
  });
  return mode === 'plan' ? planDocument(deps, applied, current) : respond(applied);
}

function answer(call: WriteCall, applied: Applied): ApiObject {
  const dry = call.query('dryRun') !== undefined;
  const { object, outcome, warnings, losses = [] } = applied;
  if (object === null) throw malformed('the document’s kind does not match the path');
  noteChange(call, applied);
  if (!dry) call.reply.header('etag', `"${object.metadata.resourceVersion}"`);
  for (const { path, message } of [...warnings, ...losses.map(lossProblem)])
    call.reply.header('warning', warningHeader(`${path}: ${message}`));
  if (outcome === 'created' && !dry) call.reply.status(201);
  return presentObject(object);
}

function noteTarget({ request }: Call, document: unknown): void {
  const target = [textAt(document, 'kind'), textAt(document, 'metadata', 'name')].join('/');
  noteAudit(request, { namespace: namespaceOfDocument(document), target });
}

/** Records the paths of changed fields. Their values can be secret. */
function noteChange({ request }: Call, { outcome, previous, object }: Applied): void {
  const changes = previous && object ? differences(previous.spec, object.spec, 'spec') : [];
  const fields = changes.map(({ path }) => path).join(', ') || 'metadata';
  const detail = previous ? `changed ${fields}` : `${outcome} ${restoreDetail(object)}`.trim();
  noteAudit(request, { skip: outcome === 'unchanged', regarding: regardingOf(object), detail });
}

/** An RFC 7234 warning, restricted to characters valid in headers. */
const warningHeader = (text: string): string =>
  `299 belay "${text.replace(/[^\x20-\x7e]/g, '?').replace(/["\\]/g, '\\$&')}"`;

/** The body must match the object in the path. */
function bodyFor(call: KindCall<'create' | 'replace'>, info: KindInfo, namespace: string): unknown {
  const document = withNamespace(call.body, namespace);
  const kind = textAt(document, 'kind');
  const key = keyOf(document, namespace);
  const path = keyOfCall(call, info);
  const otherKind = typeof kind === 'string' && kind !== info.kind;
  const otherPlace =
    key !== null && (key.namespace !== path.namespace || (path.name !== '' && key.name !== path.name));
  if (!otherKind && !otherPlace) return document;
  const about = otherKind ? kind : `${info.kind} ${key?.namespace}/${key?.name}`;
  throw malformed(
    `the document (${about}) does not match the path (${path.kind} ${path.namespace}/${path.name || '…'})`,
    'send it to its own path, or to /api/v1/apply',
  );
}

/** Delete, or suspend when volumes are to be kept. */
export async function remove(
  deps: ApiDeps,
  call: KindCall<'delete'>,
  info: KindInfo,
): Promise<ApiObject | PlanAnswer | undefined> {
  const key = keyOfCall(call, info);
  const dryRun = call.query('dryRun') !== undefined;
  authorizeTarget(call.identity, await deps.store.get(key));
  const { object, losses } = await deleteObject(deps, key, {
    dryRun,
    keepVolumes: call.query('keepVolumes') === true,
    keepBackups: call.query('keepBackups') === true,
    deleteBackups: call.query('deleteBackups') === true,
    discardUndo: call.query('discardUndo') === true,
    acceptLoss: call.query('acceptLoss') as readonly LossKind[] | undefined,
    ifMatch: etag(call.header('if-match')),
    ...(call.identity === null ? {} : { by: call.identity.name }),
  });
  if (dryRun) return planDeletion(key, losses);
  for (const { description } of losses)
    call.reply.header('warning', warningHeader(`deleting ${key.name} loses ${description}`));
  call.reply.status(object === null ? 204 : 202);
  return object === null ? undefined : presentObject(object);
}

/** Events of an object, a namespace or all, as a list or a stream. */
export async function listEvents(
  deps: ApiDeps,
  call: EventCall,
  about: { readonly namespace: string | undefined; readonly uid?: string },
): Promise<ApiList<ApiObject<'Event'>>> {
  const filter = {
    ...about,
    namespaces: namespacesWith(call.identity, 'viewer'),
    type: call.query('type'),
    reason: call.query('reason'),
    since: call.query('since'),
    until: call.query('until'),
  };
  const limit = call.query('limit');
  if (call.query('watch') && call.request.method === 'GET') {
    await streamEvents(deps, call.reply, { filter, since: sinceOf(call) });
    return call.reply;
  }
  const items = await deps.store.events({ ...filter, limit });
  const newest = Math.max(0, ...items.map((event) => event.at));
  return presentList('Event', items.map(presentEvent), String(newest), null);
}

/** Applies or previews a document of any kind. */
export async function apply(
  stored: ApiDeps,
  call: CallOf<typeof RESOURCES.apply>,
): Promise<ResponseOf<typeof RESOURCES.apply>> {
  const namespace = call.query('namespace') ?? DEFAULT_NAMESPACE;
  const isDryRun = call.query('dryRun') !== undefined;
  const [deps, given] = isDryRun ? withPendingSecrets(stored, call.body, namespace) : [stored, call.body];
  const document = withNamespace(given, namespace);
  noteTarget(call, document);
  const write = (conditions: Conditions): Promise<Applied> =>
    applyDocument(deps, document, namespace, conditions);
  return writeOrPlan(deps, call, keyOf(document, namespace), write, (applied) => {
    noteChange(call, applied);
    const { outcome, name, object, warnings, losses = [] } = applied;
    return {
      outcome,
      name,
      objects: object === null ? [] : [presentObject(object)],
      warnings,
      losses,
      ...unconfirmedRetention(losses),
    };
  });
}
