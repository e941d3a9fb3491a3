/** The storage interface, implemented in src/store. Methods throw BelayError. */
import type { Millis } from '../base/units.ts';

/** Kubernetes' object shape. Times are ISO 8601 in UTC. `resourceVersion` is a decimal number that grows with every write in the store. */
export interface ObjectMetadata {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** +1 with every change of spec. */
  readonly generation: number;
  readonly resourceVersion: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  readonly creationTimestamp: string;
  readonly deletionTimestamp: string | null;
  readonly finalizers: readonly string[];
}
export interface StoredObject<Spec = unknown, Status = unknown> {
  /** `belay.dev/v1` kind. */
  readonly kind: string;
  readonly metadata: ObjectMetadata;
  readonly spec: Spec;
  readonly status: Status | null;
}
export interface ObjectKey {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
}
export interface NewObject {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly finalizers?: readonly string[];
  readonly spec: unknown;
  readonly status?: unknown;
}
/** Fields left out stay as they are. */
export interface ObjectChange {
  readonly spec?: unknown;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly finalizers?: readonly string[];
  /** Marks for deletion (never taken back); an object without finalizers then goes at once. */
  readonly delete?: true;
}
export interface ListQuery {
  readonly kind: string;
  readonly namespace?: string;
  /** Kubernetes' equality and set syntax: `a=b,c!=d,e in (x,y),!f`. */
  readonly labelSelector?: string;
  readonly limit?: number;
  readonly continue?: string;
}
export interface ObjectList {
  readonly items: readonly StoredObject[];
  readonly continue: string | null;
  /** Watch from here to miss nothing. */
  readonly resourceVersion: string;
}
export interface ObjectEvent {
  readonly type: 'ADDED' | 'MODIFIED' | 'DELETED';
  readonly object: StoredObject;
}

/** A right to act on one partition of the clusters; `epoch` grows with every change of holder (S9). */
export interface Lease {
  readonly name: string;
  readonly holder: string;
  readonly epoch: number;
  readonly expiresAt: Millis;
}
/** Put on every write of the engine: refused with `LeaseLost` (never) when the lease has moved on. */
export interface Fence {
  readonly lease: string;
  readonly epoch: number;
}

export interface JournalIntent {
  /** Step id: unique, made by the engine. */
  readonly id: string;
  readonly clusterUid: string;
  readonly step: string;
  readonly target: string;
  readonly reason: string;
  readonly epoch: number;
  readonly at: Millis;
  readonly detail: unknown;
  /**
   * How long, right before it, nothing was worked on because what comes next waited for leave: for a window, or for what
   * somebody else holds. Absent: it did not. More than the time since the step before: it is not known since when.
   */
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
  /** What it is about. */
  readonly regarding: { readonly kind: string; readonly name: string; readonly uid: string };
  readonly type: 'Normal' | 'Warning';
  /** One of the named reasons. */
  readonly reason: string;
  readonly message: string;
  readonly at: Millis;
}
/** Equal events (object, type, reason, message) are one row with a count. */
export interface StoredEvent extends NewEvent {
  readonly id: string;
  readonly count: number;
  readonly firstAt: Millis;
}

/** All writes of one moment, in one transaction: all or nothing. */
export interface Batch {
  readonly fence?: Fence;
  /** `version` is what was loaded (0: not there yet). Conflict → StateConflict. `value: null` removes. */
  readonly state?: { readonly uid: string; readonly version: number; readonly value: unknown };
  readonly intents?: readonly JournalIntent[];
  readonly outcomes?: readonly JournalOutcome[];
  /** Equal to the stored status: no write. An object that is gone or has another uid: ignored. */
  readonly status?: readonly { readonly key: ObjectKey; readonly uid: string; readonly value: unknown }[];
  readonly events?: readonly NewEvent[];
  /** Finalizers to take off; an object marked for deletion whose last one goes is removed with its events kept. */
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
  readonly kind: 'api' | 'join';
  /** `admin`, `operator`, `viewer`; for join tokens the host's name or `*`. */
  readonly role: string;
  readonly name: string;
  /** Hash of the secret part. */
  readonly hash: string;
  readonly createdAt: Millis;
  readonly expiresAt: Millis | null;
  readonly usedAt: Millis | null;
}

/** Durable memory. An acknowledged write survives kill -9 of this process at any moment. */
export interface Store {
  // objects
  get(key: ObjectKey): Promise<StoredObject | null>;
  list(query: ListQuery): Promise<ObjectList>;
  /** AlreadyExists (never). */
  create(object: NewObject): Promise<StoredObject>;
  /** NotFound, Conflict when `expect` is not the current resourceVersion. An equal change writes nothing. Null when the object went (delete without finalizers). */
  update(key: ObjectKey, change: ObjectChange, expect?: string): Promise<StoredObject | null>;
  /** Changes after `since` in order, then new ones as they come, until the signal. `Gone` (never) when `since` is older than what is kept. */
  watch(query: {
    readonly kinds?: readonly string[];
    readonly namespace?: string;
    readonly since?: string;
    readonly signal: AbortSignal;
  }): AsyncIterable<ObjectEvent>;

  // engine
  commit(batch: Batch): Promise<{ readonly stateVersion: number | null; readonly wrote: boolean }>;
  loadState(uid: string): Promise<{ readonly version: number; readonly value: unknown } | null>;
  /** Takes or renews leases in one write; gives those held now. Expired ones of others are taken with epoch + 1. */
  acquireLeases(
    names: readonly string[],
    holder: string,
    ttl: Millis,
    now: Millis,
  ): Promise<readonly Lease[]>;
  releaseLeases(holder: string): Promise<void>;
  openIntents(clusterUid: string): Promise<readonly JournalEntry[]>;
  journal(query: { readonly clusterUid: string; readonly limit: number }): Promise<readonly JournalEntry[]>;
  events(query: {
    readonly namespace?: string;
    readonly uid?: string;
    readonly limit: number;
  }): Promise<readonly StoredEvent[]>;
  recordEvents(events: readonly NewEvent[]): Promise<void>;

  // secrets and tokens (rows only: sealing and hashing are the security adapter's)
  getSealed(name: string): Promise<SealedRow | null>;
  listSealed(prefix: string): Promise<readonly SealedRow[]>;
  /** By name a mark that differs after every write, also when a row was removed and made anew. Far cheaper than the rows. */
  sealedMarks(prefix: string): Promise<ReadonlyMap<string, string>>;
  /** `expect` 0: must not exist. Conflict otherwise. Null: unconditional. */
  putSealed(name: string, sealed: Uint8Array, expect: number | null): Promise<number>;
  /** All rows in one transaction, each with the version it was read at (master-key rotation). */
  replaceSealed(rows: readonly SealedRow[]): Promise<void>;
  deleteSealed(prefix: string): Promise<number>;
  putToken(row: TokenRow): Promise<void>;
  getToken(id: string): Promise<TokenRow | null>;
  listTokens(kind: 'api' | 'join'): Promise<readonly TokenRow[]>;
  /** True for exactly one caller, ever. */
  useToken(id: string, now: Millis): Promise<boolean>;
  deleteToken(id: string): Promise<void>;
  getSetting(name: string): Promise<string | null>;
  /** First writer wins; gives the value that stands. */
  initSetting(name: string, value: string): Promise<string>;

  /** Number of write transactions since open; for the no-change benchmark. */
  readonly writes: number;
  close(): Promise<void>;
}
