import type { Millis } from './units.ts';

/** The engine's request to the maintenance service to take one member out of service. */
export interface LockRequest {
  /** Idempotency key, starting with `<object uid>/`. */
  readonly id: string;
  /** `namespace/member`. */
  readonly node: string;
  /** Shown to other requesters, for example `MongoDB default/orders`. */
  readonly holder: string;
  /** Shown to users, for example `restart with the new configuration`. */
  readonly why: string;
  /** Lower is more urgent. */
  readonly priority: number;
  readonly mode: 'strong' | 'weak' | 'smart' | 'force';
  /** The lock expires after this long. */
  readonly duration: Millis;
  /** The member keeps running, and the spec accepts that writes wait for it for a bounded time. */
  readonly stallsWrites?: true;
}
