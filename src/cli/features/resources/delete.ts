import type { ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { ignoring, usage } from '../../../base/error.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import { BACKUPS_ONLY_DELETION } from '../../../model/kinds/deletion.ts';
import { credentialsSecretOf } from '../../../model/kinds/storageTypes.ts';
import { textAt, valueAt } from '../../../model/schema/paths.ts';
import { listed } from '../../../mongodb/plan/preview/lostTime.ts';
import { getObject, hasKind, locate } from '../../core/connection/client.ts';
import {
  type ApiKind,
  type Context,
  inform,
  kindOf,
  namespaceFor,
  printData,
  structured,
  targetsOf,
} from '../../core/context.ts';
import { follow } from '../../core/display/progress.ts';
import { readDocuments } from '../../core/display/reports.ts';
import { statusOf } from '../../core/display/status.ts';
import {
  acceptLossQuery,
  askAboutRefused,
  confirmPurpose,
  type LossOptions,
  warnOfLosses,
} from '../../core/input/losses.ts';
import type { WaitOptions } from '../../core/options.ts';
import {
  backupsOf,
  isBackupOf,
  listAffectedBackups,
  lossesOfBackups,
  recoverableAmong,
  reportKeptBackups,
} from './backupDeletion.ts';

interface DeleteOptions extends WaitOptions, LossOptions {
  readonly keepVolumes?: boolean;
  readonly keepBackups?: boolean;
  readonly deleteBackups?: boolean;
  readonly ignoreNotFound?: boolean;
  /** Delete what these files declare. */
  readonly filename?: readonly string[];
}

interface Target {
  readonly kind: ApiKind;
  readonly namespace: string;
  readonly name: string;
}

/** What became of one object. `-o json` prints a list of these. */
interface Result {
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  readonly outcome: keyof typeof OUTCOMES | 'Kept' | 'NotFound';
}

const OUTCOMES = {
  Deleted: 'deleted',
  Deleting: 'is being deleted',
  Suspended: 'suspended: volumes, credentials and certificates are kept; apply the same file again to resume',
  Suspending: 'is being suspended',
} as const;

/** `belay delete KIND NAME…` or `-f FILE`. Deleting data needs a confirmation. */
export async function remove(
  context: Context,
  words: readonly string[],
  options: DeleteOptions,
): Promise<void> {
  const { filename: files = [] } = options;
  const named = files.length > 0 ? await fromFiles(context, files) : await fromWords(context, words);
  if (files.length > 0 && words.length > 0) throw usage('specify names or files, not both');
  // Without --ignore-not-found, nothing is deleted unless all the objects exist.
  const found = new Map<Target, ApiObject>();
  for (const target of named) {
    const { kind, namespace, name } = target;
    const read = getObject(context.client, kind.plural, kind.namespaced ? namespace : null, name);
    const object = await (options.ignoreNotFound ? read.catch(ignoring('NotFound')) : read);
    if (object) found.set(target, object);
  }
  const outcomes = found.size === 0 ? undefined : await removeFound(context, found, options);
  const results = named.map(
    (target): Result => ({
      ...target,
      kind: target.kind.kind,
      outcome: outcomes?.get(target) ?? (found.has(target) ? 'Kept' : 'NotFound'),
    }),
  );
  if (structured(context)) await printData(context, results);
}

/** Returns the outcome of each object that was not kept. */
async function removeFound(
  context: Context,
  found: ReadonlyMap<Target, ApiObject>,
  options: DeleteOptions,
): Promise<ReadonlyMap<Target, Result['outcome']>> {
  const [targets, objects] = [[...found.keys()], [...found.values()]];
  const databases = objects.filter((object) => hasKind(object, 'MongoDB'));
  // With --ignore-not-found, a repeated command may find only the other objects of its files.
  if (options.deleteBackups && databases.length === 0 && !options.ignoreNotFound)
    throw usage('--delete-backups applies only to databases');
  const backups = await backupsOf(context, databases);
  const recoverable =
    options.deleteBackups || options.keepVolumes ? [] : recoverableAmong(databases, backups);
  const stays = (object: ApiObject): boolean =>
    hasKind(object, 'Backup') && recoverable.some((database) => isBackupOf(object, database));
  const goes = (object: ApiObject): boolean => !stays(object);
  const acceptLoss = await confirmAll(
    context,
    objects.filter(goes),
    options.deleteBackups ? backups : [],
    options,
  );
  const kept = [
    ...objects.filter(stays),
    ...keptObjects(objects, { ...options, keepBackups: options.keepBackups || recoverable.length > 0 }),
  ];
  for (const { kind, metadata } of kept) context.terminal.err(`keeping ${kind} ${metadata.name}`);
  const unneeded = targets.filter((_, index) => !kept.some((object) => object === objects[index]));
  // A snapshot cannot go before the continuations that need it.
  const isContinuation = (target: Target): boolean =>
    valueAt(found.get(target), ['status', 'continues']) !== undefined;
  const outcomes = new Map<Target, Result['outcome']>();
  for (const batch of batchesOf(unneeded)) {
    const requested: { readonly target: Target; readonly remaining: ApiObject | undefined }[] = [];
    for (const target of batch.toSorted((a, b) => Number(isContinuation(b)) - Number(isContinuation(a))))
      requested.push({
        target,
        remaining: await requestDeletion(context, target, { ...options, acceptLoss }),
      });
    for (const { target, remaining } of requested)
      outcomes.set(target, await awaitDeletion(context, target, remaining, options));
  }
  if (!context.quiet) for (const database of recoverable) await reportKeptBackups(context, database);
  return outcomes;
}

/** A suspended database needs everything declared with it. Kept backups need their storages and credentials. */
function keptObjects(objects: readonly ApiObject[], options: DeleteOptions): readonly ApiObject[] {
  if (!objects.some(({ kind }) => kind === 'MongoDB')) return [];
  if (options.keepVolumes) return objects.filter(({ kind }) => kind !== 'MongoDB');
  if (!options.keepBackups) return [];
  const storages = objects.filter((object) => hasKind(object, 'BackupStorage'));
  const credentials = objects.filter(
    ({ kind, metadata }) =>
      kind === 'Secret' &&
      storages.some(
        (storage) =>
          storage.metadata.namespace === metadata.namespace &&
          [credentialsSecretOf(storage.spec), storage.spec.encryption?.passwordSecretKeyRef.name].includes(
            metadata.name,
          ),
      ),
  );
  return [...storages, ...credentials];
}

/** Consecutive objects of one kind are deleted concurrently. Batches run in order, so users go before their database. */
function batchesOf(targets: readonly Target[]): readonly (readonly Target[])[] {
  const batches: Target[][] = [];
  for (const target of targets) {
    const last = batches.at(-1);
    if (last?.[0]?.kind.kind === target.kind.kind) last.push(target);
    else batches.push([target]);
  }
  return batches;
}

async function fromWords(context: Context, words: readonly string[]): Promise<readonly Target[]> {
  const { kind, names } = await targetsOf(words);
  if (names.length === 0)
    throw usage(
      `no ${kind.plural} specified`,
      `specify at least one name; list them with: ${belay(namespaceFor(context, kind), 'get', kind.plural)}`,
    );
  const namespace = namespaceFor(context, kind) ?? 'default';
  return names.map((name) => ({ kind, namespace, name }));
}

/** The objects of the files in reverse order, so that users come before their database. */
async function fromFiles(context: Context, files: readonly string[]): Promise<readonly Target[]> {
  const documents = await readDocuments(context, files);
  const targets: Target[] = [];
  for (const { value, file } of documents) {
    const [kind, name] = [textAt(value, 'kind'), textAt(value, 'metadata', 'name')];
    if (kind === undefined || name === undefined) throw usage(`a document in ${file} has no kind or name`);
    const namespace = textAt(value, 'metadata', 'namespace') ?? context.namespace;
    targets.unshift({ kind: await kindOf(kind), namespace, name });
  }
  return targets;
}

/** Gets the user's consent to the losses, and returns the accepted kinds. `backups` are those that are deleted with their databases. */
async function confirmAll(
  context: Context,
  objects: readonly ApiObject[],
  backups: readonly ApiObject<'Backup'>[],
  options: DeleteOptions,
): Promise<LossOptions['acceptLoss']> {
  if (options.keepBackups && !options.ignoreNotFound && !objects.some(({ kind }) => hasBackups(kind)))
    throw usage('--keep-backups applies only to databases and backups');
  // A suspension leaves the other objects alone.
  const deleted = options.keepVolumes ? objects.filter(({ kind }) => kind === 'MongoDB') : objects;
  const losses = [
    ...(await lossesOfBackups(
      context,
      deleted.filter((object) => hasKind(object, 'Backup')),
      options,
    )),
  ];
  for (const { kind, metadata } of deleted.filter(({ kind }) => kind === 'MongoDB' || kind === 'Restore')) {
    const params = { ns: metadata.namespace, plural: (await kindOf(kind)).plural, name: metadata.name };
    const query = { ...queryOf(kind, options), dryRun: 'plan' } as const;
    losses.push(
      ...((await context.client.call('DELETE namespaces/{ns}/{plural}/{name}', { params, query })).losses ??
        []),
    );
  }
  const accepted = await askAboutRefused(context, losses, options);
  if (options.keepVolumes) return accepted;
  listAffectedBackups(context, backups);
  const databases = objects.filter(({ kind }) => kind === 'MongoDB');
  for (const { metadata } of databases.filter(({ spec }) => isBackupsOnlySpec(spec)))
    inform(context, `Deleting ${metadata.name} ends its backups. ${BACKUPS_ONLY_DELETION}`);
  // An import brings a forgotten Backup back.
  const yes = options.yes || (options.keepBackups && databases.length === 0);
  const alternative =
    databases.length > 0 ? '--keep-volumes to keep data and credentials' : '--keep-backups to keep the files';
  await confirmPurpose(context, losses, { yes }, `add --yes, or ${alternative}`);
  const unasked = losses.filter(({ intended, refused }) => !refused && (yes || !intended));
  warnOfLosses(
    context,
    unasked,
    `deleting ${listed(deleted.filter(({ kind }) => canLose(kind)).map(({ metadata }) => metadata.name))}`,
  );
  return accepted;
}

const hasBackups = (kind: string): boolean => kind === 'MongoDB' || kind === 'Backup';
const canLose = (kind: string): boolean => hasBackups(kind) || kind === 'Restore';

const queryOf = (
  kind: string,
  options: DeleteOptions,
): Readonly<Record<string, string | true | undefined>> => ({
  keepVolumes: options.keepVolumes || undefined,
  keepBackups: (options.keepBackups && hasBackups(kind)) || undefined,
  deleteBackups: (options.deleteBackups && kind === 'MongoDB') || undefined,
  // The deletion of a Restore has no other effect, so it is for that loss.
  discardUndo: (options.yes && kind === 'Restore') || undefined,
  acceptLoss: canLose(kind) ? acceptLossQuery(options.acceptLoss) : undefined,
});

/** Returns the object while its deletion is pending, and undefined if it is already gone. */
function requestDeletion(
  { client }: Context,
  { kind, namespace, name }: Target,
  options: DeleteOptions,
): Promise<ApiObject | undefined> {
  const { object, params } = locate(kind.plural, kind.namespaced ? namespace : null, name);
  const request = client.call(`DELETE ${object}`, { params, query: queryOf(kind.kind, options) });
  // A continuation may have gone with its snapshot.
  return kind.kind === 'Backup' || options.ignoreNotFound
    ? request.catch(ignoring('NotFound')).then((each) => each ?? undefined)
    : request;
}

async function awaitDeletion(
  context: Context,
  { kind, name }: Target,
  remaining: ApiObject | undefined,
  options: DeleteOptions,
): Promise<Result['outcome']> {
  const keep = options.keepVolumes === true;
  const reference = `${kind.plural}/${name}`;
  if (remaining !== undefined && options.wait) {
    const isSuspended = (o: ApiObject | null): boolean =>
      o !== null &&
      statusOf(o).phase === 'Suspended' &&
      statusOf(o).observedGeneration === o.metadata.generation;
    await follow(context, remaining, {
      timeoutMillis: options.timeout,
      // An object that was recreated under the same name has another uid.
      reached: (o) => (keep ? isSuspended(o) : o === null || o.metadata.uid !== remaining.metadata.uid),
      goal: `${keep ? 'suspension' : 'deletion'} of ${reference}`,
    });
  }
  const isPending = remaining !== undefined && !options.wait;
  const outcome = keep ? (isPending ? 'Suspending' : 'Suspended') : isPending ? 'Deleting' : 'Deleted';
  if (!structured(context))
    context.terminal.out(context.output === 'name' ? reference : `${reference} ${OUTCOMES[outcome]}`);
  return outcome;
}
