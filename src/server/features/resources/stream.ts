/**
 * Watches as server-sent events: `event` is the type, `id` the resourceVersion to resume from, `data` the object.
 * Without a version, existing objects are sent as ADDED, then a BOOKMARK. A running watch fails with an ERROR event.
 * A watch reads a few objects at a time, and holds none while it waits for its client.
 */

import { setTimeout as after } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import type { FastifyReply } from 'fastify';
import type { ApiObject } from '../../../api/objects.ts';
import { permanent } from '../../../base/error.ts';
import { type Bytes, KIB, SECOND } from '../../../base/units.ts';
import { keyOf } from '../../../engine/informer.ts';
import type { EventFilter, ObjectEvent, StoredObject } from '../../../engine/store.ts';
import { parseSelector } from '../../../store/selector.ts';
import type { ApiDeps } from '../../deps.ts';
import { presentEvent, presentObject } from '../../objects/present.ts';
import { EventStream, type Message } from './eventStream.ts';

/** A client with more unsent data skips the heartbeats of an archive. */
const BACKLOG: Bytes = 64 * KIB;
/** Events have no change feed, so they are polled. */
const EVENTS_EVERY_MILLIS = SECOND;
const EVENTS_LIMIT = 200;

export interface WatchQuery {
  readonly kind: string;
  readonly namespace: string | undefined;
  /** The namespaces that the caller may read; undefined for all. */
  readonly namespaces: readonly string[] | undefined;
  readonly name: string | undefined;
  readonly since: string | undefined;
  readonly labelSelector: string | undefined;
  readonly present: (object: StoredObject) => ApiObject;
  /** Notifies with an object's name when its live status changes. */
  readonly liveUpdates?: (look: (name: string) => void) => () => void;
}

const bookmark = (version: string, id = version): Message => ({
  type: 'BOOKMARK',
  id,
  data: { metadata: { resourceVersion: version } },
});

/** A status changes without a new version when it becomes outdated, and when that ends. */
const statusesChanged = (): Error =>
  permanent(
    'Gone',
    'a status is outdated, or has become current again',
    'List again, or watch without a resourceVersion.',
  );

/** Streams changes of one kind until the client disconnects. */
export async function streamWatch(deps: ApiDeps, reply: FastifyReply, query: WatchQuery): Promise<void> {
  const { kind, since } = query;
  // An expired `since` must produce an HTTP error, not a broken stream.
  if (since !== undefined)
    await Array.fromAsync(deps.store.watch({ kinds: [kind], since, signal: AbortSignal.abort() }));
  await new ObjectWatch(deps, new EventStream(deps, reply), query).run();
}

class ObjectWatch {
  readonly #deps: ApiDeps;
  readonly #stream: EventStream;
  readonly #query: WatchQuery;
  readonly #chosen: (event: ObjectEvent) => ObjectEvent | null;
  /** By uid, the sent objects, if a selector can hide them or their status is live. A live one has a checksum. */
  readonly #sent = new Map<string, number>();
  /** The version up to which the client has all changes. Undefined until it has the existing objects. */
  #cursor: string | undefined;
  /** The sent versions that the informer did not have yet. */
  readonly #ahead = new Map<string, number>();
  readonly #hasOutdated: boolean;

  constructor(deps: ApiDeps, stream: EventStream, query: WatchQuery) {
    this.#deps = deps;
    this.#stream = stream;
    this.#query = query;
    this.#chosen = eventFilter(query);
    this.#cursor = query.since;
    this.#hasOutdated = deps.outdated.objects(query.kind).some((object) => this.#selects(object));
  }

  async run(): Promise<void> {
    const { archiveEnds, outdated } = this.#deps;
    const { kind, liveUpdates, since } = this.#query;
    const stream = this.#stream;
    if (this.#hasOutdated && since !== undefined) throw statusesChanged();
    await stream.run(async () => {
      using subscriptions = new DisposableStack();
      subscriptions.defer(
        outdated.onChange((object) => this.#selects(object) && stream.fail(statusesChanged())),
      );
      if (kind === 'MongoDB' || kind === 'Backup')
        subscriptions.defer(archiveEnds.onAdvance(kind, (object) => this.#sendAdvance(object)));
      if (liveUpdates) subscriptions.defer(liveUpdates((name) => void this.#sendLive(name)));
      if (since === undefined) await this.#sendExisting();
      await this.#sendChanges();
    });
  }

  /** A client cannot resume within the existing objects, nor while it has an outdated status. */
  get #id(): string {
    return this.#hasOutdated ? '' : (this.#cursor ?? '');
  }

  #selects(object: StoredObject): boolean {
    const { kind, namespace = object.metadata.namespace } = this.#query;
    const isInScope = object.kind === kind && object.metadata.namespace === namespace;
    return isInScope && this.#chosen({ type: 'ADDED', object }) !== null;
  }

  async #sendExisting(): Promise<void> {
    const { store } = this.#deps;
    const { kind, namespace, namespaces, name, labelSelector } = this.#query;
    const selection = { kind, namespace, namespaces, labelSelector };
    const sendListed = (object: StoredObject): void => this.#send({ type: 'ADDED', object });
    // The version is taken first, so that a concurrent change is repeated and not lost.
    const { resourceVersion: version } = await this.#stream.inTurn(() => store.list({ kind, limit: 1 }));
    /** Returns where the next page begins. */
    const sendPage = async (from: string | undefined, limit: number): Promise<string | undefined> => {
      if (name !== undefined && namespace !== undefined)
        return void (await store
          .get({ kind, namespace, name })
          .then((object) => object && sendListed(object)));
      const page = await store.list({ ...selection, limit, continue: from });
      page.items.forEach(sendListed);
      return page.continue ?? undefined;
    };
    let next: string | undefined;
    do next = await this.#stream.inTurn((limit) => sendPage(next, limit));
    while (next !== undefined);
    this.#cursor = version;
    this.#stream.send(bookmark(version, this.#id));
  }

  async #sendChanges(): Promise<void> {
    const { kind, namespace } = this.#query;
    const stream = this.#stream;
    const query = { kinds: [kind], namespace, since: this.#cursor, signal: stream.signal, pacing: stream };
    for await (const event of this.#deps.store.watch(query)) {
      this.#cursor = event.object.metadata.resourceVersion;
      this.#send(event);
    }
  }

  #send(event: ObjectEvent): void {
    const { since, present, liveUpdates, labelSelector } = this.#query;
    const change = this.#chosen(event);
    if (change === null) return;
    const cached = this.#deps.informer.get(keyOf(event.object));
    // All watches can share the informer's string.
    const key =
      cached?.metadata.uid === event.object.metadata.uid ? cached.metadata.uid : event.object.metadata.uid;
    // A resuming client may know objects that this stream has not sent.
    const vanished = change.type === 'DELETED' && event.type !== 'DELETED';
    if (vanished && since === undefined && !this.#sent.has(key)) return;
    const data = present(event.object);
    if (cached !== null && change.type !== 'DELETED' && versionOf(cached) < versionOf(event.object))
      this.#ahead.set(key, versionOf(event.object));
    else this.#ahead.delete(key);
    if (change.type === 'DELETED') this.#sent.delete(key);
    else if (liveUpdates || labelSelector !== undefined)
      this.#sent.set(key, liveUpdates ? checksumOf(data) : 0);
    this.#stream.send({ type: change.type, id: this.#id, data });
  }

  /** Sends an object whose restorable range has grown, unless the client has a newer version or is slow. */
  #sendAdvance(stored: StoredObject): void {
    const { archiveEnds, outdated } = this.#deps;
    const isKnown =
      versionOf(stored) <= Number(this.#cursor ?? -1) &&
      versionOf(stored) >= (this.#ahead.get(stored.metadata.uid) ?? 0);
    if (!isKnown || !this.#selects(stored) || this.#stream.unsent > BACKLOG) return;
    const object = archiveEnds.current(stored);
    if (object !== stored)
      this.#stream.send({ type: 'MODIFIED', id: this.#id, data: presentObject(outdated.mark(object)) });
  }

  async #sendLive(name: string): Promise<void> {
    const { kind, present, name: selected = name } = this.#query;
    if (selected !== name) return;
    const object = await this.#deps.store.get({ kind, namespace: 'default', name }).catch(() => null);
    if (object === null || !this.#sent.has(object.metadata.uid)) return;
    const data = present(object);
    if (this.#sent.get(object.metadata.uid) === checksumOf(data)) return;
    this.#sent.set(object.metadata.uid, checksumOf(data));
    this.#stream.send({ type: 'MODIFIED', id: this.#id, data });
  }
}

/** Filters events. An object whose labels stop matching appears deleted. */
function eventFilter(query: WatchQuery): (event: ObjectEvent) => ObjectEvent | null {
  const matches = query.labelSelector === undefined ? null : parseSelector(query.labelSelector);
  return (event) => {
    if (query.namespaces?.includes(event.object.metadata.namespace) === false) return null;
    if (query.name !== undefined && event.object.metadata.name !== query.name) return null;
    if (matches === null || matches(event.object.metadata.labels)) return event;
    return event.type === 'ADDED' ? null : { ...event, type: 'DELETED' };
  };
}

const versionOf = ({ metadata }: StoredObject): number => Number(metadata.resourceVersion);

/** Heartbeat time and free space do not count as changes. */
function checksumOf(data: ApiObject): number {
  const { lastSeen: _, diskFreeBytes: __, ...status } = data.status ?? {};
  return crc32(JSON.stringify({ ...data, status })) | 0;
}

/** Streams Event objects, oldest first. A repeated event is resent with its new count. */
export async function streamEvents(
  deps: ApiDeps,
  reply: FastifyReply,
  query: { readonly filter: EventFilter; readonly since: string | undefined },
): Promise<void> {
  const since = query.since === undefined ? -1 : Number(query.since);
  if (!Number.isFinite(since))
    throw permanent('InvalidResourceVersion', `'${query.since}' is not a resourceVersion of an event`);
  const stream = new EventStream(deps, reply);
  /** The count of each event that the last round has read. */
  let counts: ReadonlyMap<string, number> | undefined;
  const sendNew = async (): Promise<void> => {
    const read = await deps.store.events({ ...query.filter, limit: EVENTS_LIMIT });
    const found = read.toSorted((a, b) => a.at - b.at);
    for (const event of found) {
      const before = counts?.get(event.id);
      if (counts === undefined ? event.at <= since : before === event.count) continue;
      const type = before === undefined ? 'ADDED' : 'MODIFIED';
      stream.send({ type, id: String(event.at), data: presentEvent(event) });
    }
    if (counts === undefined && query.since === undefined)
      stream.send(bookmark(String(found.at(-1)?.at ?? 0)));
    counts = new Map(found.map(({ id, count }) => [id, count]));
  };
  await stream.run(async () => {
    while (!stream.signal.aborted) {
      await stream.inTurn(sendNew);
      await after(EVENTS_EVERY_MILLIS, undefined, { signal: stream.signal }).catch(() => {});
    }
  });
}
