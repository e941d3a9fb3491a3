/** `belay backup` and `belay restore`. */

import type { ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { refused, usage } from '../../../base/error.ts';
import { refuseLosses } from '../../../base/losses.ts';
import type { Loss } from '../../../base/lossKinds.ts';
import { parsePosition } from '../../../base/oplogPosition.ts';
import { formatMoment, type Millis } from '../../../base/units.ts';
import { API_VERSION } from '../../../model/schema/meta.ts';
import { type Loose, mapAt, textAt } from '../../../model/schema/paths.ts';
import {
  type Candidate,
  reachOf,
  selectBackup,
} from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import {
  deletedSourceOf,
  specForBackup,
  specOfLost,
} from '../../../mongodb/plan/protection/restore/cloneSpec.ts';
import { cloneRestoreName } from '../../../mongodb/plan/protection/restore/source.ts';
import { getObject, listAll, type ObjectOf } from '../../core/connection/client.ts';
import { type Context, inform, warn } from '../../core/context.ts';
import { readDocuments } from '../../core/display/reports.ts';
import { acceptLossQuery, type LossOptions } from '../../core/input/losses.ts';
import { create, followJob, jobDocument, show, showResult } from '../../core/jobs.ts';
import { flag, type Options, text, type WaitOptions } from '../../core/options.ts';
import { confirmRestore, planOf, showPlans } from '../preview/commands.ts';
import { untilReady } from '../resources/apply.ts';
import { isBackupOf } from '../resources/backupDeletion.ts';
import { remove } from '../resources/delete.ts';
import { selectedCollections } from './collectionOptions.ts';
import { commandLabels, refuseExistingClone, restoreOfSameCommand } from './repeated.ts';
import { candidateOf, findDatabase, LATEST, listCandidates, onStorage, workingCopy } from './restorePoint.ts';
import { choose, findBackup, usersOf, wantsLatest } from './target.ts';

const timeoutOf = (options: Options): Millis => options['timeout'] as Millis;

async function awaitJob(context: Context, job: ApiObject, options: Options): Promise<void> {
  if (!flag(options, 'wait')) return show(context, job, 'created');
  await showResult(context, await followJob(context, job, timeoutOf(options)), 'Succeeded');
}

const runJob = async (context: Context, document: Loose, options: Options): Promise<void> =>
  awaitJob(
    context,
    await create(context, document, acceptLossQuery((options as LossOptions).acceptLoss)),
    options,
  );

const read = <Plural extends string>(
  { client, namespace }: Context,
  plural: Plural,
  name: string,
): Promise<ObjectOf<Plural>> => getObject(client, plural, namespace, name);

const fallbackOf = (options: Options): Loose => (options['storage'] === undefined ? {} : { fallback: false });

export async function createBackup(context: Context, options: Options, database: string): Promise<void> {
  const { type, compression, expireAfter } = options;
  // The server accepts missing references and waits for them, which would hide a typo.
  const object = await read(context, 'mongodb', database);
  const storage =
    text(options, 'storage') ??
    ((type ?? 'snapshot') === 'snapshot' ? await workingCopy(context, object) : undefined);
  if (storage !== undefined) await read(context, 'backupstorages', storage);
  const spec = { storage, type, compression, expireAfter };
  await runJob(context, jobDocument(context, 'Backup', database, options, spec), options);
}

export async function deleteBackups(
  context: Context,
  options: Options & WaitOptions,
  ...names: string[]
): Promise<void> {
  const database = text(options, 'ofDeleted');
  if (database !== undefined && names.length > 0) throw usage('specify names or --of-deleted, not both');
  const backups = database === undefined ? names : await backupsOfDeleted(context, database);
  await remove(context, ['backup', ...backups], options);
}

async function refuseWithoutBackup(context: Context, database: string, options: Options): Promise<void> {
  const candidates = await onStorage(context, await listCandidates(context), text(options, 'storage'));
  if (candidates.some(({ status }) => status.state === 'Succeeded' && status.source?.name === database))
    return;
  throw refused(
    `${database} has no successful backup`,
    `list the backups with: ${belay(context.namespace, 'backup', 'list', '-o', 'wide')}`,
  );
}

export async function drill(context: Context, options: Options, database: string): Promise<void> {
  const { backup, storage, collection, filter, minCount, host: hosts, memory, timeLimit } = options;
  if (collection === undefined && (filter ?? minCount) !== undefined)
    throw usage('--filter and --min-count need --collection', 'add --collection DB.COLLECTION');
  // The drill chooses its own backup. This only refuses one that would find none.
  await (backup === undefined
    ? refuseWithoutBackup(context, database, options)
    : findBackup(context, database, options));
  const { cron: _, ...defaults } = (await findDatabase(context, database))?.spec.backup?.drill ?? {};
  const query = collection === undefined ? undefined : { collection, filter, minCount };
  const given = Object.entries({ backup, storage, query, hosts, memory, timeLimit }).filter(
    ([, value]) => value !== undefined,
  );
  const spec = { ...defaults, ...Object.fromEntries(given) };
  await runJob(context, jobDocument(context, 'RestoreDrill', database, options, spec), options);
}

export async function createRestore(context: Context, options: Options, database: string): Promise<void> {
  const { backupNamespace, as: restoreAs, replace, allowLessProtection, transform } = options;
  const from = text(options, 'from');
  const namespaces = selectedCollections(options);
  if ((restoreAs ?? replace) !== undefined && namespaces === undefined)
    throw usage(`${replace ? '--replace' : '--as'} needs --collection`, 'add --collection DB.COLLECTION');
  if (backupNamespace !== undefined && (options['backup'] ?? from) === undefined)
    throw usage('--backup-namespace needs --backup or --from', 'add --backup NAME or --from DATABASE');
  await runRestore(context, database, database, options, async () => {
    // A named backup may be another database's.
    const isNamed = options['storage'] === undefined && options['backup'] !== undefined;
    const namespace = (from && text(options, 'backupNamespace')) ?? context.namespace;
    const source = from ?? (isNamed ? undefined : database);
    const { target, losses } = await choose({ ...context, namespace }, source, options);
    const users = usersOf(options);
    const spec = {
      ...target,
      from,
      transform,
      backupNamespace,
      ...fallbackOf(options),
      namespaces,
      restoreAs,
      replace,
      users,
      allowLessProtection,
    };
    return { spec, losses };
  });
}

export async function undoRestore(context: Context, options: Options, undo: string): Promise<void> {
  const { spec } = await read(context, 'restores', undo);
  await runRestore(context, spec.mongodbResourceRef.name, `undo ${undo}`, options, async () => ({
    spec: { undo },
  }));
}

export async function runRestore(
  context: Context,
  database: string,
  subject: string,
  options: Options,
  prepare: () => Promise<{
    readonly spec: Loose;
    readonly losses?: readonly Loss[] | undefined;
    /** Further fields of the plan's structured output. */
    readonly details?: Loose | undefined;
  }>,
): Promise<void> {
  const running = flag(options, 'plan') ? undefined : await restoreOfSameCommand(context, subject, options);
  if (running !== undefined) {
    inform(
      context,
      `the same command has already created restores/${running.metadata.name}, which has not ended`,
    );
    return awaitJob(context, running, options);
  }
  const { keepFor, startWithin, skipChecks, pauseExpiry } = options;
  const previousData = text(options, 'previousData')?.replace(/^./, (first) => first.toUpperCase());
  const { spec, losses = [], details } = await prepare();
  const job = jobDocument(context, 'Restore', database, options, {
    ...spec,
    previousData,
    keepFor,
    skipChecks,
    pauseExpiry,
    startWithin,
  });
  const document = {
    ...job,
    metadata: { ...mapAt(job, 'metadata'), labels: commandLabels(subject, options) },
  };
  const { acceptLoss, yes }: LossOptions = options;
  if (flag(options, 'plan') || !yes) {
    const plan = await planOf(context, document, acceptLoss);
    if (flag(options, 'plan'))
      return showPlans(context, [{ ...plan, ...details, losses: [...losses, ...(plan.losses ?? [])] }]);
    refuseLosses(plan.losses ?? []);
    await confirmRestore(context, plan);
  }
  await runJob(context, document, options);
}

async function declaredDatabase(context: Context, file: string, name: string): Promise<Loose> {
  const documents = await readDocuments(context, [file]);
  const matches = documents.filter(
    ({ value }) =>
      textAt(value, 'kind') === 'MongoDB' &&
      textAt(value, 'metadata', 'name') === name &&
      (textAt(value, 'metadata', 'namespace') ?? context.namespace) === context.namespace,
  );
  if (matches.length === 1) return mapAt(matches[0]?.value);
  throw usage(
    `${file} must declare exactly one MongoDB ${context.namespace}/${name}`,
    'check the new name and --namespace',
  );
}

export async function clone(context: Context, options: Options, source: string, name: string): Promise<void> {
  await refuseExistingClone(context, name);
  const { target } = await choose(context, source, options);
  const all = await listCandidates(context);
  const backup =
    all.find(({ name }) => name === target.backup) ??
    candidateOf(await read(context, 'backups', target.backup));
  const file = text(options, 'filename');
  const deleted = await deletedSource(context, backup);
  const original = await findDatabase(context, source);
  const own = name === source && options['members'] === undefined ? deleted : undefined;
  const document =
    file === undefined
      ? {
          apiVersion: API_VERSION,
          kind: 'MongoDB',
          metadata: { name, labels: own?.labels },
          spec:
            own?.spec ??
            specForBackup(
              { type: backup.type, status: backup.status },
              options['members'] as number | undefined,
              deleted?.spec ?? original?.spec,
              {},
            ),
        }
      : await declaredDatabase(context, file, name);
  const dataSource = {
    ...target,
    pauseExpiry: options['pauseExpiry'] ?? (wantsLatest(options) ? false : undefined),
    allowLessProtection: options['allowLessProtection'],
    transform: options['transform'] ?? mapAt(document, 'spec', 'dataSource')['transform'],
    ...fallbackOf(options),
  };
  const spec = { ...mapAt(document, 'spec'), dataSource };
  const database = await create(
    context,
    { ...document, spec },
    acceptLossQuery((options as LossOptions).acceptLoss),
  );
  if (!context.quiet) for (const warning of cloneWarnings(all, backup, spec, options)) warn(context, warning);
  if (!flag(options, 'wait')) return show(context, database, `created from backup ${backup.name}`);
  await untilReady(context, [database], timeoutOf(options));
  const restores = await listAll(context.client, 'restores', context.namespace);
  const result = restores.find(({ metadata }) => metadata.name === cloneRestoreName(database.metadata));
  if (result !== undefined) inform(context, result.status?.message ?? '');
  await show(
    context,
    await read(context, 'mongodb', name),
    `Ready: cloned from backup ${result?.status?.backup ?? backup.name}`,
  );
}

/** Warns about a clone with less data or fewer members than it could have. */
function cloneWarnings(
  all: readonly Candidate[],
  backup: Candidate,
  spec: Loose,
  options: Options,
): readonly string[] {
  const warnings: string[] = [];
  const { source, restoreTo = '' } = backup.status;
  const time = wantsLatest(options) ? LATEST : text(options, 'time');
  const end =
    time === LATEST
      ? reachOf(backup)
      : (parsePosition(text(options, 'position') ?? '')?.time ?? Date.parse(time ?? restoreTo));
  const usable = all.filter(
    ({ status }) => status.source?.uid === source?.uid && status.problem === undefined,
  );
  const best = selectBackup(usable, { database: source?.name ?? '', latest: true });
  if (best.ok && reachOf(best.value) > end && !(time === LATEST && best.value.name === backup.name))
    warnings.push(
      `the clone stops at ${formatMoment(end)}, but ${source?.name} can be restored up to ${formatMoment(reachOf(best.value))}; for that, clone with --backup ${best.value.name} --time latest`,
    );
  if (
    (options['members'] ?? options['filename']) === undefined &&
    ['mongodsPerShardCount', 'configServerCount'].some((field) => Number(spec[field]) < 3)
  )
    warnings.push(
      'like its source, the clone has replica sets of fewer than three members; for failover, clone with --members 3',
    );
  return warnings;
}

/** The settings of the backup's database, if its deletion has recorded them. */
async function deletedSource(
  { client, namespace }: Context,
  { name, type, status }: Candidate,
): Promise<{ readonly labels: Loose; readonly spec: Loose } | undefined> {
  const { metadata } = await getObject(client, 'backups', namespace, name);
  const deleted = deletedSourceOf(metadata.annotations);
  return deleted && { ...deleted, spec: specOfLost(deleted.spec, { type, status }) };
}

/** Never those of an existing database with this name, or imported ones, whose database may run elsewhere. */
async function backupsOfDeleted({ client, namespace }: Context, name: string): Promise<readonly string[]> {
  const backups = await listAll(client, 'backups', namespace);
  const existing = await listAll(client, 'mongodb', namespace);
  const names = backups
    .filter(({ metadata, status }) => status?.source?.name === name && metadata.finalizers?.length)
    .filter((backup) => !existing.some((database) => isBackupOf(backup, database)))
    .map(({ metadata }) => metadata.name);
  if (names.length > 0) return names;
  throw refused(
    `no deleted database named ${name} has backups`,
    `list the backups with: ${belay(namespace, 'backup', 'list')}`,
  );
}
