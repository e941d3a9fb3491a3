/** Plans a change, makes it, and compares the journal with the plan. */

import { expect } from 'vitest';
import type { PlanAnswer } from '../../src/api/preview.ts';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import type { Database, Fields, JournalEntry } from './database.ts';

/** Members are provisioned and removed concurrently, so these steps may finish in any order. */
const CONCURRENT = ['import', 'deploy', 'publish', 'join', 'deleteRuntime', 'deleteVolume'];

/** One reconfiguration may add several members, or each may get its own. */
function joins(change: string): readonly string[] | null {
  if (!/\bjoins? /.test(change)) return null;
  return (change.match(/[\w-]+-\d+/g) ?? []).map((member) => `join ${member}`);
}

/** Sorts each run of concurrent steps. Leaves out users, whose connection strings are republished at any point. */
function normalized(lines: readonly string[]): readonly string[] {
  const result: string[] = [];
  const run: string[] = [];
  for (const line of lines.filter((l) => !l.startsWith('applyUser '))) {
    if (CONCURRENT.includes(line.split(' ')[0] as string)) run.push(line);
    else result.push(...run.splice(0).sort(), line);
  }
  return [...result, ...run.sort()];
}

const plannedSteps = (plan: PlanAnswer): readonly string[] =>
  normalized(
    plan.steps.flatMap(
      (step) => joins(step.detail) ?? step.targets.map((target) => `${step.verb} ${target}`).sort(),
    ),
  );

function executedSteps(entries: readonly JournalEntry[]): readonly string[] {
  const batches = Map.groupBy(entries, (entry) => `${entry.at} ${entry.step}`);
  const lines = (entry: JournalEntry): readonly string[] =>
    joins(entry.detail.change ?? '') ?? [`${entry.step} ${entry.detail.member ?? entry.target}`];
  return normalized([...batches.values()].flatMap((batch) => batch.flatMap(lines).sort()));
}

const planOf = (db: Database, at: string, body: unknown): Promise<PlanAnswer> =>
  db.stack.server.api.request('POST', at, { body, query: { dryRun: 'plan' } });

export interface Executed {
  readonly plan: PlanAnswer;
  /** As `STEP TARGET`. */
  readonly steps: readonly string[];
}

async function execute(db: Database, plan: PlanAnswer, work: () => Promise<unknown>): Promise<Executed> {
  const term = async (): Promise<number> => (await db.status()).replicaSets?.[0]?.term ?? 0;
  const [offset, termBefore] = [(await db.journal()).length, await term()];
  expect(plan.converges, JSON.stringify(plan)).toBe(true);
  await work();
  await db.stack.until(async () => {
    const { spec } = (await db.stack.object('mongodb', db.name)) ?? {};
    const rest = await planOf(db, '/api/v1/apply', { ...db.document(), spec });
    return rest.converges && rest.steps.length === 0;
  }, 'an empty plan');
  const steps = executedSteps((await db.journal()).slice(offset));
  const planned = plannedSteps(plan);
  // The servers choose the winner of an election, and a busy machine causes unplanned ones. Both change the order.
  const stepDowns = planned.filter((line) => line.startsWith('stepDown ')).length;
  const predictable = stepDowns <= 1 && (await term()) - termBefore <= stepDowns;
  const comparable = (lines: readonly string[]): readonly string[] =>
    predictable ? lines : lines.filter((line) => !/^(stepDown|reconcileSystemUsers) /.test(line)).sort();
  expect.soft(comparable(steps)).toEqual(comparable(planned));
  return { plan, steps };
}

export async function changeAsPlanned(db: Database, fields: Fields): Promise<Executed> {
  await db.ready();
  return execute(db, await planOf(db, '/api/v1/apply', db.document(fields)), () => db.change(fields));
}

export async function operateAsPlanned(db: Database, spec: Fields): Promise<Executed> {
  if (spec['type'] !== 'Resume') await db.ready();
  const body = { spec: { mongodbResourceRef: { name: db.name }, ...spec } };
  return execute(db, await planOf(db, objectPath('operations', 'default'), body), () => db.operate(spec));
}
