/** Finds the backups and the point that a restore can use. */

import type { ApiObject } from '../../../api/objects.ts';
import { ignoring } from '../../../base/error.ts';
import { type Result, valueOr } from '../../../base/result.ts';
import { formatMoment, type Millis, SECOND } from '../../../base/units.ts';
import { readProblemOf } from '../../../model/kinds/storageTypes.ts';
import { withCommonUids } from '../../../mongodb/plan/protection/backup/catalog/latest.ts';
import { type Candidate, reachOf } from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { getObject, listAll } from '../../core/connection/client.ts';
import { type Context, inform, warn } from '../../core/context.ts';
import { timestampOf } from '../../core/time.ts';

export const LATEST = 'latest';

/** Converts the value of --time to RFC 3339 or `LATEST`. An age counts from a whole second, which is a restore's resolution. */
export const parseTime = (text: string, now: Millis): string =>
  text.trim().toLowerCase() === LATEST ? LATEST : timestampOf('time', text, now - (now % SECOND));

export const candidateOf = ({ metadata, spec, status = {} }: ApiObject<'Backup'>): Candidate => ({
  name: metadata.name,
  type: spec.type,
  status,
});

export const listCandidates = async ({ client, namespace }: Context): Promise<readonly Candidate[]> =>
  withCommonUids((await listAll(client, 'backups', namespace)).map(candidateOf));

/** Applies --storage. */
export async function onStorage(
  { client, namespace }: Context,
  candidates: readonly Candidate[],
  storage: string | undefined,
): Promise<readonly Candidate[]> {
  if (storage === undefined) return candidates;
  // A mistyped name must not look like a storage without backups.
  await getObject(client, 'backupstorages', namespace, storage);
  return candidates.filter(({ status }) => status.storage === storage);
}

/** Replaces a backup whose storage fails its check, if another storage has a recovery window of the same history. */
export async function onWorkingStorage(
  context: Context,
  first: Candidate,
  candidates: readonly Candidate[],
  select: (among: readonly Candidate[]) => Result<Candidate, string>,
): Promise<Candidate> {
  const { storage, prefix } = first.status;
  const window = candidates.filter(({ status }) => status.continuous && status.prefix === prefix);
  if (window.every(({ status }) => status.storage === storage)) return first;
  const storages = await listAll(context.client, 'backupstorages', context.namespace);
  const problemOf = ({ status }: Candidate): string | undefined =>
    readProblemOf(storages.find(({ metadata }) => metadata.name === status.storage) ?? null);
  const chosen = problemOf(first) ? valueOr(select(window.filter((each) => !problemOf(each))), first) : first;
  if (chosen !== first) {
    const reach = `it reaches ${formatMoment(reachOf(first))}, and ${chosen.status.storage} reaches ${formatMoment(reachOf(chosen))}`;
    warn(context, `BackupStorage ${storage} is passed over, because ${problemOf(first)}; ${reach}`);
  }
  inform(context, `using backup ${chosen.name} on BackupStorage ${chosen.status.storage}`);
  return chosen;
}

/** The first copy that passes its check, if the database's main storage does not. */
export async function workingCopy(
  context: Context,
  { spec }: ApiObject<'MongoDB'>,
): Promise<string | undefined> {
  const { storage: main, copies = [] } = spec.backup ?? {};
  if (copies.length === 0) return undefined;
  const storages = await listAll(context.client, 'backupstorages', context.namespace);
  const problemOf = (name: string | undefined): string | undefined =>
    readProblemOf(storages.find(({ metadata }) => metadata.name === name) ?? null);
  const copy = problemOf(main) && copies.find(({ storage }) => !problemOf(storage))?.storage;
  if (copy)
    warn(
      context,
      `the snapshot goes to ${copy}; BackupStorage ${main} is passed over, because ${problemOf(main)}`,
    );
  return copy;
}

/** Advice for a refused time after the newest backup. Choosing an earlier time instead would lose writes needlessly. */
export function unsavedOplogFix(
  database: ApiObject<'MongoDB'> | null,
  time: Millis,
  now: Millis,
): string | undefined {
  const { pitr, lastSuccessful, restorable, destinations } = database?.status?.backup ?? {};
  const saving = pitr === 'Starting' || pitr === 'Running';
  const base = lastSuccessful?.restoreTo ?? '';
  const last = restorable?.at(-1);
  if (last?.endReason !== undefined && last.to >= base) return undefined;
  if (!(saving && Date.parse(base) < time && time <= now)) return undefined;
  const condition = database?.status?.conditions?.find(({ type }) => type === 'BackupReady');
  const { status, reason = '', message } = condition ?? {};
  // Saving the oplog counts as running while its storage fails.
  const isInterrupted = pitr === 'Starting' ? reason !== 'Starting' : reason.startsWith('Storage');
  if (
    status === 'False' &&
    isInterrupted &&
    !destinations?.some((each) => each.pitr === 'Running' && !each.problem)
  )
    return `repair the backups and run this command again, or choose an earlier time and lose the later writes; the oplog is not being saved: ${message}`;
  const policy = database?.spec.backup;
  const span = policy?.recoveryWindow
    ? `${policy.archiveInterval ?? '10s'}, and less often without writes`
    : policy?.pitr.oplogSpan;
  return `the oplog is saved every ${span}; wait for the next save and run this command again`;
}

/** Backups can outlive their database. */
export const findDatabase = async (
  { client, namespace }: Context,
  name: string,
): Promise<ApiObject<'MongoDB'> | null> =>
  (await getObject(client, 'mongodb', namespace, name).catch(ignoring('NotFound'))) ?? null;
