/**
 * Persistence for the maintenance service. Tasks are MaintenanceTask objects; all other data is in one state row. Every
 * decision updates that row with compare-and-swap, so of two concurrent control planes one succeeds and the other
 * retries.
 */

import { ignoring } from '../../base/error.ts';
import type { Millis } from '../../base/units.ts';
import { listAll } from '../../engine/listAll.ts';
import type { Batch, NewEvent, ObjectKey, Store, StoredObject } from '../../engine/store.ts';
import { DEFAULT_NAMESPACE, type MaintenanceTask } from '../../model/index.ts';
import {
  type Announcement,
  EMPTY_LOCK_STATE,
  type Entry,
  entryOf,
  isInternal,
  type LockState,
  numberOf,
  statusDocument,
} from '../availability/index.ts';

/** The key of the state row. */
const HEAD = 'maintenance';
export const TASK_KIND = 'MaintenanceTask';

export type TaskDocument = MaintenanceTask['spec'];

interface Head {
  readonly schema: 1;
  /** Incremented by every decision. */
  readonly decisions: number;
  readonly nextPermission: number;
  readonly nextRequest: number;
  /** The control plane's own locks and pending requests. */
  readonly holds: readonly Entry[];
  readonly announcements: readonly Announcement[];
  readonly expired?: LockState['expired'];
  readonly evicting: LockState['evicting'];
  readonly disabled: boolean;
  readonly switched?: Switched;
}

/** Who last disabled or enabled new locks, and when. */
export interface Switched {
  readonly by: string;
  readonly at: Millis;
}

const EMPTY_HEAD: Head = { schema: 1, decisions: 0, holds: [], disabled: false, ...EMPTY_LOCK_STATE };

/** Identifies a task's stored object. */
export interface StoredTaskRef {
  readonly key: ObjectKey;
  readonly uid: string;
  readonly generation: number;
}

export interface Loaded {
  readonly lockState: LockState;
  readonly disabled: boolean;
  readonly switched: Switched | undefined;
  readonly places: ReadonlyMap<string, StoredTaskRef>;
  /** Documents that have not been evaluated. */
  readonly undecided: readonly StoredObject<'MaintenanceTask'>[];
  /** Finished tasks whose objects have yet to be deleted. */
  readonly ended: readonly ObjectKey[];
}

export const taskKey = (name: string): ObjectKey<typeof TASK_KIND> => ({
  kind: TASK_KIND,
  namespace: DEFAULT_NAMESPACE,
  name,
});

export class TaskStore {
  readonly #store: Store;
  #head: Head = EMPTY_HEAD;
  #version = -1;

  constructor(store: Store) {
    this.#store = store;
  }

  /** False if another control plane has stored a decision since the last read or write. */
  async isCurrent(): Promise<boolean> {
    const state = await this.#store.loadState(HEAD);
    return (state?.version ?? 0) === this.#version;
  }

  /** Reads the state row first, so that a concurrent decision makes the next commit fail and retry. */
  async load(): Promise<Loaded> {
    const state = await this.#store.loadState(HEAD);
    this.#version = state?.version ?? 0;
    this.#head = (state?.value as Head | undefined) ?? EMPTY_HEAD;
    const places = new Map<string, StoredTaskRef>();
    const entries: Entry[] = [];
    const undecided: StoredObject<'MaintenanceTask'>[] = [];
    const ended: ObjectKey[] = [];
    for (const object of await listAll(this.#store, TASK_KIND)) {
      const entry = entryOf(object.metadata.name, object.spec, object.status);
      if (object.status === null) undecided.push(object);
      if (entry === null && isEnded(object)) ended.push(taskKey(object.metadata.name));
      if (entry === null) continue;
      entries.push(entry);
      places.set(entry.id, taskRefOf(object));
    }
    entries.push(...this.#head.holds);
    entries.sort((a, b) => a.createdAt - b.createdAt || numberOf(a.id) - numberOf(b.id));
    const { nextPermission, nextRequest, announcements, evicting, expired, disabled, switched } = this.#head;
    const lockState = { entries, announcements, evicting, expired, nextPermission, nextRequest };
    return { lockState, disabled, switched, places, undecided, ended };
  }

  /** The document with this task uid that has not been evaluated, or that was rejected permanently. */
  async find(uid: string, state: 'undecided' | 'refused'): Promise<StoredObject<'MaintenanceTask'> | null> {
    const isIt = ({ metadata, spec, status }: StoredObject<'MaintenanceTask'>): boolean =>
      (spec.uid ?? metadata.name) === uid &&
      (state === 'refused' ? status?.phase === 'Failed' : status === null);
    return (await listAll(this.#store, TASK_KIND)).find(isIt) ?? null;
  }

  /** Stores a decision. Throws `StateConflict`, writing nothing, if another decision came first. */
  async commit(
    lockState: LockState,
    changed: readonly { readonly place: StoredTaskRef; readonly entry: Entry | null }[],
    events: readonly NewEvent[],
    disabled: boolean,
    switched: Switched | undefined,
  ): Promise<void> {
    const { nextPermission, nextRequest, announcements, evicting, expired = [] } = lockState;
    const decisions = this.#head.decisions + 1;
    const head: Head = {
      schema: 1,
      decisions,
      nextPermission,
      nextRequest,
      holds: lockState.entries.filter(isInternal),
      announcements,
      evicting,
      ...(expired.length === 0 ? {} : { expired }),
      disabled,
      ...(switched === undefined ? {} : { switched }),
    };
    const status: NonNullable<Batch['status']> = changed.map(({ place, entry }) => ({
      key: place.key,
      uid: place.uid,
      value: entry === null ? ENDED : statusDocument(entry, place.generation),
    }));
    const { stateVersion } = await this.#store.commit({
      state: { uid: HEAD, version: this.#version, value: head },
      status,
      events,
    });
    this.#head = head;
    this.#version = stateVersion ?? 0;
  }

  /** Creates a task's object. Null if the name is taken. */
  async place(name: string, spec: TaskDocument): Promise<StoredTaskRef | null> {
    const object = await this.#store.create({ ...taskKey(name), spec }).catch(ignoring('AlreadyExists'));
    return object === undefined ? null : taskRefOf(object);
  }

  /** Deletes a task's object, if it exists. */
  async remove(key: ObjectKey): Promise<void> {
    await this.#store.update(key, { delete: true }).catch(ignoring('NotFound'));
  }

  /** Marks a document that can never be granted. */
  async refuse(object: StoredObject<'MaintenanceTask'>, message: string): Promise<void> {
    const { metadata } = object;
    const value = {
      observedGeneration: metadata.generation,
      phase: 'Failed',
      message,
      conditions: [],
      warnings: [],
      actions: [],
    };
    await this.#store.commit({ status: [{ key: taskKey(metadata.name), uid: metadata.uid, value }] });
  }
}

/** The status of a finished task until its object is deleted. */
const ENDED = { phase: 'Ready', message: 'no actions remain', conditions: [], warnings: [], actions: [] };

/** A rejected task is kept, so that its status shows the reason. */
const isEnded = ({ status }: StoredObject<'MaintenanceTask'>): boolean =>
  status !== null && status.phase !== 'Failed';

export const taskRefOf = ({ metadata }: StoredObject<'MaintenanceTask'>): StoredTaskRef => ({
  key: taskKey(metadata.name),
  uid: metadata.uid,
  generation: metadata.generation,
});
