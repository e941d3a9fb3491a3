/**
 * Puts a copy in the place of a live collection, and keeps that collection for an undo. MongoDB cannot exchange two names at
 * once, so the name is unused for a moment. An application's insert then creates a new collection, whose documents are carried over.
 */
import { type Document, UUID } from 'mongodb';
import { formatCount } from '../../../../base/units.ts';
import { eachDocument, sizeOf } from '../../../../collections/cursor.ts';
import { canonical } from '../../../../collections/rawDocument.ts';
import { copyOf, definitionOf, shardingOf } from './commands.ts';
import { type Definition, jobOf, replacedPrefix, type Step, stepOf } from './journal.ts';
import { drop, find, isRefusal, type Listed, permanentFailure, seriesOptionsOf, write } from './live.ts';
import { batchesOf, insertAll, keepAll, moveBuckets } from './move.ts';
import { isSameView, place, renameCommand, storedAt, type Task } from './place.ts';

/** How often a view or a time series collection is created again after an application's insert has taken its name. */
const CREATE_ATTEMPTS = 20;
const REFUSE_ALL = { $expr: false };
/** For the command that frees a name. The next one waits for a majority. */
const AT_ONCE = { writeConcern: { w: 1 } };

type Note = (text: string) => unknown;

const keptName = ({ journal, index }: Task): string => `${replacedPrefix(jobOf(journal.attempt))}.${index}`;
/** Holds the writes from the moment of the swap until a new time series collection exists. */
const waitingName = (task: Task): string => `${keptName(task)}.waiting`;
/** Holds those that the restored collection refuses. */
const refusedName = (task: Task): string => `${keptName(task)}.refused`;

const shapeOf = ({ options, sharding }: Definition): string =>
  canonical([options.get('timeseries'), options.get('collation'), sharding?.key]);

/** Describes how the collection that has the name now gets it back. */
async function undoOf(task: Task): Promise<Step> {
  const { step, db } = task;
  const live = await storedAt(task);
  // An interrupted restore has not replaced it, so its undo finds it in place.
  if (step.action === 'rename' && live?.uuid === step.uuid) return step;
  if (step.copy !== '' && (await find(db, step.copy)) === null)
    throw permanentFailure(`${db.databaseName}.${step.copy} was dropped or renamed`);
  if (live === null) return stepOf('remove', step.to);
  const { kind, uuid, options } = live;
  if (kind === 'view') return stepOf('createView', step.to, { definition: { options, indexes: [] } });
  const copy = keptName(task);
  if (!options.has('timeseries')) return stepOf('rename', step.to, { copy, uuid });
  const buckets = copyOf(db, live);
  const definition = await definitionOf(buckets, seriesOptionsOf(options), await shardingOf(buckets));
  return stepOf('refill', step.to, { copy, definition });
}

/** Frees the task's name, unless that has been done. Returns the step that undoes it. */
export async function setAside(task: Task): Promise<Step> {
  const { journal, index, step, db, name } = task;
  const undo = await journal.undoStep(index, () => undoOf(task));
  const live = await storedAt(task);
  if (live === null || (live.uuid !== '' && live.uuid === step.uuid)) return undo;
  if (undo.action === 'createView' && live.kind === 'view' && !isSameView(live, step.definition))
    await drop(db, name);
  if (undo.action === 'rename' && live.uuid === undo.uuid) {
    const source = { ...undo, copy: name };
    await db.client
      .db('admin')
      .command({ ...renameCommand({ step: source, db, name: undo.copy }), ...AT_ONCE });
  }
  if (undo.action === 'refill' && live.options.has('timeseries')) {
    await moveBuckets(copyOf(db, live), undo.copy, async (batch) => {
      await task.pace?.(sizeOf(batch));
      await journal.confirm();
      task.advance();
    });
    // The emptied collection stays if it can, because a running application would create a plain one under a free name.
    if (shapeOf(undo.definition) !== shapeOf(step.definition)) await drop(db, name);
  }
  return undo;
}

/** Copies the documents of `from`. Those that `into` refuses, for example as duplicates, are kept for the user. */
async function carryOver(task: Task, from: string, into: string): Promise<void> {
  const { db } = task;
  for await (const batch of batchesOf({ db, name: from, access: {} })) {
    await keepAll(db, refusedName(task), await insertAll(db, into, batch));
    task.advance();
  }
}

/** Takes the name from a collection that an application has just created. Its validator stops further writes, so none is lost. */
async function displace(task: Task, { uuid }: Listed): Promise<void> {
  const { step, db, name } = task;
  const collectionUUID = new UUID(uuid);
  const setValidator = (validator: Document): Promise<unknown> =>
    write(db, { collMod: name, validator, collectionUUID });
  await setValidator(REFUSE_ALL);
  try {
    await carryOver(task, name, step.action === 'rename' ? step.copy : waitingName(task));
    if (step.action === 'rename')
      await write(db.client.db('admin'), { ...renameCommand(task), dropTarget: collectionUUID });
    else await db.command({ drop: name, collectionUUID, ...AT_ONCE });
  } catch (error) {
    if (isRefusal(error)) await setValidator({});
    throw error;
  }
}

async function takeName(task: Task, attempts = CREATE_ATTEMPTS): Promise<void> {
  try {
    await place(task);
  } catch (error) {
    const created = isRefusal(error) ? await find(task.db, task.name) : null;
    if (created?.kind !== 'collection' || created.uuid === task.step.uuid) throw error;
    if (attempts === 0)
      throw permanentFailure('an application keeps creating it; stop its writes, then restore again or undo');
    await displace(task, created);
    await takeName(task, attempts - 1);
  }
}

/** Zones belong to the cluster's layout, so the restored collection gets those of the replaced one. */
async function copyZones({ step, db }: Task, undo: Step, note: Note): Promise<void> {
  const kept = { db, name: undo.copy };
  const filter = { ns: `${db.databaseName}.${kept.name}` };
  for await (const zone of eachDocument(db.client.db('config'), { find: 'tags', filter })) {
    if (canonical((await shardingOf(kept))?.key) !== canonical(step.definition.sharding?.key))
      return void note(`${step.to} has no zones, because the replaced collection had another shard key`);
    const range = zone.fields();
    const command = {
      updateZoneKeyRange: step.to,
      min: range.get('min'),
      max: range.get('max'),
      zone: range.get('tag'),
    };
    await db.admin().command(command);
  }
}

export async function swap(task: Task, note: Note): Promise<void> {
  const { step, db, name } = task;
  const undo = await setAside(task);
  await takeName(task);
  if (step.action !== 'rename' && (await find(db, waitingName(task))) !== null) {
    await carryOver(task, waitingName(task), name);
    await drop(db, waitingName(task));
  }
  if (undo.action === 'rename' && step.definition.sharding) await copyZones(task, undo, note);
  const refused = await db.collection(refusedName(task)).countDocuments();
  if (refused > 0)
    note(
      `${formatCount(refused, 'document')} written during the swap did not fit into ${step.to}, for example because of a duplicate key; see ${db.databaseName}.${refusedName(task)}`,
    );
}
