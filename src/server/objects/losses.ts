/** Collects the facts from which `lossesOf` lists what a change or a deletion of an object loses. */
import { equalValues } from '../../base/equal.ts';
import {
  type Consent,
  describeLosses,
  documentRefusal,
  judgeLosses,
  refusedAmong,
} from '../../base/losses.ts';
import type { Loss } from '../../base/lossKinds.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type StoredObject } from '../../engine/store.ts';
import { addedAcceptances, unusedEntry } from '../../model/kinds/acceptLoss.ts';
import { CONFIRM_RETENTION_FIELD, retentionText } from '../../model/kinds/retention.ts';
import { isWatched } from '../../model/kinds/watch.ts';
import { booleanAt, mapAt } from '../../model/schema/paths.ts';
import { databaseKeyOf, isBackupOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { lossesOf, type Request } from '../../mongodb/plan/losses/losses.ts';
import { timeOf } from '../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../deps.ts';
import { hasNewSource, restoreRequests } from './restores.ts';
import { sceneOf, stateOf } from './scene.ts';

async function changeRequests(
  deps: ApiDeps,
  current: StoredObject | null,
  next: StoredObject,
  document: unknown,
): Promise<readonly Request[]> {
  const { name } = next.metadata;
  if (isKind(current, 'Host') && isKind(next, 'Host') && next.spec.lost && !current.spec.lost)
    return [{ type: 'DeclareHostLost', name, members: deps.membersOn(name) }];
  const restores = hasNewSource(next.spec, current) ? await restoreRequests(deps, next) : [];
  if (!isKind(current, 'MongoDB') || !isKind(next, 'MongoDB') || isWatched(current)) return restores;
  const planned = equalValues(current.spec.backup, next.spec.backup)
    ? undefined
    : { input: await sceneOf(deps, current), desired: desiredFrom(next) };
  const { mode, enabled } = mapAt(document, 'spec', 'backup');
  const disablesBackups =
    next.spec.backup === undefined && (mode === 'disabled' || mode === 'terminated' || enabled === false);
  return [
    ...restores,
    { type: 'ChangeDatabase', name, before: current.spec, after: next.spec, disablesBackups, planned },
  ];
}

/** Adds the consent in the fields of a document to that of its request. */
export function consentOf(current: StoredObject | null, next: StoredObject, consent: Consent): Consent {
  const policy = isKind(next, 'MongoDB') ? next.spec.backup : undefined;
  const source = next.kind === 'MongoDB' ? ['dataSource'] : [];
  return {
    acceptLoss: [...(consent.acceptLoss ?? []), ...addedAcceptances(current?.spec, next.spec)],
    confirmRetention: consent.confirmRetention || policy?.confirmRetention === retentionText(policy),
    allowLessProtection:
      hasNewSource(next.spec, current) && booleanAt(next.spec, ...source, 'allowLessProtection'),
  };
}

/** The judged losses of replacing `current` with `next`. `targeted` has the document, and the losses of a restore's chosen target. */
export async function documentLosses(
  deps: ApiDeps,
  current: StoredObject | null,
  next: StoredObject,
  consent: Consent,
  targeted: { readonly document: unknown; readonly losses: readonly Loss[] },
): Promise<readonly Loss[]> {
  const losses = [
    ...targeted.losses,
    ...(await changeRequests(deps, current, next, targeted.document)).flatMap(lossesOf),
  ];
  return withFieldRemedies(judgeLosses(losses, consentOf(current, next, consent)), current?.spec);
}

/** Says how a document can accept each refused loss. `stored` is the spec that it replaces. */
export const withFieldRemedies = (losses: readonly Loss[], stored: unknown): readonly Loss[] =>
  losses.map((loss) => {
    // A retention has a field of its own, whose value confirms no other retention.
    if (!loss.refused || loss.path === CONFIRM_RETENTION_FIELD) return loss;
    const field = `add ${unusedEntry(stored, loss.kind)} to the list spec.acceptLoss`;
    return { ...loss, remedy: loss.remedy ? `${loss.remedy}; or ${field}` : field };
  });

/** Refuses a document with its losses, each at its field. A project's clients have neither flags nor query parameters. */
export function refuseDocument(losses: readonly Loss[], isManaged: boolean): void {
  const refusal = documentRefusal(losses, !isManaged);
  if (refusal) throw refusal;
}

/** The field `deletes` of a response: what retention deletes, unless that is confirmed. */
export function unconfirmedRetention(losses: readonly Loss[]): { readonly deletes?: string } {
  const deletes = retentionAmong(refusedAmong(losses));
  return deletes === undefined ? {} : { deletes };
}

export const retentionAmong = (losses: readonly Loss[]): string | undefined =>
  describeLosses(losses.filter(({ path }) => path === CONFIRM_RETENTION_FIELD)) || undefined;

/** The choices of a deletion, and the losses that it accepts. */
export interface Deletion extends Consent {
  readonly keepVolumes: boolean;
  readonly keepBackups?: boolean;
  readonly deleteBackups?: boolean;
}

async function deletionRequest(
  deps: Pick<ApiDeps, 'store' | 'clock'>,
  object: StoredObject,
  { keepVolumes, keepBackups = false, deleteBackups }: Deletion,
): Promise<Request | undefined> {
  const { store, clock } = deps;
  const { namespace, name, uid } = object.metadata;
  const canUndo = ({ status }: StoredObject<'Restore'>): boolean => timeOf(status?.undoUntil) > clock.now();
  if (isKind(object, 'Restore')) {
    const hasDatabase = (await store.get(databaseKeyOf(object)))?.metadata.deletionTimestamp === null;
    return {
      type: 'DeleteRestore',
      name,
      undoUntil: hasDatabase && canUndo(object) ? object.status?.undoUntil : undefined,
    };
  }
  if (object.kind !== 'Backup' && (object.kind !== 'MongoDB' || keepVolumes)) return undefined;
  const all = await listAll(store, 'Backup', { namespace });
  if (!isKind(object, 'MongoDB')) {
    const deleted = all.filter(({ metadata }) => metadata.uid === uid);
    const databases = await listAll(store, 'MongoDB', { namespace });
    return { type: 'DeleteBackups', deleted, all, databases, keepsFiles: keepBackups };
  }
  const undoable = (await listAll(store, 'Restore', { namespace }))
    .filter((restore) => databaseKeyOf(restore).name === name && canUndo(restore))
    .map(({ metadata }) => metadata.name);
  const deleted = deleteBackups ? all.filter((backup) => isBackupOf(backup, object)) : undefined;
  const state = await stateOf(deps, desiredFrom(object));
  return { type: 'DeleteDatabase', database: object, state, all, deleted, undoable };
}

/** The judged losses of a deletion. */
export async function deletionLosses(
  deps: Pick<ApiDeps, 'store' | 'clock'>,
  object: StoredObject,
  deletion: Deletion,
): Promise<readonly Loss[]> {
  const request = await deletionRequest(deps, object, deletion);
  return request === undefined ? [] : judgeLosses(lossesOf(request), deletion);
}
