/** Requests with which an agent inspects and changes a replica set that has members on other machines. */

import { z } from 'zod';
import type { Bytes, Millis } from '../base/units.ts';
import type { AuthMode, TlsMode } from '../model/kinds/security.ts';
import type { CollationUse } from '../model/mongodb/collation.ts';
import type { ExternalBackupCommand } from './backups.ts';
import { type Client, type DirectClient, MOST_CLIENTS } from './clients.ts';
import type { EffectiveSettings } from './effectiveSettings.ts';
import { databaseFacts } from './facts.ts';
import { type DatabaseCommand, memberCommand } from './goalConfig.ts';
import { login } from './login.ts';
import { flag, list, type ObjectOf, object, opaque, secretText, text } from './schema.ts';
import type { StandaloneFacts } from './standalone.ts';

const accessFields = {
  /** `__system`, with the key of the keyfile or, in `$external`, with a member's key and certificate. */
  login,
  tls: object({ caPem: text, clientPem: secretText }).exactOptional(),
};
export type ExternalAccess = ObjectOf<typeof accessFields>;

export const inspectRequest = object({
  ...accessFields,
  hosts: list(text, 200),
  /**
   * `connection`: reports only the hosts that accept no connection. `status`: also follows the hosts' configurations to
   * the other members. `details`: adds the primary's details. `clients`: lists the clients of these hosts.
   */
  depth: z.enum(['connection', 'status', 'details', 'clients']),
  /** With `status` or `details`, each adds the members' field of its name. */
  oplog: flag.exactOptional(),
  directClients: flag.exactOptional(),
  /** With `connection`: reports every host, with its settings in effect. */
  settings: flag.exactOptional(),
  /** With `details`: expects a standalone server, and a login with the role root. */
  standalone: flag.exactOptional(),
});
export type InspectRequest = z.output<typeof inspectRequest>;

export const externalMemberFacts = object({
  /** The `host:port` that the agent connected to. */
  host: text,
  database: databaseFacts,
  /** Why the member counts as unreachable, if more is known than the message. */
  problem: z.enum(['unresolved', 'keyRejected', 'noAuthentication', 'standalone', 'sharded']).exactOptional(),
  details: opaque<SetDetails>().exactOptional(),
  clients: list(opaque<ExternalClient>(), MOST_CLIENTS).exactOptional(),
  /** The oplog of a primary or secondary. */
  oplog: opaque<OplogFacts>().exactOptional(),
  directClients: list(opaque<DirectClient>(), MOST_CLIENTS).exactOptional(),
  /** `details` follows once the primary has added up the size of its data. */
  measuring: flag.exactOptional(),
  settings: opaque<EffectiveSettings>().exactOptional(),
  standalone: opaque<StandaloneFacts>().exactOptional(),
});
export type ExternalMemberFacts = z.output<typeof externalMemberFacts>;

export interface SetDetails {
  readonly tlsMode: TlsMode;
  /** The size on disk, without the oplog. */
  readonly dataBytes: Bytes;
  readonly collation?: CollationUse;
  /** For each mechanism that some user has no alternative to, one such user. */
  readonly requiredModes: readonly { readonly mode: AuthMode; readonly user: string }[];
  /** Absent if they could not be read in time. */
  readonly settings?: EffectiveSettings;
}

export interface OplogFacts {
  /** The time of the oldest entry, by the clock of the primary that wrote it. */
  readonly startsAt: Millis;
  /** By the member's clock. */
  readonly readAt: Millis;
  /** The used share of the oplog's maximum size. */
  readonly usedRatio: number;
}

export interface ExternalClient extends Client {
  readonly connected: boolean;
}

type Supported =
  | ExternalBackupCommand
  | Extract<
      DatabaseCommand,
      { readonly kind: 'reconfig' | 'stepDown' | 'reconcileUsers' | 'setDefaultConcerns' }
    >;

export const externalCommand = object({
  host: text,
  tls: accessFields.tls,
  command: memberCommand as z.ZodType<Supported>,
});
export type ExternalCommand = z.output<typeof externalCommand>;

export interface ConnectionFailure {
  readonly cause: 'name' | 'refused' | 'tls' | 'credentials' | 'version' | 'other';
  readonly message: string;
}
