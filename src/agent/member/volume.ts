/** The disk space that a member reports. Small changes are left out, so that an idle member sends nothing. */

import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Millis } from '../../base/units.ts';
import type { VolumeFacts } from '../../protocol/facts.ts';
import { type DataUsage, dataUsage, readSpace, type Space, steadySpace } from '../core/host/space.ts';
import { COUNT_EVERY, USED_STEP } from '../core/limits.ts';
import { copyDirectory } from '../features/backup/snapshots/localCopy.ts';
import { supportsReflinks } from '../features/backup/snapshots/reflinks.ts';
import { bytesBelow } from '../features/backup/snapshots/scratch.ts';
import { spoolDirectory } from '../features/backup/snapshots/spool.ts';
import type { MemberContext } from './context.ts';

const MAX_PARTS = 5;

/** The volume's space, with a snapshot's spool or copy counted as free. They give way to mongod, so they must not cause an expansion of the volume. */
function spaceForMember(dataPath: string): Space | null {
  const space = readSpace(dataPath);
  const borrowed = bytesBelow(spoolDirectory(dataPath)) + bytesBelow(copyDirectory(dataPath));
  return space && { ...space, freeBytes: Math.min(space.totalBytes, space.freeBytes + borrowed) };
}

export class MemberVolume {
  facts: VolumeFacts | null = null;
  readonly #context: MemberContext;
  #usage: DataUsage | null = null;
  /** Of the volume's own disk, while data is outside it. */
  #ownSpace: Space | null = null;
  #counted: { readonly at: Millis; readonly pid: number | null } | null = null;
  #reflinks: boolean | null = null;
  #probing = false;

  constructor(context: MemberContext) {
    this.#context = context;
  }

  refresh(): void {
    const { inventory, service, changed } = this.#context;
    const id = service()?.volumeId;
    const space = steadySpace(this.facts, id === undefined ? null : spaceForMember(inventory.dataPath(id)));
    const used = id === undefined ? {} : this.#usageFacts(inventory.dataPath(id));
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

  #usageFacts(dataPath: string): Pick<VolumeFacts, 'usedBytes' | 'outside'> {
    if (this.#usage === null) return {};
    const { bytes: usedBytes, outsideBytes: bytes, parts } = this.#usage;
    if (parts.length === 0) return { usedBytes };
    this.#ownSpace = steadySpace(this.#ownSpace, readSpace(dirname(dataPath)));
    const volumeFreeBytes = this.#ownSpace?.freeBytes ?? 0;
    return { usedBytes, outside: { parts: parts.slice(0, MAX_PARTS), bytes, volumeFreeBytes } };
  }

  /** The next refresh adds up the files again. */
  expireUsage(): void {
    this.#counted = null;
  }

  /** The volume is on another disk. */
  moved(): void {
    this.#reflinks = null;
    this.expireUsage();
    this.refresh();
  }

  async #probe(dataPath: string): Promise<void> {
    if (this.#reflinks !== null || this.#probing) return;
    this.#probing = true;
    this.#reflinks = await supportsReflinks(dataPath);
    this.#probing = false;
    if (this.#reflinks !== null) this.refresh();
  }

  async #count(dataPath: string): Promise<void> {
    const [now, pid] = [this.#context.clock.now(), this.#context.pid()];
    // A user who links a directory restarts the member.
    if (this.#counted?.pid === pid && Math.abs(now - this.#counted.at) < COUNT_EVERY) return;
    this.#counted = { at: now, pid };
    const [usage, reported] = [await dataUsage(dataPath), this.#usage];
    const isClose = reported !== null && Math.abs(usage.bytes - reported.bytes) < reported.bytes * USED_STEP;
    if (isClose && isDeepStrictEqual(usage.parts, reported.parts)) return;
    this.#usage = usage;
    this.refresh();
  }
}
