/** Gives the copies of a committed attempt their new names. Every step can be repeated, also by another member. */

import { type Db, type MongoClient, MongoServerError, UUID } from 'mongodb';
import { describeDifference, readChecksum } from '../../../../collections/checksum.ts';
import { BUCKETS } from '../../../../collections/collectionKind.ts';
import { rawBatches } from '../../../../collections/cursor.ts';
import { idOf, idValue } from '../../../../collections/ids.ts';
import { RESTORE_BATCH_BYTES } from '../../../../collections/limits.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import { canonical } from '../../../../collections/rawDocument.ts';
import { DUPLICATE_KEY, LOCAL } from '../../../../driver/command.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import {
  type Copy,
  copyOf,
  create,
  createStored,
  inserter,
  missingIndexes,
  setIndexes,
  shard,
} from './commands.ts';
import type { Journal, Step } from './journal.ts';
import { find, findStored, mayPass, permanentFailure, seriesOptionsOf, write } from './live.ts';

export interface Publishing {
  readonly client: MongoClient;
  readonly journal: Journal;
  /** Whether a refilled collection is read back. */
  readonly checksDocuments: boolean;
  /** Called whenever there is progress, with the number of finished steps and of all steps. */
  readonly advance: (done: number, total: number) => void;
}

/** One step, with the name that it gives. */
interface Task {
  readonly step: Step;
  readonly db: Db;
  readonly name: string;
  readonly advance: () => void;
  readonly record: (change: Parameters<Journal['updateStep']>[1]) => Promise<void>;
}

const nameTaken = (): Error => permanentFailure('it was created in the meantime');
const storedAt = ({ db, name }: Task): ReturnType<typeof findStored> =>
  findStored(db.client, `${db.databaseName}.${name}`);

async function createView({ step, db, name }: Task): Promise<void> {
  const { options } = step.definition;
  if ((await find(db, name)) === null) await create(db, name, options);
  const found = await find(db, name);
  const isEqual = (field: string): boolean =>
    canonical(found?.options.get(field)) === canonical(options.get(field));
  if (!['viewOn', 'pipeline'].every(isEqual)) throw nameTaken();
}

async function rename(task: Task): Promise<void> {
  const { step, db, name } = task;
  const prefix = step.action === 'renameBuckets' ? BUCKETS : '';
  if ((await storedAt(task)) === null) {
    const renaming = write(db.client.db('admin'), {
      renameCollection: `${db.databaseName}.${step.copy}`,
      to: `${db.databaseName}.${prefix}${name}`,
      collectionUUID: new UUID(step.uuid),
    });
    await renaming.catch(async (error: unknown) => {
      // Another member may have renamed it. Otherwise, no retry brings a dropped copy back.
      if ((await find(db, step.copy)) !== null) throw error;
    });
  }
  const found = await storedAt(task);
  if (found === null) throw permanentFailure('its copy was dropped or renamed');
  if (found.uuid !== step.uuid) throw nameTaken();
  // On existing buckets, this creates the view. Their options have changed if they mix types.
  if (prefix !== '') await create(db, name, seriesOptionsOf(found.options));
}

const isEmpty = async ({ db, name, access }: Copy): Promise<boolean> =>
  (await db.collection(name).findOne({}, { projection: { _id: 1 }, ...access })) === null;

/** Returns the buckets of the new collection. */
async function createSeries(task: Task): Promise<Copy> {
  const { step, db, name } = task;
  const existing = await storedAt(task);
  if (existing?.uuid === step.uuid) return copyOf(db, existing);
  // An empty one may be left from an interrupted run. If its options differ, it cannot be created again.
  const isFree =
    existing === null || (existing.options.has('timeseries') && (await isEmpty(copyOf(db, existing))));
  if (!isFree) throw nameTaken();
  const { options, sharding } = step.definition;
  const buckets = copyOf(db, await createStored(db, name, options));
  await setIndexes(buckets, step.definition);
  if (sharding) await shard(db, name, sharding, options);
  await task.record({ uuid: buckets.uuid, filledUntil: null });
  return buckets;
}

async function refill(task: Task, checksDocuments: boolean): Promise<void> {
  const buckets = await createSeries(task);
  const { step, db } = task;
  const insert = await inserter(buckets, step.definition.options);
  const filledUntil = buckets.uuid === step.uuid ? step.filledUntil : null;
  const filter = filledUntil == null ? {} : { _id: { $gt: filledUntil } };
  const remaining = { find: step.copy, filter, sort: { _id: 1 }, ...LOCAL };
  for await (const batch of rawBatches(db, remaining, { batchBytes: RESTORE_BATCH_BYTES })) {
    // An interrupted run may have inserted a part of the batch.
    const refused = (await insert(batch)).find(({ error }) => error.code !== DUPLICATE_KEY);
    if (refused !== undefined) throw refused.error;
    await task.record({ filledUntil: idValue(idOf(batch.at(-1)!)) });
    task.advance();
  }
  if (!checksDocuments) return;
  const difference =
    describeDifference(step.checksum, await readChecksum(buckets, task.advance)) ??
    (await missingIndexes(buckets, step.definition.indexes));
  if (difference !== null)
    throw permanentFailure(`${difference}, perhaps because an application wrote to it`);
}

/** Returns why the step is impossible, or null. */
async function obstacleOf(task: Task, checksDocuments: boolean): Promise<string | null> {
  try {
    if (task.step.action === 'createView') await createView(task);
    else if (task.step.action === 'refill') await refill(task, checksDocuments);
    else await rename(task);
    return null;
  } catch (error) {
    const isRefusal = error instanceof MongoServerError || error instanceof RecoveryFailure;
    if (!isRefusal || mayPass(error)) throw error;
    return error.message;
  }
}

/** Returns one sentence for each name that it could not give. That copy is kept under a name of its own. */
export async function publish({
  client,
  journal,
  checksDocuments,
  advance,
}: Publishing): Promise<readonly string[]> {
  const steps = await journal.steps();
  const problems: string[] = [];
  for (const [index, step] of steps.entries()) {
    const [database, name] = splitNamespace(step.to);
    const task: Task = {
      step,
      db: client.db(database),
      name,
      advance: () => advance(index, steps.length),
      record: (change) => journal.updateStep(index, change),
    };
    task.advance();
    const obstacle = await obstacleOf(task, checksDocuments);
    if (obstacle === null) continue;
    const spareName = `belay.restored.${journal.attempt.name.slice(-8)}.${index}`;
    const isKept = (await obstacleOf({ ...task, name: spareName }, checksDocuments)) === null;
    problems.push(
      `${step.to} (${obstacle}${isKept ? `; the restored one is ${database}.${spareName}` : ''})`,
    );
  }
  await journal.awaitMajority();
  return problems;
}
