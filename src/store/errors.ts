import { BelayError, permanent } from '../base/error.ts';
import type { ObjectKey } from '../engine/store.ts';

/** `MongoDB prod/orders`, for messages. */
export const describeKey = (key: ObjectKey): string => `${key.kind} ${key.namespace}/${key.name}`;

export const alreadyExists = (what: string): BelayError =>
  permanent('AlreadyExists', `${what} already exists`, 'Choose another name, or update the existing object.');

export const notFound = (what: string): BelayError =>
  permanent('NotFound', `${what} does not exist`, 'Check the name and the namespace.');

export const conflict = (what: string, expected: string, found: string): BelayError =>
  permanent(
    'Conflict',
    `${what} was modified concurrently: its version is ${found}, expected ${expected}`,
    'Get the latest version and apply the change again.',
  );

/** The internal state moved on since it was loaded: the caller plans again from a fresh load. */
export const stateConflict = (uid: string, expected: number, found: number): BelayError =>
  permanent(
    'StateConflict',
    `state of ${uid} is at version ${found}, expected ${expected}`,
    'Reload the state and retry.',
  );

/** The writer no longer holds the lease it acts under; nothing of the batch was written. */
export const leaseLost = (lease: string, epoch: number, found: string): BelayError =>
  permanent(
    'LeaseLost',
    `lease ${lease} with epoch ${epoch} is no longer held (${found})`,
    'Stop reconciling this partition; the new lease holder takes over.',
  );

export const storeInUse = (): BelayError =>
  new BelayError(
    'StoreInUse',
    'the store cannot be migrated while a control plane of an earlier release uses it',
    {
      fix: 'Stop all control planes, and then start the upgraded ones. On Kubernetes, scale the StatefulSet of the server to 0 replicas, and then back.',
    },
  );

export const gone = (since: string, kept: number): BelayError =>
  permanent(
    'Gone',
    `resourceVersion ${since} is too old (changes are retained after ${kept})`,
    'List again and watch from the resourceVersion of that list.',
  );

/** A resourceVersion this store never gave: it was restored from a copy, or it is another store. */
export const fromTheFuture = (since: string, head: number): BelayError =>
  permanent(
    'Gone',
    `resourceVersion ${since} is newer than the store's version ${head}`,
    'List again and watch from the resourceVersion of that list.',
  );

export const beingDeleted = (what: string): BelayError =>
  permanent(
    'BeingDeleted',
    `${what} is being deleted, so finalizers cannot be added`,
    'Wait for the deletion to finish, then recreate the object.',
  );

export const tooLarge = (what: string, bytes: number, limit: number): BelayError =>
  permanent(
    'TooLarge',
    `${what} is ${bytes} bytes; the maximum is ${limit}`,
    'Make it smaller, or split it.',
  );

export const invalidContinue = (): BelayError =>
  permanent('InvalidContinue', 'invalid continue token', 'Start the list again without a continue token.');

export const invalidSelector = (text: string, why: string): BelayError =>
  permanent(
    'InvalidSelector',
    `label selector '${text}': ${why}`,
    'Use the syntax a=b,c!=d,e in (x,y),f notin (z),g,!h.',
  );

export const storeClosed = (): BelayError => permanent('StoreUnavailable', 'the store was closed');

export const storeNewer = (found: number, known: number): BelayError =>
  permanent(
    'StoreNewer',
    `the store has schema ${found} from a newer version of Belay; this version supports up to ${known}`,
    'Start the newer version of belay, or restore a backup of the store taken before the upgrade.',
  );

export const storeLocked = (where: string, cause: unknown): BelayError =>
  new BelayError('StoreLocked', `another process holds the write lock of ${where}`, {
    fix: 'Stop the other Belay process that uses this store, or use PostgreSQL to run several control planes.',
    cause,
  });

export const storeFull = (where: string, cause: unknown): BelayError =>
  new BelayError('StoreFull', `no space left for ${where}; the write was rolled back`, {
    fix: "Free space on the store's disk; Belay recovers without a restart.",
    cause,
  });

export const storeDamaged = (where: string, cause: unknown): BelayError =>
  new BelayError('StoreDamaged', `${where} is not a readable belay store`, {
    retry: 'never',
    fix: 'Check the path. If it is correct, restore the store from a backup.',
    cause,
  });

export function invalidStoreUrl(why: string): BelayError {
  // The URL itself is not repeated: it may hold a password.
  return permanent(
    'InvalidStoreUrl',
    `invalid store URL: ${why}`,
    'Use sqlite:/var/lib/belay/belay.db or postgres://user:password@host:5432/database.',
  );
}

export const storeRolledBack = (): BelayError =>
  permanent(
    'StoreRolledBack',
    'the store has lost writes that this control plane has seen',
    'Restart this control plane, then run belay state adopt.',
  );

export const codeOf = (failure: unknown): string => {
  const code = (failure as { code?: unknown } | null)?.code;
  return typeof code === 'string' ? code : '';
};
