/** Which operator manages a resource when several watch its namespace. An operator is named after its Lease. */
import { type Millis, SECOND } from '../../base/units.ts';
import type { KubeObject } from './objects.ts';

export const OPERATOR_ANNOTATION = 'belay.dev/operator';

/** How long a new MongoDB is left to the operator of the release whose control plane it names. */
const CLAIM_DELAY: Millis = 30 * SECOND;

export interface Identity {
  /** NAMESPACE/NAME of the Lease. */
  readonly name: string;
  readonly createdAt: Millis;
}

export const operatorOf = (resource: KubeObject | undefined): string | undefined =>
  resource?.metadata.annotations?.[OPERATOR_ANNOTATION] || undefined;

/** The operator that the chart installs with the control plane at this URL. */
export function operatorAt(baseUrl: string): string | undefined {
  const match = /^https:\/\/([^.]+)\.([^.]+)\.svc(\.[^:/]+)?:7717\/*$/.exec(baseUrl.trim());
  return match === null ? undefined : `${match[2]}/${match[1]}-operator`;
}

/** Why this operator must not claim a MongoDB that names no operator yet, if it must not. */
export function claimObstacle(
  self: Identity,
  database: KubeObject,
  { baseUrl, sets }: { readonly baseUrl: string; readonly sets: readonly KubeObject[] },
  now: Millis,
): string | undefined {
  const preferred = operatorAt(baseUrl);
  if (preferred === self.name) return undefined;
  const createdAt = ({ metadata }: KubeObject): Millis => Date.parse(metadata.creationTimestamp);
  // Belay 0.2.0 recorded no owner, but an operator creates its Lease before any StatefulSet.
  if (sets.length > 0)
    return sets.some((set) => createdAt(set) < self.createdAt) ? 'another operator deployed it' : undefined;
  return preferred !== undefined && now - createdAt(database) < CLAIM_DELAY
    ? `its project is in the control plane of operator ${preferred}`
    : undefined;
}
