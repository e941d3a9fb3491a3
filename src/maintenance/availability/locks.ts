/**
 * Applies locks to the fleet: those that are held, and the pending actions of higher-priority requests. The latter
 * stay applied between checks of the same priority, so a check pays only for changes.
 */
import type { Millis } from '../../base/units.ts';
import { type Compat, compatOf } from './compat.ts';
import type { Fleet, Item, LockRef } from './fleet.ts';
import { DEFAULT_DURATION } from './limits.ts';
import { isFinal } from './reasons.ts';
import { itemsOf, resolve, type Target } from './resolve.ts';
import type { Entry, Pending, Permission } from './types.ts';

type Lock = readonly [Item, LockRef];

export class Locks {
  readonly #fleet: Fleet;
  readonly #compat: Compat;
  /** By lock id. */
  readonly #held = new Map<string, readonly Lock[]>();
  /** Entries with pending actions, by priority. */
  readonly #waiting = new Map<number, Map<string, Entry>>();
  /** The pending actions of entries with a higher priority than this are applied. */
  #priority = Number.NEGATIVE_INFINITY;
  readonly #applied = new Map<string, readonly Lock[]>();
  /** Entries that have changed since they were applied. */
  readonly #stale = new Map<string, Entry>();

  constructor(fleet: Fleet, compat: Compat) {
    this.#fleet = fleet;
    this.#compat = compat;
  }

  // ── held locks ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Applies a lock unless it is already applied. */
  hold(entry: Entry, permission: Permission): void {
    if (this.#held.has(permission.id)) return;
    const { priority, action } = permission;
    const ref: LockRef = { kind: 'held', priority, permission, task: entryName(entry) };
    const target = resolve(this.#fleet, action);
    const items = action.type === 'lock' ? itemsOf(this.#fleet, target) : this.#cordonItems(entry, target);
    this.#held.set(permission.id, this.#lock(items, ref));
  }

  /** Drained and cordoned nodes keep serving, but count toward the limits. */
  #cordonItems(entry: Entry, target: Target): readonly Item[] {
    if (target.kind !== 'nodes' || compatOf(entry, this.#compat).cordonedNotCounted) return [];
    return target.nodes.map((index) => ({ kind: 'cordon', index }));
  }

  release(permissionId: string): void {
    this.#unlock(this.#held.get(permissionId));
    this.#held.delete(permissionId);
  }

  /** Frees only the components that are up, as YDB does with an expired lock. */
  releaseUp(permissionId: string): void {
    const locks = this.#held.get(permissionId) ?? [];
    const isUp = ([item]: Lock): boolean =>
      item.kind === 'host' || this.#fleet.state(this.#nodeOf(item)) === 'up';
    this.#unlock(locks.filter(isUp));
    this.#held.set(
      permissionId,
      locks.filter((lock) => !isUp(lock)),
    );
  }

  #nodeOf(item: Item): number {
    if (item.kind === 'disk') return this.#fleet.diskNode[item.index] as number;
    return item.kind === 'vdisk' ? (this.#fleet.vdiskNode[item.index] as number) : item.index;
  }

  // ── pending actions ───────────────────────────────────────────────────────────────────────────────────────────────

  queue(entry: Entry): void {
    this.#waiting.set(entry.priority, (this.#waiting.get(entry.priority) ?? new Map()).set(entry.id, entry));
    if (entry.priority < this.#priority) this.#stale.set(entry.id, entry);
  }

  unqueue(id: string, priority: number): void {
    this.#waiting.get(priority)?.delete(id);
    if (this.#waiting.get(priority)?.size === 0) this.#waiting.delete(priority);
    this.#stale.delete(id);
    this.#unapply(id);
  }

  /** Makes the pending actions of strictly higher priorities count as locks. */
  applyQueued(priority: number): void {
    const [low, high] = [Math.min(priority, this.#priority), Math.max(priority, this.#priority)];
    for (const [at, entries] of this.#waiting) {
      if (at < low || at >= high) continue;
      for (const entry of entries.values()) {
        if (priority > this.#priority) this.#apply(entry);
        else this.#unapply(entry.id);
      }
    }
    this.#priority = priority;
    for (const entry of this.#stale.values()) if (entry.priority < priority) this.#apply(entry);
    this.#stale.clear();
  }

  #apply(entry: Entry): void {
    if (this.#applied.has(entry.id)) return;
    const { priority, owner } = entry;
    // An action that can never be granted blocks no other request.
    const real = compatOf(entry, this.#compat).impossibleStaysPending
      ? entry.pending
      : entry.pending.filter((p) => p.refusal === null || !isFinal(p.refusal.reason));
    // One such action makes a whole atomic group impossible.
    if (!entry.partial && real.length < entry.pending.length) return;
    const rest = unevaluatedRetryAt(entry);
    const locks = real.flatMap((p) => {
      const until = expectedEnd(entry, p, rest);
      const ref: LockRef = { kind: 'queued', priority, task: entryName(entry), owner, until };
      return this.#lock(itemsOf(this.#fleet, resolve(this.#fleet, p.action)), ref);
    });
    this.#applied.set(entry.id, locks);
  }

  #unapply(id: string): void {
    this.#unlock(this.#applied.get(id));
    this.#applied.delete(id);
  }

  // ── all locks ─────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Removes all locks from the fleet. */
  clear(): void {
    for (const locks of [...this.#held.values(), ...this.#applied.values()]) this.#unlock(locks);
    this.#held.clear();
    this.#applied.clear();
    this.#waiting.clear();
    this.#stale.clear();
    this.#priority = Number.NEGATIVE_INFINITY;
  }

  #lock(items: readonly Item[], ref: LockRef): readonly Lock[] {
    for (const item of items) this.#fleet.lock(item, ref);
    return items.map((item) => [item, ref] as const);
  }

  #unlock(locks: readonly Lock[] | undefined): void {
    for (const [item, ref] of locks ?? []) this.#fleet.unlock(item, ref);
  }
}

/** When a pending action is expected to have finished; null if unknown. */
function expectedEnd(entry: Entry, { action, refusal }: Pending, rest: Millis | null): Millis | null {
  const from = refusal === null ? rest : refusal.retryAt;
  return from === null ? null : from + (action.duration ?? entry.duration ?? DEFAULT_DURATION);
}

/** An unevaluated action waits for the rest of its group, or for the first of its task's locks to end. */
function unevaluatedRetryAt({ pending, held }: Entry): Millis | null {
  const looked = pending.find((p) => p.refusal !== null)?.refusal;
  if (looked != null) return looked.retryAt;
  const ends = held.flatMap((p) => p.deadline ?? []);
  return ends.length === 0 ? null : ends.reduce((a, b) => Math.min(a, b));
}

/** The name for messages: a task's uid, or the purpose of Belay's own request. */
export const entryName = (entry: Entry): string =>
  entry.uid?.startsWith('hold:') === true && entry.description !== ''
    ? entry.description
    : (entry.uid ?? entry.id);
