/** `belay up --apply FILE --secrets DIR`. A mistake in them ends only a start that has no database to serve. */
import { readFileSync } from 'node:fs';
import { belay } from '../../../../base/commandLine.ts';
import { asBelayError, permanent } from '../../../../base/error.ts';
import { MINUTE, type Millis } from '../../../../base/units.ts';
import { listAll } from '../../../../engine/listAll.ts';
import { eventOn, type ObjectKey } from '../../../../engine/store.ts';
import type { SourceDocument } from '../../../../model/index.ts';
import { textAt } from '../../../../model/schema/paths.ts';
import type { ControlPlane } from '../../../../server/controlplane.ts';
import type { RunningServer } from '../../../../server/start.ts';
import { type Context, kindOf, makeContext } from '../../../core/context.ts';
import { type Report, reportOn, reportText, syntaxReports } from '../../../core/display/reports.ts';
import { inApplyOrder } from '../../../core/input/batchReferences.ts';
import { readSources } from '../../../core/input/documents.ts';
import type { Io } from '../../../core/io.ts';
import { isJob } from '../../../core/jobs.ts';
import { applyDocument, lossReports, validateDocuments } from '../../resources/apply.ts';
import { readApplied, recordApplied } from './appliedObjects.ts';
import { readSecretFiles } from './secretFiles.ts';

/** Admission chooses a database's build among those of the connected hosts. */
const AGENT_WAIT: Millis = MINUTE;
const AGENT_POLL: Millis = 100;

type Documents = readonly SourceDocument[];

export interface StartupFiles {
  readonly file: string | undefined;
  readonly secrets: string | undefined;
  readonly dataDir: string;
  readonly context: Context;
  readonly controlPlane: ControlPlane;
  readonly signal: AbortSignal;
  /** Changes the file's documents before their validation. */
  readonly adapt?: (documents: Documents) => Documents;
  /** More checks of the file, which run with its validation. */
  readonly check?: (documents: Documents) => Promise<readonly Report[]>;
  /** Runs when the Secrets and BackupStorages are stored. It receives the other documents, and returns those to apply. */
  readonly beforeDatabases?: (documents: Documents) => Promise<Documents>;
}

/** The context of a command that this process runs against its own control plane. */
export const adminContext = ({ url, tokenFile, caFile }: RunningServer, io: Io): Context =>
  makeContext(
    { server: url, token: readFileSync(tokenFile, 'utf8'), ...(url.startsWith('https:') && { caFile }) },
    io,
  );

export const ofKind = (documents: Documents, ...kinds: readonly string[]): Documents =>
  documents.filter(({ value }) => kinds.includes(textAt(value, 'kind') ?? ''));

export const refusal = (
  { namespace }: Context,
  document: SourceDocument,
  path: string,
  message: string,
): Report => reportOn(document, namespace, { code: 'Refused', message, problems: [{ path, message }] });

/** Returns what was not applied, which it has also printed and recorded as events. Throws instead if no database exists. */
export async function applyStartupFiles(files: StartupFiles): Promise<readonly string[]> {
  const { context, controlPlane, signal } = files;
  await untilAgentConnects(files);
  const failures: string[] = [];
  let error: unknown;
  try {
    await applyAll(files, failures);
  } catch (failure) {
    error = failure;
  }
  if (signal.aborted || (error === undefined && failures.length === 0)) return [];

  const databases = await listAll(controlPlane.store, 'MongoDB');
  if (error !== undefined && databases.length > 0) {
    const { message, fix } = asBelayError(error);
    failures.push(fix === undefined ? message : `${message}; fix: ${fix}`);
  }
  for (const failure of failures) context.terminal.err(`error: ${failure}`);
  if (databases.length === 0)
    throw (
      error ?? permanent('Invalid', 'no database was created', 'correct the errors above, and start again')
    );
  context.terminal.err('the existing databases keep running; correct the errors above, and restart');
  await recordFailures(files, failures).catch(() => {});
  return failures;
}

async function untilAgentConnects({ context, controlPlane, signal }: StartupFiles): Promise<void> {
  const deadline = performance.now() + AGENT_WAIT;
  const isConnected = (): boolean => controlPlane.agents.hosts().some(({ connected }) => connected);
  while (!isConnected() && !signal.aborted && performance.now() < deadline)
    await context.io.sleep(AGENT_POLL, signal);
}

/** The secret files are applied even if the file is refused, because an application reads its password from them too. */
async function applyAll(files: StartupFiles, failures: string[]): Promise<void> {
  const { file, secrets, context, controlPlane } = files;
  const secretFiles =
    secrets === undefined ? { documents: [], failures: [], warnings: [] } : readSecretFiles(secrets);
  failures.push(...secretFiles.failures);
  for (const warning of secretFiles.warnings) context.terminal.err(`warning: ${warning}`);
  for (const secret of secretFiles.documents) {
    const result = await applyDocument(context, secret, secretFiles.documents);
    if ('report' in result) failures.push(reportText(result.report));
  }
  const isFirstStart = (await listAll(controlPlane.store, 'MongoDB')).length === 0;
  if (file === undefined || (isFirstStart && failures.length > 0)) return;
  failures.push(...(await applyFile(files, file, secretFiles.documents)));
}

/** Validates all documents first, so that an invalid one changes nothing. Returns the failures. */
async function applyFile(
  files: StartupFiles,
  file: string,
  secretFiles: Documents,
): Promise<readonly string[]> {
  const { context, controlPlane, signal, dataDir } = files;
  const { documents: given, problems } = await readSources([file], () => []);
  const documents = inApplyOrder(files.adapt?.(given) ?? given, context.namespace);
  const validated = await validateDocuments(context, documents);
  const reports = [
    ...syntaxReports(problems),
    ...ownRefusals(context, documents, secretFiles),
    ...validated.reports,
    // The start-up file has no flags, so it accepts a loss in a field.
    ...lossReports(context, documents, validated.dryRuns, false),
    ...(problems.length > 0 ? [] : ((await files.check?.(documents)) ?? [])),
  ];
  if (reports.length > 0) return reports.map(reportText);

  const prerequisites = ofKind(documents, 'Secret', 'BackupStorage');
  const others = documents.filter((document) => !prerequisites.includes(document));
  const declared: ObjectKey[] = [];
  const applyEach = async (some: Documents): Promise<Report | null> => {
    for (const document of some) {
      signal.throwIfAborted();
      const result = await applyDocument(context, document, documents);
      if ('report' in result) return result.report;
      for (const { kind, metadata } of result.answer.objects)
        declared.push({ kind, namespace: metadata.namespace ?? '', name: metadata.name });
    }
    return null;
  };
  const refused =
    (await applyEach(prerequisites)) ?? (await applyEach((await files.beforeDatabases?.(others)) ?? others));
  if (refused !== null) return [reportText(refused)];

  for (const { kind, namespace, name } of (await recordApplied(dataDir, controlPlane.store, declared))
    .removed) {
    const object = `${(await kindOf(kind)).plural}/${name}`;
    context.terminal.err(
      `warning: ${object} is no longer in ${file}, and still exists; to delete it, run: ${belay(namespace || null, 'delete', object)}`,
    );
  }
  return [];
}

function ownRefusals(context: Context, documents: Documents, secretFiles: Documents): readonly Report[] {
  return documents.flatMap((document) => {
    const kind = textAt(document.value, 'kind') ?? '';
    // A one-off object would run again at the first start after its object is gone.
    if (isJob(kind) || kind === 'Operation' || kind === 'MaintenanceTask')
      return refusal(context, document, 'kind', 'is meant to run once; remove it, and use belay apply');
    const name = textAt(document.value, 'metadata', 'name');
    const twin = secretFiles.find(({ value }) => textAt(value, 'metadata', 'name') === name);
    if (kind !== 'Secret' || twin === undefined) return [];
    return refusal(context, document, 'metadata.name', `is also defined by ${twin.file}; remove one of them`);
  });
}

/** `belay describe` and the console show these events. */
async function recordFailures(
  { dataDir, controlPlane }: StartupFiles,
  failures: readonly string[],
): Promise<void> {
  const { store, clock } = controlPlane;
  for (const key of readApplied(dataDir).declared) {
    const database = key.kind === 'MongoDB' ? await store.get(key) : null;
    if (database === null) continue;
    const event = { ...eventOn(database), type: 'Warning', reason: 'NotApplied', at: clock.now() } as const;
    await store.recordEvents(failures.map((message) => ({ ...event, message })));
  }
}
