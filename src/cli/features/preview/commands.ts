import type { PlanAnswer } from '../../../api/preview.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { type Context, inform, kindOf, structured } from '../../core/context.ts';
import {
  atSource,
  isDocumentRefusal,
  nameReports,
  type Report,
  report,
  reportOn,
  syntaxReports,
  warningsOf,
} from '../../core/display/reports.ts';
import { EXIT, Exit, noChanges } from '../../core/exit.ts';
import { dryRunBody, unresolved } from '../../core/input/batchReferences.ts';
import { confirm } from '../../core/input/confirm.ts';
import { readSources } from '../../core/input/documents.ts';
import { acceptLossQuery, type LossOptions } from '../../core/input/losses.ts';
import { asText } from '../../core/output.ts';
import { lossText, planText } from './display.ts';

/** `belay plan -f FILE`: previews the steps. Exits with 0 for no changes, 10 for changes and 4 for a refusal. */
export async function plan(context: Context, files: readonly string[]): Promise<void> {
  const { documents, problems } = await readSources(files, context.io.stdin);
  const reports: Report[] = [...syntaxReports(problems)];
  const plans: PlanAnswer[] = [];
  for (const document of documents) {
    try {
      const answer = await planOf(context, dryRunBody(document, documents, context.namespace));
      const warnings = unresolved(answer.warnings, documents, context.namespace);
      plans.push({ ...answer, warnings: warningsOf(document, warnings) });
    } catch (error) {
      if (!isDocumentRefusal(error)) throw error;
      reports.push(reportOn(document, context.namespace, error, 'cannot be planned'));
    }
  }
  reports.push(...nameReports(documents, context.namespace, reports));
  await report(context, reports);
  const all = structured(context) === null ? plans : [...plans, ...reports.map(refusedPlan)];
  await showPlans(context, all, reports.length > 0);
}

/** Represents a refused document as a plan, so that structured output has one shape. */
function refusedPlan({ document, error }: Report): PlanAnswer {
  const text = (...path: string[]): string => textAt(document.value, ...path) ?? '';
  const problems = error.problems.length > 0 ? error.problems : [{ path: '', message: error.message }];
  const place = (path: string): string => {
    const { line, column } = document.locate(path);
    return `${document.file}:${line}:${column}`;
  };
  return {
    kind: text('kind'),
    namespace: text('metadata', 'namespace'),
    name: text('metadata', 'name'),
    generation: { from: null, to: null },
    changes: [],
    steps: [],
    refusals: atSource(document, problems).map(({ path, message }) => ({
      by: error.code,
      detail: [place(path), path, message].filter((part) => part !== '').join(' '),
      fix: error.fix ?? 'correct the document',
    })),
    warnings: [],
    converges: false,
  };
}

/** Prints the plans and exits with their code. */
export async function showPlans(
  context: Context,
  plans: readonly PlanAnswer[],
  refused = false,
): Promise<void> {
  await print(context, plans);
  if (refused || plans.some((a) => a.refusals.length > 0)) throw new Exit(EXIT.refused);
  const hasWork = plans.some((a) => a.steps.length + a.changes.length + (a.waits ?? []).length > 0);
  throw hasWork ? new Exit(EXIT.changes) : noChanges();
}

async function print(context: Context, plans: readonly PlanAnswer[]): Promise<void> {
  if (plans.length === 0) return;
  const format = structured(context);
  if (context.output === 'name') {
    for (const { kind, name } of plans.filter((a) => a.name !== ''))
      context.terminal.out(`${(await kindOf(kind)).plural}/${name}`);
    return;
  }
  const text =
    format === null
      ? plans.map((answer) => planText(answer, context.quiet)).join('\n\n')
      : await asText(plans.length === 1 ? plans[0] : plans, format);
  context.terminal.out(text);
}

export const planOf = (
  { client, namespace }: Context,
  body: unknown,
  acceptLoss?: LossOptions['acceptLoss'],
): Promise<PlanAnswer> =>
  client.call('POST apply', {
    body,
    query: { namespace, dryRun: 'plan', acceptLoss: acceptLossQuery(acceptLoss) },
  });

/** Does not ask about a Restore that exists, because it never runs again. */
export async function confirmRestore(context: Context, plan: PlanAnswer): Promise<void> {
  if (plan.destroys === undefined) return;
  if (context.io.ask !== null) inform(context, planText(plan));
  await confirm(context, `restore ${lossText(plan)}`, 'add --yes to confirm');
}
