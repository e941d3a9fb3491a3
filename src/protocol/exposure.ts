/** Public routes, as requested from and reported by agents. */

/** One member's `host:port` by horizon name. */
export type Horizons = Readonly<Record<string, string>>;

export interface RouteRequest {
  readonly cidrs: readonly string[];
  /** The member's reserved public port; null lets the platform choose. */
  readonly port: number | null;
  /** Ports that must not be chosen, although they may be unused now. */
  readonly reservedPorts: readonly number[];
}

/** Reported for each member by an agent that has a public address. */
export interface ExposureFacts {
  /** The process itself listens on the public address, where no allowlist applies. */
  readonly listensPublicly: boolean;
  readonly route: null | {
    readonly port: number;
    readonly cidrs: readonly string[];
    readonly mode: 'nftables' | 'proxy';
    /** Why the route is not in effect. */
    readonly error: string | null;
  };
}
