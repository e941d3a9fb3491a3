/** The watched objects, indexed by the resource that they belong to. */
import { setTimeout as sleep } from 'node:timers/promises';
import { backoff } from '../../base/backoff.ts';
import type { Log } from '../../base/log.ts';
import { SECOND } from '../../base/units.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { hasStatus, messageOf } from '../http.ts';
import { Multimap } from '../multimap.ts';
import { storageNames } from '../plan/backups.ts';
import {
  idOf,
  type Kind,
  type KubeObject,
  MANAGED_BY_LABEL,
  OPERATOR,
  OWNER_LABEL,
} from '../plan/objects.ts';
import type { Content, ObjectOf, Pod, Resource } from '../plan/shapes.ts';
import { databaseOf } from '../plan/users.ts';
import type { KubeClient } from './client.ts';

/** Kinds of which only the operator's own objects are watched. */
const LABELLED: readonly Kind[] = ['StatefulSet', 'Service', 'Pod'];
const MAX_RETRY = 10 * SECOND;

/** `id` is NAMESPACE/NAME. */
export const objectKey = (kind: Kind, id: string): string => `${kind}/${id}`;
export const indexKey = (kind: Kind, parent: string): string => `${kind} of ${parent}`;
export const keyOf = (object: KubeObject): string => objectKey(object.kind, idOf(object));

/** A MongoDB or Backup is indexed by its BackupStorages, a Node by the empty string, and other objects by their MongoDB. */
function parentsOf(object: Resource): readonly (string | undefined)[] {
  const { namespace, labels } = object.metadata;
  if (object.kind === 'MongoDB' || object.kind === 'Backup')
    return storageNames(object).map((name) => `${namespace}/${name}`);
  if (object.kind === 'MongoDBUser') return [databaseOf(object), object.status?.mongodb];
  if (object.kind === 'Node') return [''];
  if (object.kind === 'Operation') return [databaseOf(object)];
  const isOwnClaim = object.kind === 'PersistentVolumeClaim' && labels?.[MANAGED_BY_LABEL] === OPERATOR;
  return isOwnClaim || LABELLED.includes(object.kind) ? [`${namespace}/${labels?.[OWNER_LABEL]}`] : [];
}

export const indexKeysOf = (object: KubeObject | undefined): readonly string[] =>
  object === undefined
    ? []
    : parentsOf(object).flatMap((parent) => (parent === undefined ? [] : indexKey(object.kind, parent)));

/** Drops the parts that are not read. The content of Secrets and ConfigMaps is fetched on demand. */
function trim(object: KubeObject): KubeObject {
  const { apiVersion, kind, status } = object;
  const metadata: Loose = {
    ...object.metadata,
    namespace: object.metadata.namespace ?? '',
    managedFields: undefined,
  };
  const header: Loose = { apiVersion, kind, metadata: { ...metadata, annotations: undefined } };
  if (kind === 'Secret' || kind === 'ConfigMap') return header as KubeObject;
  if (kind === 'Node') return { ...header, spec: object.spec } as KubeObject;
  if (kind !== 'Pod') return { ...object, metadata } as KubeObject;
  const pod: Pod = object;
  const volumes = (pod.spec?.volumes ?? []).filter((volume) => volume.persistentVolumeClaim?.claimName);
  // Kubernetes adds tolerations with a time limit to a pod whose template has none.
  const tolerations = pod.spec?.tolerations?.filter(
    ({ tolerationSeconds }) => tolerationSeconds === undefined,
  );
  const spec: Loose = { nodeName: pod.spec?.nodeName, volumes, tolerations };
  return { ...header, spec, status } as KubeObject;
}

const versionOf = (object: KubeObject | undefined): bigint => BigInt(object?.metadata.resourceVersion ?? 0);

type Listener = (object: KubeObject, previous: KubeObject | undefined, deleted: boolean) => void;

export class Cache {
  readonly #client: KubeClient;
  readonly #log: Log;
  readonly #objects = new Map<string, KubeObject>();
  readonly #index = new Multimap();
  readonly #contents = new WeakMap<KubeObject, KubeObject>();
  /** The resource version that each watch has reached, by key prefix. */
  readonly #versions = new Map<string, string>();
  /** Key prefixes that could not be listed yet. Reading them fails, because their objects would seem deleted. */
  readonly #forbidden = new Set<string>();
  onChange: Listener = () => {};

  constructor(client: KubeClient, log: Log) {
    this.#client = client;
    this.#log = log;
  }

  get<K extends Kind>(kind: K, id: string): ObjectOf<K> | undefined {
    this.#checkAccess(kind, id);
    return this.#objects.get(objectKey(kind, id)) as ObjectOf<K> | undefined;
  }

  #checkAccess(kind: Kind, id: string): void {
    const [namespace = ''] = id.split('/');
    if (this.#forbidden.has(prefixOf(kind, namespace)))
      throw new Error(
        `The operator may not list ${kind} in namespace ${namespace}; restore its Role with helm upgrade`,
      );
  }

  /** The whole Secret or ConfigMap, fetched once per version. */
  async content(kind: 'Secret' | 'ConfigMap', id: string): Promise<Content | undefined> {
    const header = this.get(kind, id);
    if (header === undefined) return undefined;
    const object =
      this.#contents.get(header) ??
      (await this.#client.get(kind, header.metadata.namespace, header.metadata.name));
    if (object !== undefined) this.#contents.set(header, object);
    return object;
  }

  related<K extends Kind>(kind: K, parent: string): readonly ObjectOf<K>[] {
    this.#checkAccess(kind, parent);
    return this.#index
      .get(indexKey(kind, parent))
      .toSorted()
      .flatMap((key) => this.#objects.get(key) ?? []) as ObjectOf<K>[];
  }

  all(): Iterable<KubeObject> {
    return this.#objects.values();
  }

  /** Stores the result of a write, so that the next reconcile does not act on the version before it. */
  record(object: KubeObject): KubeObject {
    const { kind, metadata } = object;
    const reached =
      this.#versions.get(prefixOf(kind, metadata.namespace)) ?? this.#versions.get(prefixOf(kind, ''));
    if (reached !== undefined && versionOf(object) > BigInt(reached)) this.#update(trim(object));
    return object;
  }

  /** Keeps a kind up to date until the signal, and resolves after the first list. An empty namespace means all. */
  watch(kind: Kind, namespace: string, signal: AbortSignal): Promise<void> {
    return new Promise((synced) => void this.#run(kind, namespace, signal, synced));
  }

  // The library's informer stops for good on a connection error. A restarting API server also answers 403 for a moment.
  async #run(kind: Kind, namespace: string, signal: AbortSignal, synced: () => void): Promise<void> {
    const prefix = prefixOf(kind, namespace);
    const selector = LABELLED.includes(kind) ? { labelSelector: `${MANAGED_BY_LABEL}=${OPERATOR}` } : {};
    let failures = 0;
    while (!signal.aborted) {
      try {
        const listed: KubeObject[] = [];
        this.#versions.set(
          prefix,
          await this.#client.list(kind, namespace, selector, (item) => listed.push(trim(item))),
        );
        this.#forbidden.delete(prefix);
        this.#replace(prefix, listed);
        synced();
        while (!signal.aborted) {
          const query = { ...selector, resourceVersion: this.#versions.get(prefix) ?? '' };
          const watch = this.#client.watch(kind, namespace, query, signal, (type, object) =>
            this.#onEvent(prefix, type, object),
          );
          await Promise.all([watch, sleep(SECOND)]);
          failures = 0;
        }
      } catch (error) {
        const missing = hasStatus(error, 404);
        // The other kinds work without this CRD.
        if (missing) {
          this.#forbidden.delete(prefix);
          synced();
        }
        // Deleting a namespace deletes the operator's Role in it, which must not stop work in the others.
        if (hasStatus(error, 403) && namespace !== '' && failures > 1 && !this.#versions.has(prefix)) {
          this.#forbidden.add(prefix);
          synced();
        }
        this.#log.warn(missing ? 'CRD is not installed' : 'watch failed; retrying', {
          kind,
          namespace,
          error: messageOf(error),
        });
        await sleep(backoff(++failures, 500, MAX_RETRY), undefined, { ref: false });
      }
    }
  }

  #onEvent(prefix: string, type: string, object: KubeObject): void {
    this.#versions.set(prefix, object.metadata.resourceVersion);
    if (type === 'BOOKMARK') return;
    const trimmed = trim(object);
    const key = keyOf(trimmed);
    if (type !== 'DELETED') this.#update(trimmed);
    else if (this.#objects.get(key)?.metadata.uid === object.metadata.uid) this.#set(key, undefined);
  }

  #update(object: KubeObject): void {
    if (versionOf(object) > versionOf(this.#objects.get(keyOf(object)))) this.#set(keyOf(object), object);
  }

  #replace(prefix: string, objects: readonly KubeObject[]): void {
    const listed = new Map(objects.map((object) => [keyOf(object), object]));
    for (const key of this.#objects.keys())
      if (key.startsWith(prefix) && !listed.has(key)) this.#set(key, undefined);
    for (const [key, object] of listed)
      if (versionOf(object) !== versionOf(this.#objects.get(key))) this.#set(key, object);
  }

  #set(key: string, object: KubeObject | undefined): void {
    const previous = this.#objects.get(key);
    for (const index of indexKeysOf(previous)) this.#index.delete(index, key);
    for (const index of indexKeysOf(object)) this.#index.add(index, key);
    if (object === undefined) this.#objects.delete(key);
    else this.#objects.set(key, object);
    const changed = object ?? previous;
    if (changed !== undefined) this.onChange(changed, previous, object === undefined);
  }
}

const prefixOf = (kind: Kind, namespace: string): string =>
  objectKey(kind, namespace === '' ? '' : `${namespace}/`);
