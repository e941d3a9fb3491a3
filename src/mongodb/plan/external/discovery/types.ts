/** What discovery has read from an external deployment. It contains server options, which can be secret. */

import type { Finding } from '../../../../api/external.ts';
import { warning } from '../../../../base/findings.ts';
import type { Bytes, Millis } from '../../../../base/units.ts';
import type { Loose } from '../../../../model/schema/paths.ts';
import type { Client } from '../../../../protocol/clients.ts';
import type { EffectiveSettings } from '../../../../protocol/effectiveSettings.ts';
import type { ConnectionFailure } from '../../../../protocol/external.ts';
import type { PeerFacts, ReplSetConfig } from '../../../../protocol/facts.ts';

export interface SurveyedUser {
  /** `db.user`. */
  readonly name: string;
  /** May log in only to certain server addresses. */
  readonly restrictsServer: boolean;
}

/** What a login reveals. */
export interface MemberDetails {
  readonly config: ReplSetConfig;
  readonly peers: readonly PeerFacts[];
  /** The parsed startup options, by dotted name. */
  readonly options: ReadonlyMap<string, unknown>;
  readonly parameters: Loose;
  readonly version: string;
  readonly enterprise: boolean;
  /** False if the default write concern is implicit. */
  readonly hasWriteConcern: boolean;
  readonly dataBytes: Bytes;
  /** `listDatabases` failed or took too long, and `dataBytes` is 0. */
  readonly sizeUnknown?: boolean;
  /** Null if they could not be read, and for watching. */
  readonly settings: EffectiveSettings | null;
  /** The time that the oplog covers. This and the connected clients are absent if the login may not read them. */
  readonly oplogMillis?: Millis;
  readonly clients?: readonly Client[];
  /** The IP address of the control plane, as the member sees it. */
  readonly peerAddress?: string;
  /** Empty if the login may not list them. */
  readonly users: readonly SurveyedUser[];
}

export interface SurveyedServer {
  readonly host: string;
  /** Null if it did not answer. */
  readonly kind: 'member' | 'arbiter' | 'standalone' | 'uninitiated' | 'router' | null;
  readonly setName: string | null;
  /** The server's name in the configuration, which a connection string need not use. */
  readonly me: string | null;
  readonly primary: boolean;
  /** Tells the process from others at the same address. */
  readonly processId?: string;
  readonly keyRejected: boolean;
  /** The server does not accept the new members' certificate as that of a member. */
  readonly certificateRejected?: boolean;
  readonly details: MemberDetails | null;
  readonly failure: ConnectionFailure | null;
}

export interface ExistingDatabase {
  readonly document: Loose;
  /** Belay's own members, as `host:port`. */
  readonly members: readonly string[];
}

export interface DiscoveryInput {
  readonly name: string;
  readonly namespace: string;
  readonly watch: boolean;
  readonly backupsOnly?: { readonly storage?: string | undefined } | undefined;
  readonly backup?: { readonly storage: string } | undefined;
  /** The database of this name, if it only backs the replica set up. */
  readonly existing?: ExistingDatabase | undefined;
  /** The seeds of the connection string, then the other members. */
  readonly servers: readonly SurveyedServer[];
  /** The `replicaSet` option of the connection string. */
  readonly expectedSet: string | undefined;
  /** The name in a `mongodb+srv` connection string. */
  readonly srvHost?: string | undefined;
  readonly hasKey: boolean;
  /** The new members' certificate was given, or its Secret exists. */
  readonly hasCertificate: boolean;
  /** The addresses of `hosts` that this certificate does not name. */
  readonly uncertified: readonly string[];
  /** The connected hosts that accept new members; null if those run in pods. */
  readonly hosts:
    | readonly { readonly name: string; readonly address: string; readonly freeBytes: Bytes }[]
    | null;
  /** The database in Belay that has this member, as `namespace/name`. */
  readonly ownerOf: (host: string) => string | undefined;
}

/** The input with the replica set's most authoritative member. */
export interface Survey extends DiscoveryInput {
  readonly reference: MemberDetails;
}

type Check = readonly [applies: boolean, code: string, message: string, fix: string];

export const warnings = (checks: readonly Check[]): readonly Finding[] =>
  checks.flatMap(([applies, ...finding]) => (applies ? warning(...finding) : []));
