import type { PlanAnswer, StepEffect } from '../../../api/preview.ts';
import { BelayError } from '../../../base/error.ts';
import { formatBytes, formatCount, formatDuration } from '../../../base/units.ts';
import { NO_IMPACT } from '../../../mongodb/plan/core/stepDefinition.ts';
import { stepName } from '../../../mongodb/plan/core/stepNames.ts';
import { type Context, kindOf, structured } from '../../core/context.ts';
import {
  atSource,
  clashingNames,
  isDocumentRefusal,
  type Report,
  repeatedNames,
  report,
  syntaxReports,
  titleOf,
  warningsOf,
} from '../../core/display/reports.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { dryRunBody, isResolvedInBatch } from '../../core/input/batchReferences.ts';
import { readSources } from '../../core/input/documents.ts';
import { asText, inLine } from '../../core/output.ts';

/** `belay plan -f FILE`: previews the steps. Exits with 0 for no changes, 10 for changes and 4 for a refusal. */
export async function plan(context: Context, files: readonly string[]): Promise<void> {
  const { documents, problems } = await readSources(files, context.io.stdin);
  const reports: Report[] = [...syntaxReports(problems)];
  const plans: PlanAnswer[] = [];
  for (const document of documents) {
    try {
      const answer = await context.client.request<PlanAnswer>('POST', '/api/v1/apply', {
        body: dryRunBody(document, documents, context.namespace),
        query: { namespace: context.namespace, dryRun: 'plan' },
      });
      const warnings = answer.warnings.filter(
        (warning) => !isResolvedInBatch(warning, documents, context.namespace),
      );
      plans.push({ ...answer, warnings: warningsOf(document, warnings) });
    } catch (error) {
      if (!(error instanceof BelayError) || !isDocumentRefusal(error)) throw error;
      reports.push({
        document,
        title: titleOf(document, context.namespace),
        what: 'cannot be planned',
        error,
      });
    }
  }
  reports.push(...repeatedNames(documents, context.namespace));
  reports.push(...clashingNames(documents, context.namespace, reports));
  await report(context, reports);
  const all = structured(context) === null ? plans : [...plans, ...reports.map(refusedPlan)];
  await showPlans(context, all, reports.length > 0);
}

/** Represents a refused document as a plan, so that structured output has one shape. */
function refusedPlan({ document, error }: Report): PlanAnswer {
  const value = (document as { value?: unknown }).value as
    | { kind?: unknown; metadata?: { name?: unknown; namespace?: unknown } | null }
    | undefined;
  const text = (given: unknown): string => (typeof given === 'string' ? given : '');
  const problems = error.problems.length > 0 ? error.problems : [{ path: '', message: error.message }];
  const place = (path: string): string => {
    const { line, column } = document.locate(path);
    return `${document.file}:${line}:${column}`;
  };
  return {
    kind: text(value?.kind),
    namespace: text(value?.metadata?.namespace),
    name: text(value?.metadata?.name),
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
  if (plans.some((a) => a.steps.length + a.changes.length + (a.waits ?? []).length > 0))
    throw new Exit(EXIT.changes);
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

const valueText = (value: unknown): string =>
  value === undefined || value === null ? '–' : typeof value === 'string' ? value : JSON.stringify(value);

/** The widest that the column of members gets. */
const TARGETS_WIDTH = 40;

export function planText(answer: PlanAnswer, quiet = false): string {
  const { from, to } = answer.generation;
  if (answer.name === '') return 'nothing to do: Belay does not use this document';
  const generation = from === null ? 'new' : from === to ? `generation ${to}` : `generation ${from} → ${to}`;
  const lines = [answer.about ?? `${answer.kind} ${answer.namespace}/${answer.name}   ${generation}`];
  const widest = Math.max(0, ...answer.changes.map((c) => c.path.length));
  for (const { path, from, to } of answer.changes)
    lines.push(`  ${path.padEnd(widest)}   ${valueText(from)} → ${valueText(to)}`);
  // The ending names the deleted backups.
  const warnings = answer.warnings.filter(
    ({ message }) => !(answer.deletes && message.endsWith(answer.deletes)),
  );
  if (!quiet) for (const { path, message } of warnings) lines.push(`  warning  ${path}  ${message}`);
  const steps = answer.steps.map((s) => ({ ...s, verb: stepName(s.verb), at: s.targets.join(', ') }));
  const verb = Math.max(0, ...steps.map((s) => s.verb.length));
  const targets = Math.min(TARGETS_WIDTH, Math.max(0, ...steps.map((s) => s.at.length)));
  // A new database has nothing that could go down.
  const impactText = ({ impact }: (typeof steps)[number]): readonly string[] =>
    from === null && answer.kind === 'MongoDB' && impact === NO_IMPACT ? [] : [impact];
  if (steps.length > 0) lines.push('');
  for (const s of steps)
    lines.push(
      `${String(s.number).padStart(2)}  ${s.verb.padEnd(verb)}  ${s.at.padEnd(targets)}   ${[s.detail, ...votesText(s), ...impactText(s), ...expectedText(s)].join('   ')}`,
    );
  lines.push(...ending(answer));
  const { rehearsal } = answer;
  if (rehearsal !== undefined) lines.push('', rehearsal.message, `  ${rehearsal.command}`);
  return lines.map(inLine).join('\n');
}

function ending(answer: PlanAnswer): readonly string[] {
  const { steps, refusals, changes, waits = [] } = answer;
  const effect = answer.destroys === undefined ? effectOf(steps) : lossText(answer);
  const lines = answer.deletes === undefined ? [] : ['', `This permanently deletes ${answer.deletes}.`];
  for (const refusal of refusals)
    lines.push('', `refused  ${refusal.by}: ${refusal.detail}`, `         ${refusal.fix}`);
  if (steps.length === 0 && lines.length === 0 && waits.length === 0)
    return [changes.length === 0 ? 'nothing to do' : 'only the stored spec changes'];
  if (steps.length > 0)
    lines.push('', `${formatCount(steps.length, 'step')}, ${effect}.`, ...durationLines(steps));
  if (waits.length > 0) lines.push('');
  for (const { on, detail } of waits) lines.push(`waiting  ${on}: ${detail}`);
  return lines;
}

type StepRow = PlanAnswer['steps'][number];

/** Such as `healthy voters 3 → 2 of 3, majority 2`. A step that changes votes has that in its detail. */
function votesText({ votes }: StepRow): readonly string[] {
  if (votes === undefined || votes === null) return [];
  const { before, after } = votes;
  if (before.voters !== after.voters) return [];
  return [
    `healthy voters ${before.healthyVoters} → ${after.healthyVoters} of ${after.voters}, majority ${after.needed}`,
  ];
}

const expectedText = ({ expected }: StepRow): readonly string[] =>
  expected === undefined || expected === null
    ? []
    : [
        `~${formatDuration(expected.millis)}${sizeText(expected)} (${formatCount(expected.of, 'previous run')})`,
      ];

/** The estimate of an initial sync depends on the data size. */
const sizeText = ({ bytes }: { readonly bytes?: number }): string =>
  bytes === undefined ? '' : ` for ${formatBytes(bytes)}`;

/** The total estimated time, and the steps that have no estimate. */
function durationLines(steps: readonly StepRow[]): readonly string[] {
  const estimated = steps.filter((s) => s.expected !== undefined);
  if (estimated.length === 0) return [];
  const unknown = [...new Set(estimated.filter((s) => s.expected === null).map((s) => stepName(s.verb)))];
  const known = estimated.flatMap((s) => s.expected?.millis ?? []);
  const total = formatDuration(known.reduce((sum, millis) => sum + millis, 0));
  if (known.length === 0) return ['No time estimate: these steps have not run on this database before.'];
  return unknown.length === 0
    ? [`Estimated time: ${total}, based on previous runs.`]
    : [`Estimated time: ${total}, based on previous runs; no estimate for ${unknown.join(', ')}.`];
}

/** The impact of the whole plan on applications. */
function effectOf(steps: PlanAnswer['steps']): string {
  // An older control plane does not classify the steps.
  if (steps.some(({ effect, impact }) => effect === undefined && impact !== NO_IMPACT))
    return 'see their effects above';
  const count = (wanted: StepEffect): number => steps.filter(({ effect }) => effect === wanted).length;
  const [down, restarts, elections] = [count('Outage'), count('Restart'), count('Election')];
  const deletions = steps.flatMap(({ verb, targets }) => (verb === 'deleteVolume' ? targets : [])).length;
  const effects = [
    ...(down === 0 ? [] : [`members go down in ${down} of them`]),
    ...(restarts === 0 ? [] : [`${formatCount(restarts, 'restart')}, at most one member down at a time`]),
    ...(elections === 0 ? [] : [formatCount(elections, 'election')]),
    ...(deletions === 0 ? [] : [`${formatCount(deletions, 'volume')} permanently deleted`]),
  ];
  return effects.length === 0 ? 'nothing goes down' : effects.join(', ');
}

/** The effect of a restore on the current data. */
export const lossText = ({ destroys, undoable }: PlanAnswer): string =>
  `${undoable ? 'replaces' : 'destroys'} ${destroys}`;
