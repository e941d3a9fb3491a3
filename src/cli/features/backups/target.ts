/** The backup and the point that the options of a restore or a clone ask for. */

import type { Waiting } from '../../../api/backups.ts';
import { latestTarget } from '../../../api/latestTarget.ts';
import { belay } from '../../../base/commandLine.ts';
import { refused } from '../../../base/error.ts';
import type { Loss } from '../../../base/lossKinds.ts';
import { pointOf } from '../../../base/oplogPosition.ts';
import type { Millis } from '../../../base/units.ts';
import {
  type Candidate,
  type RestoreTarget,
  selectorFor,
} from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { getObject } from '../../core/connection/client.ts';
import { type Context, inform, warn } from '../../core/context.ts';
import { type LossOptions, warnOfLosses } from '../../core/input/losses.ts';
import { flag, type Options, text } from '../../core/options.ts';
import {
  findDatabase,
  LATEST,
  listCandidates,
  onStorage,
  onWorkingStorage,
  unsavedOplogFix,
} from './restorePoint.ts';

const lacksTarget = ({ backup, time, position }: Options): boolean =>
  (backup ?? time ?? position) === undefined;

export const wantsLatest = (options: Options): boolean => options['time'] === LATEST || lacksTarget(options);

export function usersOf(options: Options): string | undefined {
  if (flag(options, 'usersOnly')) return 'Only';
  return flag(options, 'users') ? 'Include' : undefined;
}

/** The backup, and how far its oplog is replayed. `losses` are the writes that a restore of the latest data leaves out. */
interface Choice {
  readonly target: RestoreTarget & { readonly backup: string };
  readonly losses?: readonly Loss[];
}

/** The control plane chooses the latest target. Without a database, the named backup can be of any. */
async function chooseLatest(
  context: Context,
  database: string | undefined,
  options: Options,
): Promise<Choice> {
  const { client, io } = context;
  const storage = text(options, 'storage');
  // A mistyped name must not look like a storage without backups.
  if (storage !== undefined) await getObject(client, 'backupstorages', context.namespace, storage);
  const request = {
    database,
    backup: text(options, 'backup'),
    storage,
    evenIfReplaced: !lacksTarget(options),
    namespaces: options['collection'] as readonly string[] | undefined,
    restoreAs: text(options, 'as'),
    replace: flag(options, 'replace') || undefined,
    users: usersOf(options),
  };
  const wait = {
    call: client.call,
    sleep: (millis: Millis) => io.sleep(millis, new AbortController().signal),
    onWaiting: ({ message, fix }: Waiting) => inform(context, `waiting: ${message}; ${fix}`),
  };
  const namespace = text(options, 'backupNamespace') ?? context.namespace;
  const dryRun = flag(options, 'plan');
  const {
    target,
    notes,
    losses = [],
  } = await latestTarget(wait, namespace, request, { ...(options as LossOptions), dryRun });
  for (const note of notes) warn(context, note);
  if (!dryRun) warnOfLosses(context, losses);
  return { target, losses };
}

export async function choose(
  context: Context,
  database: string | undefined,
  options: Options,
): Promise<Choice> {
  if (wantsLatest(options)) return chooseLatest(context, database, options);
  const backup =
    database === undefined ? String(options['backup']) : (await findBackup(context, database, options)).name;
  return { target: { backup, pointInTime: text(options, 'time'), oplogPosition: text(options, 'position') } };
}

/** The named backup, or the one that reaches the time or the position. */
export async function findBackup(context: Context, database: string, options: Options): Promise<Candidate> {
  const oplogPosition = text(options, 'position');
  const point = pointOf({ pointInTime: text(options, 'time'), oplogPosition });
  const candidates = await onStorage(context, await listCandidates(context), text(options, 'storage'));
  const source = await findDatabase(context, database);
  // The server looks for the files of a Missing backup again.
  const missing = candidates.find(
    ({ name, status }) =>
      name === options['backup'] && status.state === 'Missing' && status.source?.name === database,
  );
  if (missing !== undefined) return missing;
  const { collection: namespaces, as: restoreAs, replace } = options;
  const select = selectorFor({ namespaces, restoreAs, replace, users: usersOf(options), oplogPosition });
  const wanted = {
    database,
    uid: source?.metadata.uid,
    backup: text(options, 'backup'),
    // With --skip-checks, a named backup may be tried beyond its range, as after a damaged file was put back.
    ...(flag(options, 'skipChecks') && options['backup'] !== undefined ? {} : point),
  };
  const chosen = select(candidates, wanted);
  if (chosen.ok)
    return onWorkingStorage(context, chosen.value, candidates, (others) => select(others, wanted));
  const wait =
    options['backup'] === undefined
      ? unsavedOplogFix(source, point?.time ?? Number.NaN, context.now())
      : undefined;
  const storage = text(options, 'storage') ?? source?.spec.backup?.storage;
  const precedesAll =
    point &&
    candidates.every(
      ({ status }) => status.source?.name !== database || point.time < Date.parse(status.restoreTo ?? ''),
    );
  const earlier =
    precedesAll && storage
      ? `; if the storage has earlier ones, as after a recovery, run: ${belay(context.namespace, 'backup', 'import', storage)}`
      : '';
  throw refused(
    chosen.error,
    wait ?? `list the backups with: ${belay(context.namespace, 'backup', 'list', '-o', 'wide')}${earlier}`,
  );
}
