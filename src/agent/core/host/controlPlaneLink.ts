/** Joins the installation, connects to its control planes, and keeps the host's certificate renewed. */

import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import type { Secret } from '../../../base/secret.ts';
import type { AgentMachine } from '../../../channel/clientOptions.ts';
import {
  type AgentConnection,
  type AgentHandlers,
  type AgentState,
  connectAgent,
  FenceGate,
} from '../../../channel/index.ts';
import type { HostFacts } from '../../../protocol/facts.ts';
import type { Layout } from '../layout.ts';
import { fenceFiles } from './fenceFiles.ts';
import { type IdentityKeeper, identityFacts, keepRenewed, loadOrJoin, type Membership } from './identity.ts';

export interface LinkOptions {
  /** The host's name: a certificate subject, so lower-case letters, digits, dots and dashes. */
  readonly name: string;
  /** Control planes, `https://control:8443`. */
  readonly urls: readonly string[];
  /** Control planes that the host has known since it joined, and no longer uses. */
  readonly forgottenUrls?: readonly string[];
  /** Needed once, to join. */
  readonly joinToken?: Secret<string> | null;
  /** `sha256:…` of the installation's authority; without it the control plane's certificate must be trusted already. */
  readonly caFingerprint?: string | null;
  readonly log: Log;
}

interface Host {
  readonly layout: Layout;
  readonly clock: Clock;
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
  /** Called once for each connection. */
  readonly handlers: () => AgentHandlers;
  readonly state: AgentState;
  readonly machine: AgentMachine | undefined;
  readonly renewed: () => void;
}

export class ControlPlaneLink {
  readonly #options: LinkOptions;
  readonly #host: Host;
  #membership: Membership | null = null;
  #connection: AgentConnection | null = null;
  #identity: IdentityKeeper | null = null;
  #cancels: (() => void)[] = [];

  constructor(options: LinkOptions, host: Host) {
    this.#options = options;
    this.#host = host;
  }

  get connection(): AgentConnection | null {
    return this.#connection;
  }

  get hostFacts(): Pick<HostFacts, 'identity' | 'controlPlanes'> | null {
    const membership = this.#membership;
    return membership && { identity: identityFacts(membership), controlPlanes: this.#urlsOf(membership) };
  }

  join(): Promise<Membership> {
    const { name, urls, joinToken = null, caFingerprint = null, log } = this.#options;
    const { layout, clock, signal } = this.#host;
    const [path, fencesPath] = [layout.identity, layout.fences];
    return loadOrJoin({ path, fencesPath, name, urls, joinToken, caFingerprint, clock, log, signal });
  }

  /** Ends any earlier connection, and sets the membership that `hostFacts` reports. */
  reset(membership: Membership): void {
    this.disconnect();
    this.#membership = membership;
  }

  connect(membership: Membership): void {
    const { layout, clock, handlers, state, machine, renewed } = this.#host;
    const { log } = this.#options;
    const fences = new FenceGate(fenceFiles(layout));
    this.#connection = connectAgent({
      urls: this.#urlsOf(membership),
      identity: () => (this.#membership ?? membership).identity,
      handlers: handlers(),
      state,
      ...(machine && { machine }),
      fences,
      clock,
      log,
    });
    const keeper = keepRenewed({
      path: layout.identity,
      membership: () => this.#membership ?? membership,
      replace: (replacement) => {
        this.#membership = replacement;
        renewed();
      },
      connection: this.#connection,
      clock,
      log,
    });
    this.#identity = keeper;
    this.#cancels.push(() => keeper.stop());
  }

  async renewIdentity(): Promise<void> {
    return this.#identity?.renew();
  }

  onDisconnect(cancel: () => void): void {
    this.#cancels.push(cancel);
  }

  disconnect(): void {
    for (const cancel of this.#cancels.splice(0)) cancel();
    this.#connection?.close();
  }

  #urlsOf(membership: Membership): readonly string[] {
    const { urls, forgottenUrls = [] } = this.#options;
    return [...new Set([...urls, ...membership.urls.filter((url) => !forgottenUrls.includes(url))])];
  }
}
