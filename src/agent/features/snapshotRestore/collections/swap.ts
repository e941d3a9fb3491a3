/**
 * Swaps what no single rename can replace: time series, views, and a name that changes its kind.
 * The name can be unused for a moment. An application's insert then creates a new collection, whose documents are carried over.
 */
import { type Document, UUID } from 'mongodb';
import { formatCount } from '../../../../base/units.ts';
import { sizeOf } from '../../../../collections/cursor.ts';
import { differingFields, TTL } from '../../../../collections/options.ts';
import { canonical } from '../../../../collections/rawDocument.ts';
import { copyOf, definitionOf, shardingOf } from './commands.ts';
import { recordChecksum } from './copyChecks.ts';
import { type Definition, keptPrefix, type Step, stepOf } from './journal.ts';
import { drop, find, isRefusal, type Listed, permanentFailure, seriesOptionsOf, write } from './live.ts';
import { withLock } from './locks.ts';
import { hasSameKey, lostDefinitions } from './losses.ts';
import { batchesOf, insertAll, keepAll, moveBuckets } from './move.ts';
import { isSameView, place, renameCommand, storedAt, type Task } from './place.ts';
import { setZones, zonesOf } from './zones.ts';

/** How often a view or a time series collection is created again after an application's insert has taken its name. */
const CREATE_ATTEMPTS = 20;
/** A TTL of 31 years, which suspends the expiry. MongoDB can refuse a TTL that reaches back beyond 1970. */
const SUSPENDED_TTL = 1e9;
const REFUSE_ALL = { $expr: false };
/** For the command that frees a name. The next one waits for a majority. */
const AT_ONCE = { writeConcern: { w: 1 } };

export const keptName = ({ journal, index }: Task): string => `${keptPrefix(journal.attempt)}.${index}`;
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
  const [stored, isSeries] = [copyOf(db, live), options.has('timeseries')];
  const definition = await definitionOf(
    stored,
    isSeries ? seriesOptionsOf(options) : options,
    await shardingOf(stored),
  );
  return stepOf(isSeries ? 'refill' : 'rename', step.to, { copy, definition, ...(!isSeries && { uuid }) });
}

/** Sets the definition's TTLs, with `atLeast` seconds. */
export async function setExpiry(
  { db, waiting }: Task,
  name: string,
  { options, indexes }: Definition,
  atLeast = 0,
): Promise<void> {
  for (const fields of [options, ...indexes].filter((each) => each.has(TTL))) {
    const ttl = { [TTL]: Number(fields.get(TTL)) < atLeast ? atLeast : fields.get(TTL) };
    const change = fields === options ? ttl : { index: { name: fields.get('name'), ...ttl } };
    await withLock(db, { collMod: name, ...change }, waiting);
  }
}

/**
 * Redefines a view in place. Returns false if the view must be dropped instead, because of its
 * collation or a cycle with another old view.
 */
async function redefineView({ db, name, step, waiting }: Task, live: Listed): Promise<boolean> {
  const { options } = step.definition;
  if (step.action !== 'createView' || differingFields(live.options, options).includes('collation'))
    return false;
  const command = { collMod: name, viewOn: options.get('viewOn'), pipeline: options.get('pipeline') ?? [] };
  return withLock(db, command, waiting).then(
    () => true,
    (error: unknown) => !isRefusal(error) && Promise.reject(error),
  );
}

/** Frees the task's name, unless that has been done or is not needed. Returns the step that undoes it. */
export async function setAside(task: Task): Promise<Step> {
  const { journal, index, step, db, name } = task;
  const undo = await journal.undoStep(index, () => undoOf(task));
  const live = await storedAt(task);
  if (live === null || (live.uuid !== '' && live.uuid === step.uuid)) return undo;
  if (
    undo.action === 'createView' &&
    live.kind === 'view' &&
    !isSameView(live, step.definition) &&
    !(await redefineView(task, live))
  )
    await drop(db, name);
  if (undo.action === 'rename' && live.uuid === undo.uuid) {
    const source = { ...undo, copy: name };
    await withLock(db.client.db('admin'), renameCommand({ step: source, db, name: undo.copy }), task.waiting);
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

export async function swap(task: Task): Promise<void> {
  const { step, db, name } = task;
  const undo = await setAside(task);
  await takeName(task);
  if (step.action === 'rename') await setExpiry(task, name, step.definition);
  else if ((await find(db, waitingName(task))) !== null) {
    await carryOver(task, waitingName(task), name);
    await drop(db, waitingName(task));
  }
  if (undo.action === 'rename' && undo.uuid !== step.uuid) {
    await setExpiry(task, undo.copy, undo.definition, SUSPENDED_TTL);
    const sharding = await shardingOf({ db, name: undo.copy });
    if (sharding && hasSameKey(step.definition, { ...undo.definition, sharding }))
      await setZones(db, name, await zonesOf(db, undo.copy));
  }
  await recordChecksum(task, undo);
}

/** What the user should know about a finished step. */
export async function swapNotes(task: Task): Promise<readonly string[]> {
  const { journal, index, step, db, name } = task;
  const undo = await journal.recordedUndoStep(index);
  if (undo === undefined || step.action === 'remove') return [];
  const notes = [...lostDefinitions(step, undo.definition), ...(step.notes ?? [])];
  if (undo.definition.sharding && (await zonesOf(db, undo.copy)).length > (await zonesOf(db, name)).length)
    notes.push(`${step.to} has no zones, because the replaced collection had another shard key`);
  const refused = await db.collection(refusedName(task)).countDocuments();
  if (refused > 0)
    notes.push(
      `${formatCount(refused, 'document')} written during the swap did not fit into ${step.to}, for example because of a duplicate key; see ${db.databaseName}.${refusedName(task)}`,
    );
  return notes;
}
