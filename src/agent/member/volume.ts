/** The disk space that a member reports. Small changes are left out, so that an idle member sends nothing. */
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import type { Bytes, Millis } from '../../base/units.ts';
import type { VolumeFacts } from '../../protocol/facts.ts';
import type { Inventory } from '../core/host/inventory.ts';
import { readSpace, steadySpace, usedBytes } from '../core/host/space.ts';
import { COUNT_EVERY, USED_STEP } from '../core/limits.ts';
import { supportsReflinks } from '../features/backup/snapshots/clone.ts';

interface Options {
  readonly serviceId: string;
  readonly inventory: Inventory;
  readonly clock: Clock;
  readonly changed: () => void;
}

export class MemberVolume {
  facts: VolumeFacts | null = null;
  readonly #options: Options;
  #usedBytes: Bytes | null = null;
  #countedAt: Millis | null = null;
  #reflinks: boolean | null = null;
  #probing = false;

  constructor(options: Options) {
    this.#options = options;
  }

  refresh(): void {
    const { inventory, serviceId, changed } = this.#options;
    const id = inventory.service(serviceId)?.volumeId;
    const space = steadySpace(this.facts, id === undefined ? null : readSpace(inventory.dataPath(id)));
    const used = this.#usedBytes === null ? {} : { usedBytes: this.#usedBytes };
    const reflinks = this.#reflinks === null ? {} : { reflinks: this.#reflinks };
    const facts =
      id !== undefined && space
        ? { id, totalBytes: space.totalBytes, freeBytes: space.freeBytes, ...used, ...reflinks }
        : null;
    if (id !== undefined) void this.#count(inventory.dataPath(id));
    if (id !== undefined) void this.#probe(inventory.dataPath(id));
    if (isDeepStrictEqual(facts, this.facts)) return;
    this.facts = facts;
    changed();
  }

  /** The next refresh adds up the files again. */
  expireUsage(): void {
    this.#countedAt = null;
  }

  async #probe(dataPath: string): Promise<void> {
    if (this.#reflinks !== null || this.#probing) return;
    this.#probing = true;
    this.#reflinks = await supportsReflinks(dataPath);
    this.#probing = false;
    if (this.#reflinks !== null) this.refresh();
  }

  async #count(dataPath: string): Promise<void> {
    const now = this.#options.clock.now();
    if (this.#countedAt !== null && now - this.#countedAt < COUNT_EVERY) return;
    this.#countedAt = now;
    const used = await usedBytes(dataPath);
    const reported = this.#usedBytes;
    if (reported !== null && Math.abs(used - reported) < reported * USED_STEP) return;
    this.#usedBytes = used;
    this.refresh();
  }
}
