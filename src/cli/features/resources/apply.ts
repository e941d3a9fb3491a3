import type { Reply } from '../../../api/client.ts';
import type { ApiObject } from '../../../api/objects.ts';
import { tokenCommand } from '../../../base/commandLine.ts';
import { permanent } from '../../../base/error.ts';
import { documentRefusal, lossProblem } from '../../../base/losses.ts';
import type { Loss, LossKind } from '../../../base/lossKinds.ts';
import { MINUTE, type Millis } from '../../../base/units.ts';
import type { SourceDocument } from '../../../model/index.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { namespacesWith } from '../../../security/grants.ts';
import { hasKind } from '../../core/connection/client.ts';
import { type Context, kindOf, printData, structured } from '../../core/context.ts';
import { follow } from '../../core/display/progress.ts';
import {
  isDocumentRefusal,
  nameReports,
  noteText,
  type Report,
  refuse,
  reportOn,
  syntaxReports,
  warningsOf,
} from '../../core/display/reports.ts';
import { statusOf } from '../../core/display/status.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { dryRunBody, inApplyOrder, unresolved } from '../../core/input/batchReferences.ts';
import { readSources } from '../../core/input/documents.ts';
import { acceptLossQuery, askAboutRefused, canAsk, type LossOptions } from '../../core/input/losses.ts';
import { followJob, isJob, refuseHeld, resultOf, stateOf } from '../../core/jobs.ts';
import { files } from '../../core/options.ts';
import { inLine } from '../../core/output.ts';
import { confirmRestore, planOf } from '../preview/commands.ts';
import { goalTest } from './wait.ts';

/** The server's response for one document. */
type ApplyResponse = Reply<'POST apply'>;

interface ApplyOptions extends LossOptions {
  readonly filename: readonly string[];
  readonly dryRun?: boolean;
  /** Wait for each object to be Ready, finished or granted. */
  readonly wait?: boolean;
  readonly timeout?: Millis;
}

/** Concurrent validation requests. */
const CONCURRENCY = 8;
/** The default timeout of `--wait`. */
const WAIT_DEFAULT: Millis = 5 * MINUTE;

/** `belay apply`. The server validates all documents first, so that an invalid one changes nothing. */
export async function apply(context: Context, options: ApplyOptions): Promise<readonly ApiObject[]> {
  const { documents: given, problems } = await readSources(files(options), context.io.stdin);
  const documents = inApplyOrder(given, context.namespace);
  const { dryRuns, reports: refused } = await validateDocuments(context, documents, options.acceptLoss);
  if (dryRuns.some((result) => 'report' in result) && !options.dryRun) await refuseViewer(context);
  const reports = [...syntaxReports(problems), ...refused];
  if (reports.length > 0) return refuse(context, reports);
  const accepted = options.dryRun ? [] : await confirmLosses(context, documents, dryRuns, options);
  const responses: ApplyResponse[] = [];
  for (const [index, document] of documents.entries()) {
    // A loss that has arisen since the question is refused.
    const result = await applyDocument(
      context,
      document,
      documents,
      options.dryRun ? { dryRun: dryRuns[index] } : { acceptLoss: accepted[index] },
    );
    if ('report' in result) return refuse(context, [result.report]);
    responses.push(result.answer);
  }
  const objects = responses.flatMap((response) => response.objects);
  if (structured(context)) await printData(context, objectOrList(objects));
  if (options.wait && !options.dryRun) await untilReady(context, objects, options.timeout ?? WAIT_DEFAULT);
  return objects;
}

/** Validates the documents as one input, and changes nothing. */
export async function validateDocuments(
  context: Context,
  documents: readonly SourceDocument[],
  acceptLoss?: LossOptions['acceptLoss'],
): Promise<{ readonly dryRuns: readonly Attempt[]; readonly reports: readonly Report[] }> {
  const dryRuns = await inChunks(documents, (document) =>
    attempt(
      context,
      document,
      { dryRun: 'validate', acceptLoss: acceptLossQuery(acceptLoss) },
      dryRunBody(document, documents, context.namespace),
    ),
  );
  const refused = dryRuns.flatMap((result) => ('report' in result ? [result.report] : []));
  return { dryRuns, reports: [...refused, ...nameReports(documents, context.namespace, refused)] };
}

/** Applies one of `documents` and prints the outcome. Given the result of its dry run, it only prints that. */
export async function applyDocument(
  context: Context,
  document: SourceDocument,
  documents: readonly SourceDocument[],
  { dryRun, acceptLoss }: LossOptions & { readonly dryRun?: Attempt | undefined } = {},
): Promise<Attempt> {
  const result = dryRun ?? (await attempt(context, document, { acceptLoss: acceptLossQuery(acceptLoss) }));
  if ('report' in result) return result;
  const losses = (result.answer.losses ?? []).filter(({ path }) => path !== undefined).map(lossProblem);
  const warnings = [...unresolved(result.answer.warnings, documents, context.namespace), ...losses];
  await printOutcome(context, document, { ...result.answer, warnings }, dryRun ? ' (dry run)' : '');
  return result;
}

/** Viewers may run the validation. Throws `Forbidden` for them, which matters more than the validation errors. */
async function refuseViewer({ client, namespace }: Context): Promise<void> {
  const identity = await client.call('GET whoami');
  const { name, role } = identity;
  if (role !== 'viewer') return;
  throw permanent(
    'Forbidden',
    `token ${name} has role viewer, but apply requires role operator`,
    `ask an admin for an operator token (${tokenCommand('operator', namespacesWith(identity, 'viewer')?.join(',') ?? namespace)}), or only validate with --dry-run`,
  );
}

const objectOrList = (objects: readonly ApiObject[]): unknown =>
  objects.length === 1 ? objects[0] : { apiVersion: 'v1', kind: 'List', items: objects };

type Attempt = { readonly answer: ApplyResponse } | { readonly report: Report };

const lossesIn = (result: Attempt | undefined): readonly Loss[] =>
  (result && 'answer' in result && result.answer.losses) || [];

async function attempt(
  context: Context,
  document: SourceDocument,
  query: { readonly dryRun?: 'validate'; readonly acceptLoss: string | undefined },
  body: unknown = document.value,
): Promise<Attempt> {
  try {
    const answer = await context.client.call('POST apply', {
      body,
      query: { namespace: context.namespace, ...query },
    });
    return { answer };
  } catch (error) {
    if (!isDocumentRefusal(error)) throw error;
    return { report: reportOn(document, context.namespace, error) };
  }
}

async function inChunks<A, B>(items: readonly A[], work: (item: A) => Promise<B>): Promise<readonly B[]> {
  const results: B[] = [];
  for (let at = 0; at < items.length; at += CONCURRENCY)
    results.push(...(await Promise.all(items.slice(at, at + CONCURRENCY).map(work))));
  return results;
}

async function printOutcome(
  context: Context,
  document: SourceDocument,
  answer: ApplyResponse,
  suffix: string,
): Promise<void> {
  const { terminal, output, quiet } = context;
  if (answer.name !== null && structured(context) === null) {
    const { plural } = await kindOf(answer.name.kind);
    const what = `${plural}/${answer.name.name}`;
    terminal.out(output === 'name' ? what : `${what} ${answer.outcome}${suffix}`);
  }
  if (quiet) return;
  for (const warning of warningsOf(document, answer.warnings))
    terminal.err(noteText(document, 'warning', warning));
}

/** Reports the documents whose dry run has found a loss that is not accepted. */
export const lossReports = (
  context: Context,
  documents: readonly SourceDocument[],
  dryRuns: readonly Attempt[],
  hasFlags = true,
): readonly Report[] =>
  documents.flatMap((document, index) => {
    const error = documentRefusal(lossesIn(dryRuns[index]), hasFlags);
    return error ? reportOn(document, context.namespace, error) : [];
  });

/** Returns the kinds of loss that each document may accept. */
async function confirmLosses(
  context: Context,
  documents: readonly SourceDocument[],
  dryRuns: readonly Attempt[],
  options: LossOptions,
): Promise<readonly (readonly LossKind[])[]> {
  const reports = canAsk(context, options) ? [] : lossReports(context, documents, dryRuns);
  if (reports.length > 0) return refuse(context, reports);
  const accepted: (readonly LossKind[])[] = [];
  for (const [index, { value }] of documents.entries()) {
    accepted.push(await askAboutRefused(context, lossesIn(dryRuns[index]), options));
    if (textAt(value, 'kind') === 'Restore' && !options.yes)
      await confirmRestore(context, await planOf(context, value, accepted[index]));
  }
  return accepted;
}

/** No retry resolves these. */
const PERMANENT_USER_FAILURES = ['UserExists', 'ReservedName', 'BackupsOnly'];

function refuseFailedUser({ terminal }: Context, user: ApiObject | null): void {
  if (user?.kind !== 'MongoDBUser' || !goalTest('phase=Failed')(user)) return;
  const failure = statusOf(user).conditions?.find(({ reason }) => PERMANENT_USER_FAILURES.includes(reason));
  if (failure === undefined) return;
  terminal.err(inLine(`mongodbusers/${user.metadata.name} ${failure.reason}: ${failure.message}`));
  // Scripts expect the code that the end of the wait would give.
  throw new Exit(EXIT.timedOut);
}

export async function untilReady(
  context: Context,
  objects: readonly ApiObject[],
  timeoutMillis: Millis,
): Promise<void> {
  // Jobs come first, because a Restore may repair a database of the same input.
  for (const job of objects.filter(({ kind }) => isJob(kind))) {
    const ended = await followJob(context, job, timeoutMillis);
    if (stateOf(ended) === 'Succeeded') continue;
    context.terminal.err(`${job.kind} ${job.metadata.name} ${resultOf(ended)}`);
    throw new Exit(EXIT.failed);
  }
  for (const object of objects) {
    const { name } = object.metadata;
    if (hasKind(object, 'MaintenanceTask')) {
      const { untilGranted } = await import('../maintenance/commands.ts');
      await untilGranted(context, object.spec.uid ?? name, timeoutMillis);
    }
    if (!['MongoDB', 'MongoDBUser', 'BackupStorage'].includes(object.kind)) continue;
    const reached = (current: ApiObject | null): boolean => {
      refuseHeld(context, current);
      refuseFailedUser(context, current);
      return goalTest('Ready')(current);
    };
    await follow(context, object, { timeoutMillis, reached, goal: `${name} to be Ready` });
  }
}
