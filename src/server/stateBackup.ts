/** Backup and restore of the control plane's own state. A backup is a SQLite store; its secrets stay encrypted. */

import { existsSync } from 'node:fs';
import { chmod, copyFile, link, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { sql } from 'kysely';
import { BelayError, permanent, usage } from '../base/error.ts';
import { type Revocable, type Revocation, revokedSince } from '../base/revocations.ts';
import type { Millis } from '../base/units.ts';
import { keyOf } from '../engine/informer.ts';
import { listAll } from '../engine/listAll.ts';
import { ROLLBACK_SETTING, type Store, type StoredObject, TIMELINE_SETTING } from '../engine/store.ts';
import { namedSource } from '../model/kinds/dataSource.ts';
import { isWatched } from '../model/kinds/watch.ts';
import { OPERATION_FINALIZER } from '../mongodb/effects/core/names.ts';
import { isRestoreOpen } from '../mongodb/effects/protection/restore/objects.ts';
import { awaitsCloneRestore } from '../mongodb/plan/core/activity/restore.ts';
import type { State } from '../mongodb/plan/core/types.ts';
import { markRestored } from '../mongodb/plan/repair/restoredState.ts';
import { listRevocations } from '../security/revocations.ts';
import type { MasterKey } from '../security/seal.ts';
import { openSecrets } from '../security/secrets.ts';
import { openTokens } from '../security/tokens.ts';
import { advanceCounters, copyStore, startTimeline } from '../store/copy.ts';
import type { Dialect } from '../store/dialect.ts';
import { storeDamaged } from '../store/errors.ts';
import { dialectOf, openStore } from '../store/open.ts';
import { directoriesAbove, LOCAL_DISK, renameDurably } from '../system/durable.ts';
import { ensureAdminToken } from './auth/adminToken.ts';
import { storeUrlOf } from './auth/masterKey.ts';
import { systemClock } from './core/clock.ts';
import { refuseIfInUse } from './core/instance.ts';
import { PROJECT_KIND, projectOf } from './features/projects/projects.ts';
import { restoredProject } from './features/projects/restored.ts';
import { readLocalCopy } from './features/revocations/localCopy.ts';
import {
  type Affected,
  applyRevocations,
  disableUnconfirmed,
  enabledCredentials,
} from './features/revocations/olderState.ts';
import { successorWitness } from './features/rollback/marks.ts';
import { STOP, supersededText } from './features/rollback/report.ts';

const CREATED_AT = 'backupCreatedAt';

async function withDialect<T>(url: string, work: (dialect: Dialect) => Promise<T>): Promise<T> {
  const dialect = await dialectOf(url, systemClock);
  return work(dialect)
    .catch((error) => Promise.reject(dialect.translate(error, false)))
    .finally(() => dialect.db.destroy());
}

async function withStore<T>(url: string, work: (store: Store) => Promise<T>): Promise<T> {
  const store = await openStore(url, { clock: systemClock });
  return work(store).finally(() => store.close());
}

export async function withTemporaryFile<T>(parent: string, work: (file: string) => Promise<T>): Promise<T> {
  const directory = await mkdir(parent, { recursive: true, mode: 0o700 })
    .then(() => mkdtemp(join(parent, '.belay-state-')))
    .catch((error: Error) => {
      throw permanent('FileNotWritable', `cannot write to ${parent}: ${error.message}`);
    });
  return work(join(directory, 'state.db')).finally(() => rm(directory, { recursive: true, force: true }));
}

const copy = (from: string, to: string): Promise<void> =>
  withDialect(from, (source) => withDialect(to, (target) => copyStore(source, target)));

const nameOf = ({ metadata }: StoredObject): string => `${metadata.namespace}/${metadata.name}`;
const isUnfinished = ({ status }: StoredObject<'Restore' | 'Operation'>): boolean =>
  !/^(Succeeded|Failed|Cancelled|Unknown)$/.test(status?.state ?? '');

function requireStore(storeUrl: string): void {
  const path = storeUrl.replace(/^(sqlite|file):(\/\/)?/, '');
  if (!/^[a-z][a-z0-9+]*:/.test(path) && !existsSync(path))
    throw usage(
      `there is no store at ${path}`,
      'name the data directory of belay server, DATA/server for belay up, or a PostgreSQL URL with --store',
    );
}

/** `file` is an absolute path. It appears complete or not at all, and is never overwritten. */
export async function backUpState(
  storeUrl: string,
  file: string,
  { duringRestores = false } = {},
): Promise<void> {
  if (existsSync(file)) throw usage(`${file} already exists`, 'choose another file name');
  requireStore(storeUrl);
  await withTemporaryFile(dirname(file), async (temporary) => {
    await copy(storeUrl, temporary);
    await withStore(temporary, async (store) => {
      if (!duringRestores) await refuseUnfinishedRestores(store);
      await store.initSetting(CREATED_AT, new Date().toISOString());
    });
    await link(temporary, file);
    await LOCAL_DISK.flushDirectories(directoriesAbove(file));
  });
}

async function unfinishedRestores(store: Store): Promise<readonly StoredObject[]> {
  const unfinished: StoredObject[] = (await listAll(store, 'Restore')).filter(isUnfinished);
  for (const database of await listAll(store, 'MongoDB')) {
    const state = ((await store.loadState(database.metadata.uid))?.value ?? {}) as Partial<State>;
    if (awaitsCloneRestore(state, namedSource(database.spec)) || state.restore?.active)
      unfinished.push(database);
  }
  return unfinished;
}

/** A restored control plane would not know their outcome. A schedule cannot wait, because drills can run for days. */
async function refuseUnfinishedRestores(store: Store): Promise<void> {
  const unfinished = await unfinishedRestores(store);
  if (unfinished.length > 0)
    throw new BelayError('Conflict', `a restore is in progress: ${unfinished.map(nameOf).join(', ')}`, {
      fix: 'back up the state when it has ended',
    });
}

interface Restored {
  readonly createdAt: string;
  readonly paused: readonly string[];
  /** There are databases, and all belong to projects, whose clients end the pause. */
  readonly hasOnlyProjects: boolean;
  readonly droppedOperations: readonly string[];
  readonly abandonedRestores: readonly string[];
  /** The access that was revoked after the copy was made, and stays so. */
  readonly revoked: readonly Affected[];
  /** The tokens and keys that an admin must confirm. */
  readonly disabled: readonly Affected[];
  /** No later store was at hand, so hosts, users and passwords may have been revoked without a known record. */
  readonly mayLackRecords: boolean;
}

/** What is known about the time after a copy was made. `current` are the tokens and keys of a store that continues the copy. */
interface LaterAccess {
  readonly revocations: readonly Revocation[];
  readonly current?: readonly Revocable[];
}

/**
 * Prepares a private copy of the backup in `dataDir`, then writes it to the empty store in one transaction. With
 * `replace`, the store in `dataDir` is first moved to the directory `replaced` of the result. `revocations` are those
 * that the backup's storage has.
 */
export async function restoreState(
  file: string,
  target: { readonly storeUrl: string; readonly dataDir: string; readonly masterKey: MasterKey },
  replace = false,
  revocations: readonly Revocation[] = [],
): Promise<Restored & { readonly replaced: string | null }> {
  if (replace && target.storeUrl !== storeUrlOf(target.dataDir))
    throw usage(
      '--replace applies only to the SQLite store in the data directory',
      'restore into an empty PostgreSQL schema',
    );
  return withTemporaryFile(target.dataDir, async (temporary) => {
    const createdAt = await openBackup(file, temporary);
    const changes = await withStore(temporary, async (store) => {
      await openSecrets(store, target.masterKey);
      const known = [...revocations, ...(await localRevocations(store, target.dataDir))];
      const later = replace ? await withReplacedStore(store, target.dataDir, known) : { revocations: known };
      return distrustCopy(store, Date.parse(createdAt), later);
    });
    await withDialect(temporary, (dialect) => advanceCounters(dialect, Date.now()));
    await withDialect(temporary, (dialect) => startTimeline(dialect, Date.now()));
    const replaced = replace ? await setStoreAside(target.dataDir) : null;
    await copy(temporary, target.storeUrl);
    return { createdAt, replaced, ...changes };
  });
}

/** Opens a private copy of the backup with the master key, and changes nothing else. Returns the time of the backup. */
export const checkState = (file: string, dataDir: string, masterKey: MasterKey): Promise<string> =>
  withTemporaryFile(dataDir, async (temporary) => {
    const createdAt = await openBackup(file, temporary);
    await withStore(temporary, (store) => openSecrets(store, masterKey));
    return createdAt;
  });

const localRevocations = async (store: Store, dataDir: string): Promise<readonly Revocation[]> =>
  readLocalCopy(dataDir, (await store.getSetting('installation')) ?? '');

const storeFiles = (dataDir: string): readonly string[] =>
  ['belay.db', 'belay.db-wal', 'belay.db-shm'].filter((name) => existsSync(join(dataDir, name)));

const positionOf = async (store: Store): Promise<readonly [number, number]> => [
  Number((await store.getSetting(TIMELINE_SETTING)) ?? 0),
  Number((await store.list({ kind: 'Host', limit: 1 })).resourceVersion),
];

/** Adds what a private copy of the replaced store knows. It vouches for its tokens only if nothing shows a later store. */
async function withReplacedStore(
  backup: Store,
  dataDir: string,
  known: readonly Revocation[],
): Promise<LaterAccess> {
  refuseIfInUse(dataDir);
  const read = async (store: Store): Promise<LaterAccess> => {
    if ((await store.getSetting('installation')) !== (await backup.getSetting('installation')))
      return { revocations: known };
    const own = await listRevocations(store);
    const [position, copied] = [await positionOf(store), await positionOf(backup)];
    const isLatest =
      (await store.getSetting(ROLLBACK_SETTING)) === null &&
      position[0] >= copied[0] &&
      position[1] >= copied[1] &&
      revokedSince([...known, ...(await listRevocations(backup))], own).length === 0;
    return { revocations: [...known, ...own], ...(isLatest && { current: await enabledCredentials(store) }) };
  };
  return withTemporaryFile(dataDir, async (temporary) => {
    for (const name of storeFiles(dataDir))
      await copyFile(join(dataDir, name), temporary + name.slice('belay.db'.length));
    return withStore(temporary, read);
  }).catch(() => ({ revocations: known }));
}

/** The store is not opened, because it may be damaged. Null if there is none. */
async function setStoreAside(dataDir: string): Promise<string | null> {
  refuseIfInUse(dataDir);
  const files = storeFiles(dataDir);
  if (files.length === 0) return null;
  const directory = await mkdtemp(join(dataDir, 'replaced-'));
  for (const name of files) await renameDurably(join(dataDir, name), join(directory, name));
  return directory;
}

/** Treats a store that was restored by other means like a restored state backup. Repeat it after an interruption. */
export async function adoptState(
  storeUrl: string,
  dataDir: string,
  force: boolean,
): Promise<Omit<Restored, 'createdAt'>> {
  requireStore(storeUrl);
  return withStore(storeUrl, async (store) => {
    const witness = force ? null : await successorWitness(store);
    if (witness !== null)
      throw usage(supersededText(witness), `${STOP}; only if no other runs any more, add --force`);
    if (!force && (await store.getSetting(ROLLBACK_SETTING)) === null)
      throw usage(
        'no rollback of this store has been detected',
        'if it is an older copy, add --force; this pauses every database',
      );
    await store.initSetting(ROLLBACK_SETTING, 'belay state adopt has not finished');
    await withDialect(storeUrl, (dialect) => advanceCounters(dialect, Date.now()));
    // The time of the copy is unknown.
    const changes = await distrustCopy(store, 0, { revocations: await localRevocations(store, dataDir) });
    // The control plane keeps running, so no start replaces its disabled token.
    if (existsSync(dataDir)) await ensureAdminToken(dataDir, openTokens(store, systemClock));
    await withDialect(storeUrl, (dialect) => startTimeline(dialect, Date.now()));
    return changes;
  });
}

/** Ends whatever may have changed since the copy was made. */
async function distrustCopy(
  store: Store,
  copiedAt: Millis,
  { revocations, current }: LaterAccess,
): Promise<Omit<Restored, 'createdAt'>> {
  const revoked = await applyRevocations(store, revocations);
  const disabled = await disableUnconfirmed(store, current ?? [], Date.now());
  const changes = await pauseDatabases(store, copiedAt);
  // Restores may have run, and must not run again over newer data. The members show what became of them.
  const restores = (await listAll(store, 'Restore')).filter(isRestoreOpen);
  for (const restore of restores) await store.update(keyOf(restore), { delete: true, finalizers: [] });
  return {
    ...changes,
    abandonedRestores: restores.map(nameOf),
    revoked,
    disabled,
    mayLackRecords: current === undefined,
  };
}

/** Copies and checks a backup, and returns its time. */
async function openBackup(file: string, temporary: string): Promise<string> {
  const fix = 'name a file written by belay state backup';
  await copyFile(file, temporary).catch((error) => {
    throw usage(`cannot copy ${file}: ${error.code}`, fix);
  });
  await chmod(temporary, 0o600);
  const setting = await withDialect(temporary, async ({ db }) => {
    const { rows } = await sql<{ integrity_check: string }>`pragma integrity_check`.execute(db);
    if (rows[0]?.integrity_check !== 'ok') throw new Error(rows[0]?.integrity_check);
    return db.deleteFrom('settings').where('name', '=', CREATED_AT).returning('value').executeTakeFirst();
  }).catch((error) => {
    throw storeDamaged(file, error);
  });
  if (setting === undefined) throw usage(`${file} is a store, but not a state backup`, fix);
  return setting.value;
}

/** The specs may be older than the running databases, and operations that were queued have probably run. */
async function pauseDatabases(
  store: Store,
  copiedAt: Millis,
): Promise<Pick<Restored, 'paused' | 'hasOnlyProjects' | 'droppedOperations'>> {
  const databases = (await listAll(store, 'MongoDB')).filter((database) => !isWatched(database));
  const started = new Set<string | undefined>();
  for (const database of databases) {
    await store.update(keyOf(database), { spec: { ...database.spec, paused: true } });
    const { uid } = database.metadata;
    const stored = await store.loadState(uid);
    if (stored === null) continue;
    const value = markRestored(stored.value as State, Date.now(), namedSource(database.spec));
    for (const operation of [value.operation, ...(value.repairs ?? [])]) started.add(operation?.uid);
    await store.commit({ state: { uid, version: stored.version, value } });
  }
  for (const project of await listAll(store, PROJECT_KIND))
    await store.update(keyOf(project), { spec: restoredProject(projectOf(project), copiedAt, Date.now()) });
  const queued = (await listAll(store, 'Operation')).filter(
    (operation) => isUnfinished(operation) && !started.has(operation.metadata.uid),
  );
  for (const operation of queued) {
    const key = keyOf(operation);
    await store.update(key, { delete: true });
    await store.commit({ releases: [{ key, uid: operation.metadata.uid, finalizer: OPERATION_FINALIZER }] });
  }
  const hasOnlyProjects = databases.length > 0 && databases.every(({ spec }) => spec.kubernetes);
  return { paused: databases.map(nameOf), hasOnlyProjects, droppedOperations: queued.map(nameOf) };
}
