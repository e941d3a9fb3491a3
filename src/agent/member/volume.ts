/** The disk space that a member reports. Small changes are left out, so that an idle member sends nothing. */

import { isDeepStrictEqual } from 'node:util';
import type { Bytes, Millis } from '../../base/units.ts';
import type { VolumeFacts } from '../../protocol/facts.ts';
import { readSpace, type Space, steadySpace, usedBytes } from '../core/host/space.ts';
import { COUNT_EVERY, USED_STEP } from '../core/limits.ts';
import { supportsReflinks } from '../features/backup/snapshots/reflinks.ts';
import { spooledBytes } from '../features/backup/snapshots/spool.ts';
import type { MemberContext } from './context.ts';

/** The volume's space, with the spool counted as free. The spool gives way to mongod, so it must not cause an expansion of the volume. */
function spaceWithoutSpool(dataPath: string): Space | null {
  const space = readSpace(dataPath);
  return (
    space && { ...space, freeBytes: Math.min(space.totalBytes, space.freeBytes + spooledBytes(dataPath)) }
  );
}

export class MemberVolume {
  facts: VolumeFacts | null = null;
  readonly #context: MemberContext;
  #usedBytes: Bytes | null = null;
  #countedAt: Millis | null = null;
  #reflinks: boolean | null = null;
  #probing = false;

  constructor(context: MemberContext) {
    this.#context = context;
  }

  refresh(): void {
    const { inventory, service, changed } = this.#context;
    const id = service()?.volumeId;
    const space = steadySpace(
      this.facts,
      id === undefined ? null : spaceWithoutSpool(inventory.dataPath(id)),
    );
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
    const now = this.#context.clock.now();
    if (this.#countedAt !== null && Math.abs(now - this.#countedAt) < COUNT_EVERY) return;
    this.#countedAt = now;
    const used = await usedBytes(dataPath);
    const reported = this.#usedBytes;
    if (reported !== null && Math.abs(used - reported) < reported * USED_STEP) return;
    this.#usedBytes = used;
    this.refresh();
  }
}
