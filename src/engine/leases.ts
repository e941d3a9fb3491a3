/**
 * Objects are partitioned over a few leases, all renewed in one write.
 * - The holder stops LEASE_MARGIN before expiry, counted on the monotonic clock from before the renewal was sent.
 * - Writes and commands carry the epoch, so late ones are rejected.
 * - Acquiring a lease, or renewing a lapsed one, requeues its partition.
 */

import type { Clock } from '../base/clock.ts';
import { asBelayError } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import { hash } from '../base/rng.ts';
import type { Millis } from '../base/units.ts';
import { LEASE_MARGIN, LEASE_PARTITIONS, LEASE_RENEW, LEASE_TTL } from './limits.ts';
import type { Fence, Lease, Store } from './store.ts';

export interface LeaseOptions {
  readonly store: Pick<Store, 'acquireLeases' | 'releaseLeases'>;
  readonly clock: Clock;
  readonly log: Log;
  /** Unique per process and start. */
  readonly holder: string;
  readonly onGained: (partitions: ReadonlySet<number>) => void;
  readonly onLost: (partitions: ReadonlySet<number>) => void;
  readonly partitions?: number;
}

interface Held {
  readonly fence: Fence;
  /** Monotonic deadline for starting effects. */
  readonly until: Millis;
}

export class LeaseKeeper {
  /** Renewals since startup: an idle process's only writes. */
  renewals = 0;
  readonly #options: LeaseOptions;
  readonly #names: readonly string[];
  #leases = new Map<number, Held>();
  #cancel: () => void = () => {};
  #stopped = false;
  #closed = false;
  #renewing: Promise<void> = Promise.resolve();

  constructor(options: LeaseOptions) {
    this.#options = options;
    const count = options.partitions ?? LEASE_PARTITIONS;
    this.#names = Array.from({ length: count }, (_, index) => `clusters/${index}`);
  }

  /** Acquires free leases and starts renewing. Store errors are retried in the background. */
  async open(): Promise<void> {
    await this.#renew();
  }

  partitionOf(uid: string): number {
    return hash(uid) % this.#names.length;
  }

  /** Prevents new effects. Leases stay held until `close` so that outcomes can be committed. */
  stop(): void {
    this.#stopped = true;
  }

  /** Null unless the object's lease is held. Check before every effect. */
  fence(uid: string): Fence | null {
    const held = this.#leases.get(this.partitionOf(uid));
    const good = held !== undefined && !this.#stopped && this.#monotonic() < held.until;
    return good ? held.fence : null;
  }

  /** For work that outlasts its effect. */
  holds({ lease, epoch }: Fence): boolean {
    const held = this.#leases.get(this.#names.indexOf(lease));
    return held?.fence.epoch === epoch && this.#monotonic() < held.until;
  }

  /** Partitions held now. */
  get held(): number {
    return [...this.#leases.values()].filter((h) => this.#monotonic() < h.until).length;
  }

  /** Releases the leases for immediate failover. Call after effects have ended. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#cancel();
    await this.#renewing;
    this.#leases.clear();
    await this.#options.store.releaseLeases(this.#options.holder).catch(() => undefined);
  }

  #monotonic(): Millis {
    const { clock } = this.#options;
    return clock.monotonic?.() ?? clock.now();
  }

  async #renew(): Promise<void> {
    const { store, clock, holder, log } = this.#options;
    const sentAt = this.#monotonic();
    try {
      const leases = await store.acquireLeases(this.#names, holder, LEASE_TTL, clock.now());
      this.renewals++;
      if (!this.#closed) this.#take(leases, sentAt + LEASE_TTL - LEASE_MARGIN);
    } catch (failure) {
      const error = asBelayError(failure);
      log.warn('failed to renew leases', { code: error.code, error: error.message });
      this.#expire();
    }
    if (this.#closed) return;
    this.#cancel = clock.at(clock.now() + LEASE_RENEW, () => {
      this.#renewing = this.#renew();
    });
  }

  #take(leases: readonly Lease[], until: Millis): void {
    const before = this.#leases;
    const after = new Map<number, Held>();
    for (const lease of leases) {
      if (lease.holder !== this.#options.holder) continue;
      const partition = this.#names.indexOf(lease.name);
      if (partition >= 0) after.set(partition, { fence: { lease: lease.name, epoch: lease.epoch }, until });
    }
    this.#leases = after;
    const now = this.#monotonic();
    const same = (p: number): boolean => before.get(p)?.fence.epoch === after.get(p)?.fence.epoch;
    const lapsed = (p: number): boolean => (before.get(p)?.until ?? 0) <= now;
    this.#announce(
      [...before.keys()].filter((p) => !same(p)),
      this.#options.onLost,
    );
    this.#announce(
      [...after.keys()].filter((p) => !same(p) || lapsed(p)),
      this.#options.onGained,
    );
  }

  /** Drops expired leases after a failed renewal. */
  #expire(): void {
    const now = this.#monotonic();
    const lost = [...this.#leases].filter(([, held]) => held.until <= now).map(([partition]) => partition);
    for (const partition of lost) this.#leases.delete(partition);
    this.#announce(lost, this.#options.onLost);
  }

  #announce(partitions: readonly number[], notify: (partitions: ReadonlySet<number>) => void): void {
    if (partitions.length > 0) notify(new Set(partitions));
  }
}
