/** The response to `dryRun=plan`. */

import { z } from 'zod';
import { losses } from './losses.ts';
import { flag, integer, list, named, number, object, text } from './schema.ts';

export const warning = named('Warning', {
  path: text,
  message: text,
  once: z.literal(true).exactOptional().describe('The warning is about this change, and is not stored.'),
  missing: object({ kind: text, namespace: text, name: text, key: text.exactOptional() }).exactOptional(),
});

const votes = named('Votes', { voters: integer, healthyVoters: integer, needed: integer });
export type VotesRow = z.output<typeof votes>;

const effect = z.enum(['None', 'Restart', 'Outage', 'Election', 'Deletion', 'Other']);
export type StepEffect = z.output<typeof effect>;

const step = named('PlanStep', {
  number: integer,
  verb: text,
  targets: list(text),
  detail: text,
  impact: text,
  effect: effect.describe('What applications notice. For Other, read impact.'),
  reason: text,
  syncs: z.literal(true).exactOptional().describe('The step starts an initial sync.'),
  copies: number.nullable().exactOptional().describe('Size of that initial sync, in bytes.'),
  votes: object({ replicaSet: text.exactOptional(), before: votes, after: votes }).nullable().exactOptional(),
  expected: object({ millis: number, of: integer, bytes: number.exactOptional() })
    .nullable()
    .exactOptional()
    .describe('Median duration of earlier steps, or null without any.'),
});
export type PlanStep = z.output<typeof step>;

export const plan = named('Plan', {
  kind: text,
  namespace: text,
  name: text,
  about: text
    .exactOptional()
    .describe('For an operation, its type and target. For a Secret that exists, its name.'),
  generation: object({ from: integer.nullable(), to: integer.nullable() }),
  destroys: text.exactOptional().describe('The data that a restore destroys.'),
  undoable: flag.exactOptional().describe('The restore keeps that data for an undo.'),
  deletes: text
    .exactOptional()
    .describe('The backups and times that retention deletes after the change, unless that is confirmed.'),
  losses,
  changes: list(object({ path: text, from: z.unknown(), to: z.unknown() })),
  steps: list(step),
  refusals: list(object({ by: text, detail: text, fix: text })),
  warnings: list(warning),
  waits: list(object({ on: text, detail: text })).exactOptional(),
  converges: flag,
  compaction: object({
    collections: list(object({ namespace: text, bytes: number, reusableBytes: number })),
    message: text,
  })
    .exactOptional()
    .describe(
      'For a compaction: the largest collections with unused space, on one member of each replica set.',
    ),
  rehearsal: object({
    name: text.exactOptional(),
    regressions: flag.exactOptional(),
    message: text,
    command: text,
  })
    .exactOptional()
    .describe('For a major upgrade: the result of its last rehearsal, and the command to run next.'),
});
export type PlanAnswer = z.output<typeof plan>;
export type Plan = Omit<PlanAnswer, 'kind' | 'namespace' | 'name' | 'about' | 'generation'>;
export type PlannedSteps = Omit<Plan, 'changes' | 'warnings'>;
