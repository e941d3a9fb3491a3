/** The machines that have lately presented a host's identity, and were turned away. */

import type { Clock } from '../base/clock.ts';
import { type Claim, machineId } from '../protocol/machines.ts';
import { REFUSAL_LIFETIME } from './limits.ts';

/** A template can be started many times. */
const KEPT_PER_HOST = 5;

interface Duplicate {
  readonly claim: Claim;
  readonly cancelExpiry: () => void;
}

export class Duplicates {
  readonly #clock: Clock;
  readonly #changed: (host: string) => void;
  readonly #byHost = new Map<string, Map<string, Duplicate>>();

  constructor(clock: Clock, changed: (host: string) => void) {
    this.#clock = clock;
    this.#changed = changed;
  }

  of(host: string): readonly Claim[] {
    return [...(this.#byHost.get(host)?.values() ?? [])].map(({ claim }) => claim);
  }

  /** The record ends when the machine has stopped trying to connect. */
  note(host: string, claim: Claim): void {
    const known = this.#byHost.get(host) ?? new Map<string, Duplicate>();
    const id = machineId(claim);
    if (!known.has(id) && known.size >= KEPT_PER_HOST) return;
    known.get(id)?.cancelExpiry();
    const cancelExpiry = this.#clock.at(this.#clock.now() + REFUSAL_LIFETIME, () => {
      this.drop(host, claim);
      this.#changed(host);
    });
    this.#byHost.set(host, known.set(id, { claim, cancelExpiry }));
  }

  drop(host: string, claim: Claim): void {
    const known = this.#byHost.get(host);
    known?.get(machineId(claim))?.cancelExpiry();
    known?.delete(machineId(claim));
    if (known?.size === 0) this.#byHost.delete(host);
  }

  clear(): void {
    for (const host of this.#byHost.keys()) for (const claim of this.of(host)) this.drop(host, claim);
  }
}
