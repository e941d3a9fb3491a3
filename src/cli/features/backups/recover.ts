/** `belay restore recover`. The control plane does the recovery; this applies the storage first, and reports the result. */

import type { ApiObject } from '../../../api/objects.ts';
import type { Recovery } from '../../../api/recovery.ts';
import { belay } from '../../../base/commandLine.ts';
import { asBelayError, ignoring, permanent, usage } from '../../../base/error.ts';
import { acceptedKinds } from '../../../base/losses.ts';
import type { LossKind } from '../../../base/lossKinds.ts';
import { formatList, MINUTE, type Millis } from '../../../base/units.ts';
import type { SourceDocument } from '../../../model/index.ts';
import { destinationStorages } from '../../../model/kinds/recoveryWindow.ts';
import { type Loose, mapAt, textAt } from '../../../model/schema/paths.ts';
import { applicationChanges } from '../../../mongodb/plan/protection/recovery/applications.ts';
import { earlierRecovery } from '../../../mongodb/plan/protection/recovery/origin.ts';
import { getObject, listAll } from '../../core/connection/client.ts';
import { type Context, inform, printResult, structured, warn } from '../../core/context.ts';
import { readDocuments, refuse } from '../../core/display/reports.ts';
import { inApplyOrder } from '../../core/input/batchReferences.ts';
import { acceptLossQuery } from '../../core/input/losses.ts';
import { show } from '../../core/jobs.ts';
import type { WaitOptions } from '../../core/options.ts';
import { asText, inLine } from '../../core/output.ts';
import { applyDocument, untilReady, validateDocuments } from '../resources/apply.ts';
import { documentsToApply, refersTo } from './recoverFiles.ts';

/** The server lists the storage, and then checks the directory of the latest backup. */
const SEARCH_TIMEOUT: Millis = 10 * MINUTE;

interface RecoverOptions extends WaitOptions {
  readonly storage?: string;
  readonly filename?: readonly string[];
  readonly backup?: string;
  readonly fromNamespace?: string;
  readonly members?: number;
  readonly trial?: boolean;
  readonly pauseExpiry?: boolean;
  readonly setIsLost?: boolean;
  readonly acceptLoss?: readonly LossKind[];
  readonly takeOver?: boolean;
  readonly print?: boolean;
}

const isOfKind = ({ value }: SourceDocument, kind: string): boolean => textAt(value, 'kind') === kind;
const nameOf = ({ value }: SourceDocument): string => textAt(value, 'metadata', 'name') ?? '';

/** For a trial. Other documents stay as they are. */
export function withReadOnlyStorage(document: SourceDocument): SourceDocument {
  if (!isOfKind(document, 'BackupStorage')) return document;
  const spec = { ...mapAt(document.value, 'spec'), readOnly: true };
  return { ...document, value: { ...mapAt(document.value), spec } };
}

/** Moves a document of the lost database's namespace, with its reference to the database, to the new namespace. */
function movedDocument(document: SourceDocument, from: string, to: string): SourceDocument {
  const moved = (fields: Loose): Loose =>
    fields['namespace'] === from ? { ...fields, namespace: to } : fields;
  const value = mapAt(document.value);
  const reference = mapAt(value, 'spec', 'mongodbResourceRef');
  const spec = reference['namespace'] === from && {
    spec: { ...mapAt(value, 'spec'), mongodbResourceRef: moved(reference) },
  };
  return { ...document, value: { ...value, metadata: moved(mapAt(value, 'metadata')), ...spec } };
}

/**
 * Refuses files that declare the storage in another namespace. They would change that namespace, and
 * the recovery would not find its storage.
 */
function refuseForeignStorage(given: readonly SourceDocument[], storage: string, namespace: string): void {
  const namespaces = given
    .filter((document) => isOfKind(document, 'BackupStorage') && nameOf(document) === storage)
    .map(({ value }) => textAt(value, 'metadata', 'namespace') ?? namespace);
  const [other] = namespaces;
  if (other === undefined || namespaces.includes(namespace)) return;
  throw usage(
    `the files declare BackupStorage ${storage} in namespace ${other}, and not in ${namespace}`,
    `to recover in ${other}, pass -n ${other}; to recover its database in ${namespace}, add --from-namespace ${other}`,
  );
}

export async function recover(context: Context, options: RecoverOptions, name: string): Promise<void> {
  const { client, namespace, terminal } = context;
  const { backup, fromNamespace, members, trial, pauseExpiry, setIsLost, takeOver, print } = options;
  if (takeOver && [fromNamespace, members, trial, pauseExpiry, setIsLost, print].some(Boolean))
    throw usage('--take-over keeps the database as it is', 'combine it only with -f, --storage and --backup');
  const read = options.filename ? await readDocuments(context, options.filename) : [];
  const given = fromNamespace ? read.map((each) => movedDocument(each, fromNamespace, namespace)) : read;
  const declared = given.find((document) => isOfKind(document, 'MongoDB') && nameOf(document) === name);
  const storages = options.storage === undefined ? storagesIn(given, declared) : [options.storage];
  for (const storage of storages) refuseForeignStorage(given, storage, namespace);
  const existing = await getObject(client, 'mongodb', namespace, name).catch(ignoring('NotFound'));
  if (existing && trial)
    throw permanent(
      'AlreadyExists',
      `MongoDB ${namespace}/${name} exists`,
      `run the trial in another namespace, with -n NAMESPACE --from-namespace ${fromNamespace ?? namespace}`,
    );
  const result = existing && !print ? earlierRecovery(existing, options) : null;
  if (existing && result !== null) return reportEarlier(context, options, existing, result);
  // The control plane refuses an existing database, whose Secrets and users must then stay as they are.
  const chosen = existing ? [] : await documentsToApply(context, given, name);
  const needed = trial ? chosen.map(withReadOnlyStorage) : chosen;
  await applyAll(context, needed, print);
  const pending = print && needed.length > 0 ? needed.map(({ value }) => mapAt(value)) : undefined;

  inform(context, `looking for the latest data of ${name} in BackupStorage ${formatList(storages)}`);
  const document = declared && mapAt(declared.value);
  const request = (storage: string, dryRun = print): Promise<Recovery> =>
    client.call('POST namespaces/{ns}/backupstorages/{name}/recover', {
      params: { ns: namespace, name: storage },
      body: {
        database: name,
        document,
        backup,
        fromNamespace,
        members,
        trial,
        pauseExpiry,
        setIsLost,
        takeOver: dryRun ? undefined : takeOver,
        pending,
        dryRun,
      },
      query: { acceptLoss: acceptLossQuery(options.acceptLoss) },
      signal: AbortSignal.timeout(SEARCH_TIMEOUT),
    });
  const storage = await withLatestData(context, storages, (each) => request(each, true));
  if (trial && !print && !(await getObject(client, 'backupstorages', namespace, storage)).spec.readOnly)
    warn(context, `BackupStorage ${storage} lacks spec.readOnly, so its checks write test files`);
  if (!(trial || print || takeOver || acceptedKinds(options).includes('writes')))
    inform(context, 'checking that the original has stopped, which can take two minutes');
  const recovery = await request(storage);
  if (declared)
    inform(
      context,
      takeOver
        ? `the spec is the recorded one; to change it, apply ${declared.file}`
        : `the spec is that of ${declared.file}, and not the recorded one`,
    );
  for (const note of recovery.notes) warn(context, note);
  if (print) return terminal.out(await asText(recovery.document, structured(context) ?? 'yaml'));
  await report(context, options, name, recovery);
}

/** Reports an earlier recovery, whose command was interrupted or lost its answer after the control plane had done the work. */
async function reportEarlier(
  context: Context,
  { wait, timeout }: RecoverOptions,
  database: ApiObject<'MongoDB'>,
  result: string,
): Promise<void> {
  inform(
    context,
    `an earlier command has created mongodb/${database.metadata.name}, so this one changes nothing`,
  );
  if (!wait) return show(context, database, `is being ${result}`);
  await untilReady(context, [database], timeout);
  await show(context, database, `Ready: ${result}`);
}

async function report(
  context: Context,
  { wait, timeout, trial, takeOver }: RecoverOptions,
  name: string,
  recovery: Recovery,
): Promise<void> {
  const { client, namespace } = context;
  const { users, nextSteps = [] } = recovery;
  const print = (result: object, lines: readonly string[]): Promise<void> =>
    printResult(context, result, lines.map(inLine).join('\n'), `mongodb/${name}`);
  const outcome = takeOver
    ? 'taken over with its running members and all their data'
    : `recovered as of ${recovery.time}, from backup ${recovery.backup}`;
  if (!wait || nextSteps.length > 0)
    return print(recovery, [
      `mongodb/${name} is being ${outcome}`,
      ...nextSteps.map((step) => `Next: ${step}`),
    ]);

  const objects = await Promise.all([
    getObject(client, 'mongodb', namespace, name),
    ...users.map((user) => getObject(client, 'mongodbusers', namespace, user)),
  ]);
  await untilReady(context, objects, timeout);
  const changes = await changesAfter(context, name, recovery);
  const backupReady = belay(namespace, 'wait', 'mongodb', name, '--for', 'BackupReady');
  await print({ ...recovery, applicationChanges: changes }, [
    `mongodb/${name} Ready: ${outcome}`,
    ...users.map((user) => `mongodbusers/${user} Ready`),
    ...(changes.length === 0
      ? ['Applications need no change.']
      : [`${trial ? 'To use this trial' : 'In the applications'}:`, ...changes.map((text) => `- ${text}`)]),
    ...(takeOver
      ? [`Its backups continue. To check them, run: ${backupReady}`]
      : [
          'System users, such as databaseAdmin, have new passwords.',
          trial
            ? `This trial has no backups. To end it, run: ${await endOfTrial(context, name, recovery)}`
            : `New writes are restorable at the latest after the next backup: ${backupReady}`,
        ]),
  ]);
}

/** Says how to end a trial recovery, including how to remove production's passwords. A generated password is deleted with its user. */
async function endOfTrial(
  { client, namespace }: Context,
  name: string,
  { restoredSecrets = [] }: Recovery,
): Promise<string> {
  const database = await getObject(client, 'mongodb', namespace, name);
  const users = (await listAll(client, 'mongodbusers', namespace)).filter(
    ({ spec: { mongodbResourceRef: owner } }) =>
      owner.name === name && (owner.namespace ?? namespace) === namespace,
  );
  const secrets = restoredSecrets.filter((secret) =>
    [database, ...users].some((each) => refersTo(each, secret)),
  );
  return Object.entries({
    mongodb: [name],
    mongodbusers: users.map(({ metadata }) => metadata.name),
    secrets,
  })
    .flatMap(([kind, names]) => (names.length > 0 ? belay(namespace, 'delete', kind, ...names) : []))
    .join(' && ');
}

/** Chooses among several storages. If none has the data, it is the first, whose error the recovery then reports. */
async function withLatestData(
  context: Context,
  storages: readonly string[],
  search: (storage: string) => Promise<Recovery>,
): Promise<string> {
  const timeOn = (storage: string): Promise<string> =>
    search(storage).then(
      ({ time }) => time,
      (failure: unknown) => {
        warn(context, `BackupStorage ${storage} is passed over: ${asBelayError(failure).message}`);
        return '';
      },
    );
  const times = storages.length > 1 ? await Promise.all(storages.map(timeOn)) : [''];
  const storage = storages[times.indexOf(times.toSorted().at(-1) ?? '')] ?? '';
  if (storages.length > 1) inform(context, `using BackupStorage ${storage}`);
  return storage;
}

function storagesIn(
  given: readonly SourceDocument[],
  declared: SourceDocument | undefined,
): readonly string[] {
  const storages = given.filter((document) => isOfKind(document, 'BackupStorage')).map(nameOf);
  const destinations = storages.length === 1 ? [] : destinationStorages(mapAt(declared?.value, 'spec'));
  if (destinations.length + storages.length > 0) return destinations.length > 0 ? destinations : storages;
  throw usage(
    'the storage of the backups is not known',
    'name it with --storage, or pass -f with a file that declares one BackupStorage and its Secrets',
  );
}

/** Standard output is left to the result. */
async function applyAll(
  context: Context,
  given: readonly SourceDocument[],
  onlyValidates = false,
): Promise<void> {
  const documents = inApplyOrder(given, context.namespace);
  const { reports } = await validateDocuments(context, documents);
  if (reports.length > 0) await refuse(context, reports);
  if (onlyValidates) return;
  const terminal = { ...context.terminal, out: (text: string) => inform(context, text) };
  for (const document of documents) {
    const result = await applyDocument({ ...context, terminal, quiet: true }, document, documents);
    if ('report' in result) await refuse(context, [result.report]);
  }
}

async function changesAfter(
  { client, namespace }: Context,
  name: string,
  { earlierConnection, changedSecrets }: Recovery,
): Promise<readonly string[]> {
  const params = { ns: namespace, name };
  const current = await client.call('GET namespaces/{ns}/mongodb/{name}/connection', { params });
  return [
    ...applicationChanges({ namespace, name }, earlierConnection, current),
    ...changedSecrets.map(
      (secret) => `use the current value of Secret ${secret}, which is not the recorded one`,
    ),
  ];
}
