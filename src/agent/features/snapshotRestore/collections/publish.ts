/** Runs the remaining steps of a committed attempt. */

import type { MongoClient } from 'mongodb';
import { splitNamespace } from '../../../../collections/namespace.ts';
import type { Journal, Step, StepReport } from './journal.ts';
import { isRefusal } from './live.ts';
import { place, type Task } from './place.ts';
import { setAside, swap } from './swap.ts';

export interface Publishing {
  readonly client: MongoClient;
  readonly journal: Journal;
  /** Whether a refilled collection is read back. */
  readonly checksDocuments: boolean;
  /** Called whenever there is progress, with the number of finished steps and of all steps. */
  readonly advance: (done: number, total: number) => void;
  readonly pace?: Task['pace'];
}

/** Returns why the work is impossible, or null. */
async function obstacleOf(work: Promise<unknown>): Promise<string | null> {
  try {
    await work;
    return null;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return error.message;
  }
}

/** A copy that cannot get its name is kept under a name of its own. */
async function runStep(task: Task): Promise<StepReport> {
  const { journal, index, step, db, swaps } = task;
  const notes: string[] = [];
  const obstacle = await obstacleOf(swaps ? swap(task, (note) => notes.push(note)) : place(task));
  if (obstacle === null) return { problems: [], notes };
  const spare = { ...task, swaps: false, name: `belay.restored.${journal.attempt.name.slice(-8)}.${index}` };
  const isKept = step.action !== 'remove' && (await obstacleOf(place(spare))) === null;
  const location = isKept ? `; the restored one is ${db.databaseName}.${spare.name}` : '';
  return { problems: [`${step.to} (${obstacle}${location})`], notes };
}

export async function publish({
  client,
  journal,
  checksDocuments,
  advance,
  pace,
}: Publishing): Promise<void> {
  const first = await journal.claim();
  const steps = await journal.steps();
  const swaps = journal.attempt.replaces !== undefined;
  const taskOf = (step: Step, index: number): Task => {
    const [database, name] = splitNamespace(step.to);
    const progress = (): void => advance(index, steps.length);
    return {
      journal,
      index,
      step,
      db: client.db(database),
      name,
      swaps,
      checksDocuments,
      advance: progress,
      pace,
    };
  };
  const tasks = steps.map(taskOf).slice(first);
  // A new view could otherwise form a cycle with an old one, or have another collation than the old one that it reads.
  for (const task of tasks.filter(({ step }) => swaps && step.action === 'createView')) {
    task.advance();
    await obstacleOf(setAside(task));
  }
  for (const task of tasks) {
    task.advance();
    await journal.finishStep(task.index, await runStep(task));
  }
}
