/** Formats a plan as text. */

import type { PlanAnswer, StepEffect } from '../../../api/preview.ts';
import { acceptanceOf, refusedAmong } from '../../../base/losses.ts';
import { formatBytes, formatCount, formatDuration } from '../../../base/units.ts';
import { stepName } from '../../../mongodb/plan/core/stepNames.ts';
import { inLine, table } from '../../core/output.ts';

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
  if (!quiet) for (const { path, message } of answer.warnings) lines.push(`  warning  ${path}  ${message}`);
  const steps = answer.steps.map((s) => ({ ...s, verb: stepName(s.verb), at: s.targets.join(', ') }));
  const verb = Math.max(0, ...steps.map((s) => s.verb.length));
  const targets = Math.min(TARGETS_WIDTH, Math.max(0, ...steps.map((s) => s.at.length)));
  // A new database has nothing that could go down.
  const impactText = ({ impact, effect }: (typeof steps)[number]): readonly string[] =>
    from === null && answer.kind === 'MongoDB' && effect === 'None' ? [] : [impact];
  if (steps.length > 0) lines.push('');
  for (const s of steps)
    lines.push(
      `${String(s.number).padStart(2)}  ${s.verb.padEnd(verb)}  ${s.at.padEnd(targets)}   ${[s.detail, ...votesText(s), ...impactText(s), ...expectedText(s)].join('   ')}`,
    );
  lines.push(...ending(answer));
  const { rehearsal, compaction } = answer;
  if (rehearsal !== undefined) lines.push('', rehearsal.message, `  ${rehearsal.command}`);
  if (compaction !== undefined) lines.push('', ...compactionLines(compaction));
  return lines.map(inLine).join('\n');
}

function compactionLines({ collections, message }: NonNullable<PlanAnswer['compaction']>): readonly string[] {
  if (collections.length === 0) return [message];
  const rows = collections.map(({ namespace, bytes, reusableBytes }) => [
    namespace,
    formatBytes(bytes),
    formatBytes(reusableBytes),
  ]);
  return [...table(['COLLECTION', 'ON DISK', 'UNUSED'], rows).split('\n'), '', message];
}

function lossLines({ losses = [], destroys }: PlanAnswer): string[] {
  // The summary of a restore describes the data that it replaces.
  const lines = losses
    .filter(({ description }) => description !== destroys)
    .map(({ kind, description }) => `loses    ${kind}: ${description}`);
  const refused = refusedAmong(losses);
  return [
    ...(lines.length > 0 ? ['', ...lines] : []),
    ...(refused.length > 0 ? [`         ${acceptanceOf(refused)}`] : []),
  ];
}

function ending(answer: PlanAnswer): readonly string[] {
  const { steps, refusals, changes, waits = [] } = answer;
  const effect = answer.destroys === undefined ? effectOf(steps) : lossText(answer);
  const lines = lossLines(answer);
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

/** A step's effect on the voters, such as `healthy voters 3 → 2 of 3, majority 2`. A step that changes votes has that in its detail. */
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
    : [`Estimated time: unknown for ${unknown.join(', ')}; the other steps took ${total} before.`];
}

/** The impact of the whole plan on applications. */
function effectOf(steps: PlanAnswer['steps']): string {
  const count = (wanted: StepEffect): number => steps.filter(({ effect }) => effect === wanted).length;
  const members = (wanted: StepEffect): number =>
    steps.flatMap(({ effect, targets }) => (effect === wanted ? targets : [])).length;
  const [down, restarts, elections] = [count('Outage'), members('Restart'), members('Election')];
  const scope = restarts > count('Restart') ? ' of each shard' : '';
  const deletions = steps.flatMap(({ verb, targets }) => (verb === 'deleteVolume' ? targets : [])).length;
  const effects = [
    ...(down === 0 ? [] : [`members go down in ${down} of them`]),
    ...(restarts === 0
      ? []
      : [`${formatCount(restarts, 'restart')}, at most one member${scope} down at a time`]),
    ...(elections === 0 ? [] : [formatCount(elections, 'election')]),
    ...(deletions === 0 ? [] : [`${formatCount(deletions, 'volume')} permanently deleted`]),
  ];
  return effects.length === 0 ? 'nothing goes down' : effects.join(', ');
}

/** The effect of a restore on the current data. */
export const lossText = ({ destroys, undoable }: PlanAnswer): string =>
  `${undoable ? 'replaces' : 'destroys'} ${destroys}`;
