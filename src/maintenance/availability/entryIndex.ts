import { numberOf } from './requests.ts';
import type { Entry, LockState, Permission } from './types.ts';

interface Put {
  readonly before: Entry | undefined;
  /** The locks that the entry no longer holds. */
  readonly released: readonly Permission[];
  /** False if the entry was removed because it has no locks or pending actions. */
  readonly stays: boolean;
}

/** Indexes the entries by id, task uid and lock id, and tracks id sequences and unsaved changes. */
export class EntryIndex {
  readonly #entries = new Map<string, Entry>();
  readonly #byUid = new Map<string, string>();
  /** Entry ids by lock id. */
  readonly #permissions = new Map<string, string>();
  readonly #changed = new Set<string>();
  nextPermission = 1;
  nextRequest = 1;

  /** Removes all entries and sets the id sequences. */
  reset({ nextPermission, nextRequest }: Pick<LockState, 'nextPermission' | 'nextRequest'>): void {
    this.#entries.clear();
    this.#byUid.clear();
    this.#permissions.clear();
    this.nextPermission = nextPermission;
    this.nextRequest = nextRequest;
  }

  lockState(): Pick<LockState, 'entries' | 'nextPermission' | 'nextRequest'> {
    return {
      entries: [...this.#entries.values()],
      nextPermission: this.nextPermission,
      nextRequest: this.nextRequest,
    };
  }

  get(id: string): Entry | undefined {
    return this.#entries.get(id);
  }

  task(uid: string): Entry | undefined {
    return this.#entries.get(this.#byUid.get(uid) ?? '');
  }

  /** The entry that holds a lock. */
  holderOf(permissionId: string): Entry | undefined {
    return this.#entries.get(this.#permissions.get(permissionId) ?? '');
  }

  all(): Iterable<Entry> {
    return this.#entries.values();
  }

  put(entry: Entry): Put {
    const { id, uid, held, pending } = entry;
    const before = this.#entries.get(id);
    this.#changed.add(id);
    const kept = new Set(held.map((p) => p.id));
    const released = (before?.held ?? []).filter((p) => !kept.has(p.id));
    for (const p of released) this.#permissions.delete(p.id);
    for (const p of held) {
      this.#permissions.set(p.id, id);
      this.nextPermission = Math.max(this.nextPermission, numberOf(p.id) + 1);
    }
    const stays = pending.length > 0 || held.length > 0;
    if (!stays) {
      this.#entries.delete(id);
      if (uid !== null) this.#byUid.delete(uid);
      return { before, released, stays };
    }
    this.#entries.set(id, entry);
    if (uid !== null) this.#byUid.set(uid, id);
    if (before === undefined) this.nextRequest = Math.max(this.nextRequest, numberOf(id) + 1);
    return { before, released, stays };
  }

  /** The ids of the entries that were added, changed or removed since the last call. */
  takeChanges(): readonly string[] {
    const changed = [...this.#changed];
    this.#changed.clear();
    return changed;
  }

  /** Puts back changes that have not been saved. */
  markChanged(ids: readonly string[]): void {
    for (const id of ids) this.#changed.add(id);
  }
}
