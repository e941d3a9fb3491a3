/** Runs the remaining steps of a committed attempt. */

import type { MongoClient } from 'mongodb';
import { formatPosition } from '../../../../base/oplogPosition.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import { markOplog } from './changes.ts';
import { copyOf, setIndexesAndExpiry } from './commands.ts';
import { Exchange } from './exchange.ts';
import { hasTtl } from './expiry.ts';
import type { Step, StepReport } from './journal.ts';
import { isRefusal, permanentFailure } from './live.ts';
import { place, storedAt, type Task } from './place.ts';
import { setAside, setExpiry, swap, swapNotes } from './swap.ts';

export interface Publishing
  extends Pick<Task, 'journal' | 'checksDocuments' | 'advance' | 'copying'>,
    Partial<Pick<Task, 'pace' | 'waiting'>> {
  readonly client: MongoClient;
  /** Called before each step, with its index and the number of all steps. */
  readonly show?: (index: number, total: number) => void;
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

/** A copy has no TTLs before it has its name, so that it can be checked. A refill sets them itself. */
async function placeWithExpiry(task: Task): Promise<void> {
  const { step, db, name } = task;
  await place(task);
  if (step.action === 'refill' || !hasTtl(step.definition)) return;
  // `collMod` cannot set the TTL of a time series index.
  const buckets = step.definition.options.has('timeseries') && (await storedAt(task));
  await (buckets
    ? setIndexesAndExpiry(copyOf(db, buckets), step.definition)
    : setExpiry(task, name, step.definition));
}

/** A copy that cannot get its name is kept under a name of its own. */
async function runStep(task: Task): Promise<StepReport> {
  const { journal, index, step, db, swaps } = task;
  const obstacle =
    step.obstacle ?? (step.isRenamed ? null : await obstacleOf(swaps ? swap(task) : placeWithExpiry(task)));
  if (obstacle === null) return { problems: [], notes: swaps ? await swapNotes(task) : [] };
  const spare = { ...task, swaps: false, name: `belay.restored.${journal.attempt.name.slice(-8)}.${index}` };
  const isKept = step.action !== 'remove' && (await obstacleOf(place(spare))) === null;
  const location = isKept ? `; the restored one is ${db.databaseName}.${spare.name}` : '';
  return { problems: [`${step.to} (${obstacle}${location})`], notes: [] };
}

/** Swaps the ordinary collections. A refusal that comes before any change abandons the attempt. */
async function exchange([first, ...others]: readonly Task[]): Promise<void> {
  if (first === undefined) return;
  const obstacle = await obstacleOf(new Exchange([first, ...others]).run());
  if (obstacle === null) return;
  await first.journal.record({ state: 'abandoned' });
  throw permanentFailure(`nothing was replaced: ${obstacle}`);
}

export async function publish({
  client,
  show,
  pace,
  waiting = () => {},
  ...shared
}: Publishing): Promise<void> {
  const { journal } = shared;
  const swaps = journal.attempt.replaces !== undefined;
  if (swaps && !journal.attempt.isInAdmin)
    throw permanentFailure(
      'Belay 0.6.0 began this swap, and this release cannot finish it; undo this restore to get the replaced collections back, then restore again',
    );
  const { done = 0, isExchanged, swapUntil } = await journal.claim();
  const taskOf = (step: Step, index: number, steps: readonly Step[]): Task => {
    const [database, name] = splitNamespace(step.to);
    const swapping = (): void => show?.(index, steps.length);
    return { ...shared, index, step, db: client.db(database), name, swaps, pace, waiting, swapping };
  };
  if (swaps && !isExchanged) await exchange((await journal.steps()).map(taskOf));
  const tasks = (await journal.steps()).map(taskOf).slice(done);
  // A new view could otherwise form a cycle with an old one, or have another collation than the old one that it reads.
  for (const task of tasks.filter(({ step }) => swaps && step.action === 'createView')) {
    task.advance();
    await obstacleOf(setAside(task));
  }
  for (const task of tasks) {
    task.swapping();
    task.advance();
    await journal.finishStep(task.index, await runStep(task));
  }
  if (swaps && swapUntil === undefined)
    await journal.record({ swapUntil: formatPosition((await markOplog(client)) + 1n) });
}
