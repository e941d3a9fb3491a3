/** Requests with which an agent inspects and changes a replica set that has members on other machines. */
import type { Secret } from '../base/secret.ts';
import type { Bytes } from '../base/units.ts';
import type { TlsMode } from '../model/index.ts';
import type { AuthMode } from '../model/kinds/security.ts';
import type { DatabaseFacts } from './facts.ts';
import type { DatabaseCommand, Login } from './goalConfig.ts';

export interface ExternalAccess {
  /** `__system`, with the key of the keyfile. */
  readonly login: Login;
  readonly tls?: { readonly caPem: string; readonly clientPem: Secret<string> };
}

export interface InspectRequest extends ExternalAccess {
  readonly hosts: readonly string[];
  /**
   * `connection`: reports only the hosts that accept no connection. `status`: also follows the hosts' configurations to
   * the other members. `details`: adds the primary's details. `clients`: lists the clients of these hosts.
   */
  readonly depth: 'connection' | 'status' | 'details' | 'clients';
}

export interface ExternalMemberFacts {
  /** The `host:port` that the agent connected to. */
  readonly host: string;
  readonly database: DatabaseFacts;
  /** Why the member counts as unreachable, if more is known than the message. */
  readonly problem?: 'unresolved' | 'keyRejected' | 'noAuthentication' | 'standalone' | 'sharded';
  readonly details?: SetDetails;
  readonly clients?: readonly ExternalClient[];
}

export interface SetDetails {
  readonly tlsMode: TlsMode;
  /** The size on disk, without the oplog. */
  readonly dataBytes: Bytes;
  /** For each mechanism that some user has no alternative to, one such user. */
  readonly requiredModes: readonly { readonly mode: AuthMode; readonly user: string }[];
}

export interface ExternalClient {
  readonly address: string;
  readonly application?: string;
  readonly connected: boolean;
}

export interface ExternalCommand extends Pick<ExternalAccess, 'tls'> {
  readonly host: string;
  readonly command: Extract<
    DatabaseCommand,
    { readonly kind: 'reconfig' | 'stepDown' | 'reconcileUsers' | 'setDefaultConcerns' }
  >;
}
