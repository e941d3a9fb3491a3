/** The audit log's part of the storage interface. */
import type { AUDIT_TYPES } from '../base/access.ts';
import type { Millis } from '../base/units.ts';

export interface AuditRecord {
  readonly at: Millis;
  readonly api: 'rest' | 'grpc' | 'ops-manager' | 'mcp' | 'control-plane';
  readonly type: (typeof AUDIT_TYPES)[number];
  /** Null if the caller was not authenticated. */
  readonly actor: string | null;
  /** Id of the token, key or session. Names are not unique. */
  readonly credential: string | null;
  readonly address: string;
  readonly action: string;
  readonly namespace: string | null;
  /** `Kind/name`, or a request path. */
  readonly target: string;
  /** `MongoDB/name`, if the target is a user, backup, restore or other object of that database. */
  readonly regarding: string | null;
  readonly detail: string;
}

export interface StoredAuditRecord extends AuditRecord {
  readonly seq: number;
}

export interface AuditQuery {
  readonly namespaces?: readonly string[] | undefined;
  readonly type?: AuditRecord['type'] | undefined;
  readonly actor?: string | undefined;
  /** Selects the records that have this value as `target` or as `regarding`. A name without a slash selects every kind. */
  readonly target?: string | undefined;
  /** Inclusive. */
  readonly since?: Millis | undefined;
  /** Exclusive. */
  readonly until?: Millis | undefined;
  readonly beforeSeq?: number | undefined;
  /** The number of the newest records to leave out. */
  readonly offset?: number;
  readonly limit: number;
}
