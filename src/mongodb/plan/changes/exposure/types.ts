import type { Millis } from '../../../../base/units.ts';
import type { MongoDBSpec } from '../../../../model/index.ts';
import type { Horizons } from '../../../../protocol/exposure.ts';

export type ExposureStep =
  /** Creates the member's public route, or replaces its allowlist. */
  | { readonly kind: 'openRoute'; readonly member: string; readonly cidrs: readonly string[] }
  /** Removes the route and releases its port. */
  | { readonly kind: 'closeRoute'; readonly member: string };

export interface DesiredExposure {
  readonly listenOn?: NonNullable<MongoDBSpec['listenOn']>;
  /** Sorted. Absent for a private database. */
  readonly allowlist?: readonly string[];
  /** In `spec.memberConfig` order. */
  readonly horizons?: readonly Horizons[];
}

export interface ExposureState {
  /** The admitted allowlist. It follows the spec while a maintenance window is open. Absent or empty: private. */
  readonly allowlist?: readonly string[];
  /** The horizons that Belay has managed. Others in the replica set configuration are left alone. */
  readonly horizonNames?: readonly string[];
}

export interface MemberExposure {
  /** The name or IP address that external clients use for the member's route. */
  readonly publicAddress?: string | null;
  /** The public address and the hosts of the member's horizons. Its certificate must cover them. */
  readonly publicNames?: readonly string[];
  /** Further addresses of the route, for certificates that Belay issues. */
  readonly publicIps?: readonly string[];
  readonly route?: RouteState | null;
}

/** The last route request. It outlives the runtime, so that the member keeps its public port. */
export interface RouteState {
  readonly serviceId: string | null;
  /** Empty for a request to close the route. */
  readonly cidrs: readonly string[];
  readonly port: number | null;
  readonly requestedAt: Millis;
  /** Until the platform confirms the request, an earlier allowlist may be in effect. */
  readonly confirmed: boolean;
}
