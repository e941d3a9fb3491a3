/**
 * Replaces time series collections, views, and names that change their kind, for which MongoDB has no single command. Ordinary
 * collections are replaced by exchange.ts. README.md in this folder has a worked example.
 *
 * A swap first *sets aside* the *live* collection, the one that has the name now, so that an undo can return it. It then gives the
 * name to the *copy*, which has the restored data. The name can be free in between. If an application inserts a document just then,
 * MongoDB creates a new collection. The swap *displaces* that collection, and *carries over* its documents, so that no write is lost.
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
/** A validator that no document passes. */
const REFUSE_ALL = { $expr: false };
/** The command that frees a name waits for no other member, so that the name is free only briefly. The next command waits for a majority. */
const AT_ONCE = { writeConcern: { w: 1 } };

/** The name under which the replaced data is kept for an undo. */
export const keptName = ({ journal, index }: Task): string => `${keptPrefix(journal.attempt)}.${index}`;
/** The collection for carried-over documents whose name will be a time series collection or a view, until that exists. */
const waitingName = (task: Task): string => `${keptName(task)}.waiting`;
/** The collection for carried-over documents that the restored collection refuses, for example as duplicates. */
const refusedName = (task: Task): string => `${keptName(task)}.refused`;

/** The options of a time series collection that must be equal for it to be refilled. Otherwise it is created again. */
const shapeOf = ({ options, sharding }: Definition): string =>
  canonical([options.get('timeseries'), options.get('collation'), sharding?.key]);

/** Builds the step with which an undo gives the name back to the live collection or view, or frees it if there is none. */
async function undoOf(task: Task): Promise<Step> {
  const { step, db } = task;
  const live = await storedAt(task);
  // This is the undo of an interrupted restore that never replaced the collection, so the collection already has its name.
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

/** Gives a collection and its indexes the TTLs of the definition. Any TTL below `atLeast` seconds is raised to that value. */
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

/**
 * Moves the live collection's data to its kept name, or drops or redefines a live view. Returns the step that undoes this, which is
 * recorded in the journal first, so that another member can repeat the call after an interruption.
 */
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
    // The emptied collection is dropped only if its options must change, because an insert under a free name would create an ordinary collection.
    if (shapeOf(undo.definition) !== shapeOf(step.definition)) await drop(db, name);
  }
  return undo;
}

/** Inserts the documents of `from` into `into`. The documents that it refuses are saved in another collection for the user. */
async function carryOver(task: Task, from: string, into: string): Promise<void> {
  const { db } = task;
  for await (const batch of batchesOf({ db, name: from, access: {} })) {
    await keepAll(db, refusedName(task), await insertAll(db, into, batch));
    task.advance();
  }
}

/**
 * Removes a collection that an application's insert has created under the free name, after carrying its documents over. The
 * collection first gets a validator that refuses every write, because a write after the documents have been read would be lost.
 */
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

/** Gives the name to the copy, and displaces each collection that an application creates under that name meanwhile. */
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

/** Carries out one step of the journal. The kept collection's TTLs are suspended, so that an undo returns all of its documents. */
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

/** The warnings about a finished step: definitions and zones that the collection no longer has, and writes that it has refused. */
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
