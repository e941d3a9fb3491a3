/** Chooses the backup and the position for a restore or a clone of the latest data. No client makes that choice. */

import type { LatestRequest, LatestTarget, Waiting } from '../../api/backups.ts';
import { BelayError } from '../../base/error.ts';
import { type Consent, judgeLosses, refusedAmong } from '../../base/losses.ts';
import type { Loss } from '../../base/lossKinds.ts';
import { definedFields } from '../../base/records.ts';
import type { Result } from '../../base/result.ts';
import { formatMoment, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { listAll } from '../../engine/listAll.ts';
import type { StoredObject } from '../../engine/store.ts';
import { readProblemOf } from '../../model/kinds/storageTypes.ts';
import { type BackupObject, databaseKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { lossesOf } from '../../mongodb/plan/losses/losses.ts';
import { mayHaveWrites } from '../../mongodb/plan/losses/objects.ts';
import { withoutLaterWrites } from '../../mongodb/plan/losses/restore.ts';
import { withCommonUids, withoutReplaced } from '../../mongodb/plan/protection/backup/catalog/latest.ts';
import {
  type Candidate,
  continuedBy,
  latestProblem,
  latestTargetOf,
  reachOf,
  replacedDataProblem,
  selectorFor,
} from '../../mongodb/plan/protection/backup/catalog/selection.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import { parseDirectory } from '../../protocol/backupDirectory.ts';
import type { ApiDeps } from '../deps.ts';
import { stateOf } from './scene.ts';
import { awaitUpload, UPLOAD_WAIT, type Upload, unwitnessed } from './uploadRequest.ts';

/** A recovery window has the backup of restored data within seconds. */
const CONTINUATION_WAIT: Millis = MINUTE;
/** The limit for listing a database's directory. */
const LISTING_WAIT: Millis = 5 * MINUTE;
/** Longer than a storage's request may stay without a byte, so that an upload is tried again. */
const UPLOAD_IDLE_LIMIT: Millis = 2 * MINUTE;

export const candidatesOf = (backups: readonly BackupObject[]): readonly Candidate[] =>
  withCommonUids(
    backups.map(({ metadata, spec, status }) => ({
      name: metadata.name,
      type: spec.type,
      status: status ?? {},
    })),
  );

interface Search {
  readonly deps: ApiDeps;
  readonly namespace: string;
  readonly request: LatestRequest;
  readonly backups: readonly BackupObject[];
  readonly dryRun: boolean;
  readonly refusal: (message: string) => Error;
}

/** The backup that reaches furthest, and then that of each other storage with the same history. */
async function choices({
  deps,
  namespace,
  request,
  backups,
  refusal,
}: Search): Promise<readonly Candidate[]> {
  const { database: name, backup, storage } = request;
  const all = candidatesOf(backups).filter(
    ({ status }) => storage === undefined || status.storage === storage,
  );
  const named = all.find((each) => each.name === backup);
  if (named?.status.state === 'Missing')
    throw new BelayError('Refused', `backup ${backup} is Missing, so the end of its oplog is unknown`, {
      retry: 'later',
      fix: 'bring its files back and wait for the next storage check, or name the backup without a time',
    });
  const database = name ?? named?.status.source?.name;
  if (database === undefined) throw refusal(`there is no successful backup named ${backup}`);
  const uid = (await deps.store.get({ kind: 'MongoDB', namespace, name: database }))?.metadata.uid;
  const candidates = backup === undefined ? withoutReplaced(all, { namespace, name: database, uid }) : all;
  const select = (among: readonly Candidate[]): Result<Candidate, string> =>
    selectorFor(request)(among, { database, uid, backup, latest: true });
  const first = select(candidates);
  if (!first.ok) throw refusal(first.error);
  const { prefix, storage: own } = first.value.status;
  const twins = candidates.filter(
    ({ status }) => status.continuous && status.prefix === prefix && status.storage !== own,
  );
  const others = [...Map.groupBy(twins, ({ status }) => status.storage).values()].map(select);
  return [first.value, ...others.flatMap((other) => (other.ok ? other.value : []))];
}

/** Passes over a storage that fails its check or its uploads, if another one works. */
async function firstWorking(
  search: Search,
  candidates: readonly Candidate[],
): Promise<Upload & { notes: string[] }> {
  const { deps, namespace, backups, request, dryRun } = search;
  const problems = new Map<Candidate, string | undefined>();
  for (const each of candidates) {
    const storage = await deps.store.get({
      kind: 'BackupStorage',
      namespace,
      name: each.status.storage ?? '',
    });
    problems.set(each, readProblemOf(storage));
  }
  const readable = candidates.filter((each) => !problems.get(each));
  const tried: (readonly [Candidate, Upload])[] = [];
  for (const candidate of readable.length > 0 ? readable : candidates.slice(0, 1)) {
    const backup = backups.find(({ metadata }) => metadata.name === candidate.name)!;
    tried.push([candidate, await awaitUpload(deps, backup, { until: request.until, dryRun })]);
    if (tried.at(-1)?.[1].later !== 'unarchived') break;
  }
  const [chosen, upload] = tried.find(([, { later }]) => later !== 'unarchived') ?? tried[0]!;
  const first = candidates[0]!;
  const reach = `it reaches ${formatMoment(reachOf(first))}, and ${chosen.status.storage} reaches ${formatMoment(reachOf(chosen))}`;
  const cause = problems.get(first) ?? 'it lacks the latest writes';
  const notes =
    chosen === first
      ? []
      : [`BackupStorage ${first.status.storage} is passed over, because ${cause}; ${reach}`];
  return { ...upload, notes };
}

/** The database that has continued after the backup: its own, or the one that has recovered its data. */
async function successorOf(
  deps: ApiDeps,
  backup: BackupObject,
): Promise<StoredObject<'MongoDB'> | undefined> {
  const database = await deps.store.get(databaseKeyOf(backup));
  if (database === null) return undefined;
  const state = await stateOf(deps, desiredFrom(database));
  const isOwn = database.metadata.uid === backup.status?.source?.uid;
  const continues = isOwn || parseDirectory(state.backupPrefix).kind === 'continued';
  return continues && mayHaveWrites(database, state) ? database : undefined;
}

/** `pause` is how long the server itself has waited. Clients add a second between two requests. */
const waiting = (message: string, fix: string, limit: Millis, pause: Millis = 0): Waiting => ({
  message,
  fix,
  attempts: Math.ceil(limit / (pause + SECOND)),
});

/** The result has either a target with its judged losses, which the caller must refuse, or a reason to ask again. */
export async function chooseLatest(
  deps: ApiDeps,
  namespace: string,
  request: LatestRequest,
  { dryRun, consent, refusal }: Pick<Search, 'dryRun' | 'refusal'> & { readonly consent: Consent },
): Promise<LatestTarget> {
  const backups = (await listAll(deps.store, 'Backup', { namespace })).map(deps.archiveEnds.current);
  const search = { deps, namespace, request, backups, dryRun, refusal };
  const candidates = await choices(search);
  const { status: first } = candidates[0]!;
  const otherData = 'for other data, name a backup or a time';
  if (first.lastWritesPending) {
    const message = `the last writes to ${first.source?.name} are known after its deletion has finished and BackupStorage ${first.storage} has been checked`;
    return {
      waiting: waiting(message, withoutLaterWrites(candidates[0]!), LISTING_WAIT),
    };
  }
  const replaced = request.evenIfReplaced ? null : replacedDataProblem(candidates[0]!);
  if (replaced !== null && !first.continuous) throw refusal(`${replaced}; ${otherData}`);
  if (replaced !== null)
    return { waiting: waiting(replaced, `wait for a backup; ${otherData}`, CONTINUATION_WAIT) };

  const { backup: object, later, until, notes } = await firstWorking(search, candidates);
  const others = request.storage === undefined ? backups.map(({ status }) => status ?? {}) : [];
  const backup = continuedBy(others, { name: object.metadata.name, status: object.status ?? {} });
  const problem = latestProblem(backup);
  if (problem !== null) throw refusal(`${problem}; ${otherData}`);
  const source = await successorOf(deps, object);
  const isOwn = source?.metadata.uid === backup.status.source?.uid;
  // Another storage's archive may lead past the end of this one.
  const isContinued = backup.status !== object.status && backup.status.rangeEndReason === undefined;
  const known = isContinued
    ? (await awaitUpload(deps, { ...object, status: backup.status }, { dryRun: true })).later
    : later;
  const listed: readonly Loss[] = source
    ? lossesOf({
        type: 'RestoreLatest',
        backup,
        source,
        later: replacedDataProblem(backup) ? 'unarchived' : isOwn ? known : unwitnessed(deps, source),
        isNamed: request.backup !== undefined,
      })
    : [];
  const losses = judgeLosses(listed, consent);
  if (later === 'uploading' && refusedAmong(losses).length > 0) {
    const message = `the latest writes to ${source?.metadata.name} have not reached BackupStorage ${backup.status.storage}`;
    const wait = waiting(
      message,
      `${withoutLaterWrites(backup)}, or accept the loss of writes`,
      UPLOAD_IDLE_LIMIT,
      UPLOAD_WAIT,
    );
    return {
      waiting: { ...wait, ...definedFields({ until, progress: backup.status.latest?.position }) },
      losses,
    };
  }
  const onlyCopy = isOwn
    ? source?.status?.problems?.find(({ code }) => code === 'BackupMemberAhead')
    : undefined;
  if (onlyCopy)
    notes.push([onlyCopy.message, ...onlyCopy.remedies.map((step) => step.description)].join('; '));
  const target = { backup: backup.name, ...definedFields(latestTargetOf(backup)) };
  return { target, time: formatMoment(reachOf(backup)), notes, losses };
}
