/** Keeps a database with a recovery window able to take snapshots and to restore its archive. */
import type { Problem } from '../../base/error.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type Store, type StoredObject } from '../../engine/store.ts';
import { DEFAULT_NAMESPACE } from '../../model/index.ts';
import { WINDOW_FIELD, windowOf, windowStorages } from '../../model/kinds/recoveryWindow.ts';
import { noPasswordText } from '../../model/kinds/snapshotRules.ts';
import { isMap, mapAt, textAt } from '../../model/schema/paths.ts';
import { groupsOf } from '../../mongodb/plan/core/topology.ts';
import { stallRefusal } from '../../mongodb/plan/protection/backup/snapshots/snapshots.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../deps.ts';
import { keyOf } from './admission.ts';

/** A Backup without a type keeps the one that it has, or is a snapshot if its database has a window. */
export async function withBackupType(
  store: Store,
  document: unknown,
  current: StoredObject | null,
): Promise<unknown> {
  const [key, spec] = [keyOf(document, DEFAULT_NAMESPACE), mapAt(document, 'spec')];
  const name = textAt(spec, 'mongodbResourceRef', 'name');
  if (key?.kind !== 'Backup' || !isMap(document) || name === undefined || spec['type'] != null)
    return document;
  const snapshot = isKind(current, 'Backup')
    ? current.spec.type === 'snapshot'
    : windowOf((await store.get({ ...key, kind: 'MongoDB', name }))?.spec) !== undefined;
  return snapshot ? { ...document, spec: { ...spec, type: 'snapshot' } } : document;
}

const hasPassword = (storage: unknown): boolean => isMap(mapAt(storage, 'spec')['encryption']);

/** A storage that does not exist yet is checked when it is applied. */
export async function windowProblems(
  { store, pendingStorages = [] }: ApiDeps,
  next: StoredObject | null,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  if (isKind(next, 'BackupStorage')) return hasPassword(next) ? [] : passwordProblems(store, next, current);
  if (!isKind(next, 'MongoDB') || windowOf(next.spec) === undefined) return [];
  const desired = desiredFrom(next);
  const messages = [
    stallRefusal(
      desired,
      groupsOf(desired).filter(({ role }) => role !== 'router'),
    ),
  ];
  for (const name of windowStorages(next.spec)) {
    const storage =
      pendingStorages.find((pending) => textAt(pending, 'metadata', 'name') === name) ??
      (await store.get({ kind: 'BackupStorage', namespace: next.metadata.namespace, name }));
    if (storage !== null && !hasPassword(storage)) messages.push(noPasswordText(name));
  }
  return messages.flatMap((message) => (message === null ? [] : { path: WINDOW_FIELD, message }));
}

async function passwordProblems(
  store: Store,
  { metadata: { namespace, name } }: StoredObject,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  const required = (text: string): readonly Problem[] => [
    { path: 'spec.encryption.passwordSecretKeyRef', message: `is required ${text}` },
  ];
  const databases = await listAll(store, 'MongoDB', { namespace });
  const user = databases.find(({ spec }) => windowStorages(spec).includes(name));
  if (user !== undefined)
    return required(
      `for the recoveryWindow of ${user.metadata.name}; set it, or first remove the window in a separate change`,
    );
  const backups = hasPassword(current) ? await listAll(store, 'Backup', { namespace }) : [];
  const snapshot = backups.find(({ status }) => status?.storage === name && status.continuous);
  return snapshot === undefined
    ? []
    : required(`to restore snapshots such as ${snapshot.metadata.name}; keep it, or delete them first`);
}
