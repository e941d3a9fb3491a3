/** The storage interface, implemented in src/store. Methods throw BelayError. */

import type { KnownKind, SpecOf, StatusOf, TaskResults } from '../base/objectTypes.ts';
import type { Millis } from '../base/units.ts';
import type { AuditQuery, AuditRecord, StoredAuditRecord } from './audit.ts';
import type { Acknowledgement, IncidentQuery, IncidentRecord, StoredIncident } from './incidents.ts';

/** An object's metadata, as in Kubernetes. Times are ISO 8601 in UTC; `resourceVersion` is a store-wide decimal counter. */
export interface ObjectMetadata {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** Incremented when the spec changes. */
  readonly generation: number;
  readonly resourceVersion: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly creationTimestamp: string;
  readonly deletionTimestamp: string | null;
  readonly finalizers: readonly string[];
}
interface Envelope<Kind, Spec, Status> {
  readonly kind: Kind;
  readonly metadata: ObjectMetadata;
  readonly spec: Spec;
  readonly status: Status | null;
  /** The results of background tasks. The APIs show only what a reconciler derives from them for the status. */
  readonly results?: TaskResults;
}
/** Typed for the kinds in `ObjectTypes`. Of any other kind, or of no particular one, spec and status are unknown. */
export type StoredObject<Kind extends string = string> = Kind extends KnownKind
  ? Envelope<Kind, SpecOf<Kind>, StatusOf<Kind>>
  : Envelope<string, unknown, unknown>;

export const isKind = <Kind extends KnownKind>(
  object: StoredObject | null | undefined,
  kind: Kind,
): object is StoredObject<Kind> => object?.kind === kind;

export interface ObjectKey<Kind extends string = string> {
  readonly kind: Kind;
  readonly namespace: string;
  readonly name: string;
}
type WritableMetadata = Partial<Pick<ObjectMetadata, 'labels' | 'annotations' | 'finalizers'>>;
export interface NewObject<Kind extends string = string> extends ObjectKey<Kind>, WritableMetadata {
  readonly spec: unknown;
  readonly status?: unknown;
  readonly results?: TaskResults | undefined;
  /** The earliest creation time, which applies if the clock is behind it. */
  readonly notBefore?: Millis;
  /** For an object that is recovered from another store. */
  readonly original?: Pick<ObjectMetadata, 'uid' | 'generation' | 'creationTimestamp'>;
}
/** Omitted fields are unchanged. */
export interface ObjectChange extends WritableMetadata {
  readonly spec?: unknown;
  /** Irreversible. An object without finalizers is removed immediately. */
  readonly delete?: true;
}
export interface ListQuery<Kind extends string = string> {
  readonly kind: Kind;
  readonly namespace?: string | undefined;
  /** Restricts the result to these namespaces. */
  readonly namespaces?: readonly string[] | undefined;
  /** Kubernetes' equality and set syntax: `a=b,c!=d,e in (x,y),!f`. */
  readonly labelSelector?: string | undefined;
  readonly limit?: number | undefined;
  readonly continue?: string | undefined;
}
export interface ObjectList<Kind extends string = string> {
  readonly items: readonly StoredObject<Kind>[];
  readonly continue: string | null;
  /** Watch from here to miss nothing. */
  readonly resourceVersion: string;
}
/** Decides when a watch reads, and how many changes at once. */
export interface WatchPacing {
  inTurn<T>(read: (limit: number) => Promise<T>): Promise<T>;
}
export interface ObjectEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED';
  readonly object: StoredObject;
}

/** Ownership of one partition. `epoch` increases with each new holder. */
export interface Lease {
  readonly name: string;
  readonly holder: string;
  readonly epoch: number;
  readonly expiresAt: Millis;
}
/** A fencing token. A write with an old epoch fails with `LeaseLost`. */
export interface Fence {
  readonly lease: string;
  readonly epoch: number;
  /** Only on the agent channel: a signed position in the store's history, which the agent presents when it connects. */
  readonly mark?: string;
}

/** A running control plane, as of its last heartbeat. */
export interface Peer {
  readonly holder: string;
  /** The number of agents that it reaches. */
  readonly agents: number;
  /** By partition, the number of members whose agent it does not reach. */
  readonly unreachable: readonly number[];
}
export interface Heartbeat extends Peer {
  /** Counts this holder's heartbeats. */
  readonly beat: number;
  /** An acknowledged heartbeat that the store must still have; 0 for none. */
  readonly requiredBeat: number;
  /** The leases to extend, if they are still this holder's. Its other leases run out. */
  readonly renew: readonly string[];
  /** The leases to expire now. */
  readonly release: readonly string[];
  readonly ttl: Millis;
}
export interface HeartbeatReply {
  /** The time by which leases expire. */
  readonly now: Millis;
  readonly leases: readonly Lease[];
  /** Includes the caller. */
  readonly peers: readonly Peer[];
  /** The newest resource version. */
  readonly version: number;
  readonly timeline: number;
  readonly rolledBack: boolean;
}
/** A setting that exists from the detection of a rollback until the store is adopted. */
export const ROLLBACK_SETTING = 'rollback';
/** A setting whose number increases whenever an older copy of the store is adopted or restored. */
export const TIMELINE_SETTING = 'timeline';

export interface JournalIntent {
  /** The step id. */
  readonly id: string;
  readonly clusterUid: string;
  readonly step: string;
  readonly target: string;
  readonly reason: string;
  readonly epoch: number;
  readonly at: Millis;
  readonly detail: unknown;
  /** Preceding wait for a lock or window. Exceeds the time since the previous step if its start is unknown. */
  readonly heldBack?: Millis;
}
export interface JournalOutcome {
  readonly id: string;
  readonly at: Millis;
  readonly kind: 'done' | 'failed' | 'unknown' | 'superseded';
  readonly message: string;
}
export interface JournalEntry extends JournalIntent {
  readonly outcome: JournalOutcome | null;
}

export interface NewEvent {
  readonly namespace: string;
  readonly regarding: { readonly kind: string; readonly name: string; readonly uid: string };
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
  readonly at: Millis;
}
export function eventOn({ kind, metadata }: StoredObject): Pick<NewEvent, 'namespace' | 'regarding'> {
  return { namespace: metadata.namespace, regarding: { kind, name: metadata.name, uid: metadata.uid } };
}

/** Equal events (object, type, reason, message) are one row with a count. */
export interface StoredEvent extends NewEvent {
  readonly id: string;
  readonly count: number;
  readonly firstAt: Millis;
  /** The first and the latest occurrences within the query's period, oldest first. */
  readonly times: readonly Millis[];
}
export interface EventFilter {
  readonly namespace?: string | undefined;
  readonly namespaces?: readonly string[] | undefined;
  readonly uid?: string;
  readonly type?: NewEvent['type'] | undefined;
  readonly reason?: string | undefined;
  readonly since?: Millis | undefined;
  readonly until?: Millis | undefined;
}

/** One transaction. */
export interface Batch {
  readonly fence?: Fence;
  /** `version` is the loaded version, or 0 to create; a mismatch is `StateConflict`. A null value deletes. */
  readonly state?: { readonly uid: string; readonly version: number; readonly value: unknown };
  readonly intents?: readonly JournalIntent[];
  readonly outcomes?: readonly JournalOutcome[];
  /** Skipped if unchanged, or if no object has this key and uid. */
  readonly status?: readonly { readonly key: ObjectKey; readonly uid: string; readonly value: unknown }[];
  /** Merged into the object's results by name, and skipped like a status. Undefined removes a result. */
  readonly results?: readonly {
    readonly key: ObjectKey;
    readonly uid: string;
    readonly value: TaskResults;
  }[];
  readonly events?: readonly NewEvent[];
  /** Created or replaced by id. A replacement keeps the acknowledgement. */
  readonly incidents?: readonly IncidentRecord[];
  readonly acknowledge?: { readonly id: string; readonly value: Acknowledgement };
  /** Finalizers to remove. Removing a deleted object's last one removes the object, but not its events. */
  readonly releases?: readonly {
    readonly key: ObjectKey;
    readonly uid: string;
    readonly finalizer: string;
  }[];
  /** Sealed rows to remove by prefix of their name. */
  readonly secretPrefixesToDelete?: readonly string[];
}

export interface SealedRow {
  readonly name: string;
  readonly sealed: Uint8Array;
  readonly version: number;
}
export interface TokenRow {
  readonly id: string;
  readonly kind: 'api' | 'join' | 'session' | 'link';
  /** Id of the API token that a session, sign-in link or join token depends on. For a join token it can be an OIDC session. */
  readonly parent?: string;
  /** Encoded grants; for join tokens the host's name or `*`. */
  readonly role: string;
  readonly name: string;
  /** Hash of the secret part. */
  readonly hash: string;
  readonly createdAt: Millis;
  readonly expiresAt: Millis | null;
  /** When a single-use token was used, or an API token was disabled. */
  readonly usedAt: Millis | null;
}

/** An acknowledged write survives a crash of this process. */
export interface Store {
  // Objects. Stores implement the untyped signatures; a caller that names a known kind gets its types.
  get<Kind extends string>(key: ObjectKey<Kind>): Promise<StoredObject<Kind> | null>;
  get(key: ObjectKey): Promise<StoredObject | null>;
  list<Kind extends string>(query: ListQuery<Kind>): Promise<ObjectList<Kind>>;
  list(query: ListQuery): Promise<ObjectList>;
  /** Throws `AlreadyExists`. */
  create<Kind extends string>(object: NewObject<Kind>): Promise<StoredObject<Kind>>;
  create(object: NewObject): Promise<StoredObject>;
  /** Throws `NotFound`, or `Conflict` if `expect` is stale. Skips no-op writes. Null if the object was removed. */
  update<Kind extends string>(
    key: ObjectKey<Kind>,
    change: ObjectChange,
    expect?: string,
  ): Promise<StoredObject<Kind> | null>;
  update(key: ObjectKey, change: ObjectChange, expect?: string): Promise<StoredObject | null>;
  /** Streams changes after `since` in order. Throws `Gone` if that version has been compacted. */
  watch(query: {
    readonly kinds?: readonly string[];
    readonly namespace?: string | undefined;
    readonly since?: string | undefined;
    readonly pacing?: WatchPacing;
    readonly signal: AbortSignal;
  }): AsyncIterable<ObjectEvent>;

  // engine
  commit(batch: Batch): Promise<{ readonly stateVersion: number | null; readonly wrote: boolean }>;
  loadState(uid: string): Promise<{ readonly version: number; readonly value: unknown } | null>;
  /** Acquires leases in one write and returns those held. `now` comes from a heartbeat. */
  acquireLeases(
    names: readonly string[],
    holder: string,
    ttl: Millis,
    now: Millis,
  ): Promise<readonly Lease[]>;
  /** Releases all leases of a holder, and removes the holder from the peers. */
  releaseLeases(holder: string): Promise<void>;
  /** Frees the leases whose epoch is lower, and raises them to this one. */
  advanceLeases(epoch: number): Promise<void>;
  /** PostgreSQL uses its own time instead of `now`, and does not wait for writers. Throws `StoreRolledBack`. */
  heartbeat(heartbeat: Heartbeat, now: Millis): Promise<HeartbeatReply>;
  /** The last heartbeat of a running or past holder; 0 if there is none. */
  lastBeat(holder: string): Promise<number>;
  openIntents(clusterUid: string): Promise<readonly JournalEntry[]>;
  journal(query: { readonly clusterUid: string; readonly limit: number }): Promise<readonly JournalEntry[]>;
  /** Newest first. */
  incidents(query: IncidentQuery): Promise<readonly StoredIncident[]>;
  events(query: EventFilter & { readonly limit: number }): Promise<readonly StoredEvent[]>;
  recordEvents(events: readonly NewEvent[]): Promise<void>;

  // secrets and tokens, already encrypted or hashed by src/security
  getSealed(name: string): Promise<SealedRow | null>;
  listSealed(prefix: string): Promise<readonly SealedRow[]>;
  /** A cheap marker per row that changes on every write, including recreation. */
  sealedMarks(prefix: string): Promise<ReadonlyMap<string, string>>;
  /** Throws `Conflict` unless `expect` is the current version (0 for a new row) or null. */
  putSealed(name: string, sealed: Uint8Array, expect: number | null): Promise<number>;
  /** All rows in one transaction, each with the version it was read at (master-key rotation). */
  replaceSealed(rows: readonly SealedRow[]): Promise<void>;
  deleteSealed(prefix: string): Promise<number>;
  putToken(row: TokenRow): Promise<void>;
  getToken(id: string): Promise<TokenRow | null>;
  listTokens(kind: TokenRow['kind']): Promise<readonly TokenRow[]>;
  /** True for exactly one caller, ever. */
  useToken(id: string, now: Millis): Promise<boolean>;
  /** Reverses `useToken`. */
  enableToken(id: string): Promise<void>;
  deleteToken(id: string): Promise<void>;
  getSetting(name: string): Promise<string | null>;
  /** The first write wins; returns the stored value. */
  initSetting(name: string, value: string): Promise<string>;

  /** `replaces` is the `seq` of a record that was committed with its change, before the request's result was known. */
  appendAudit(record: AuditRecord, replaces?: number): Promise<void>;
  /** Newest first. */
  audit(query: AuditQuery): Promise<readonly StoredAuditRecord[]>;

  /** Number of write transactions since open; for the no-change benchmark. */
  readonly writes: number;
  close(): Promise<void>;
}
