/** Copies one recovered collection into the running database under a temporary name, and reads it back. */

import { type Db, type Document, UUID } from 'mongodb';
import { formatCount } from '../../../../base/units.ts';
import {
  addDocument,
  type Checksum,
  describeDifference,
  emptyChecksum,
  readChecksum,
} from '../../../../collections/checksum.ts';
import { rangeQuery, shardKeyIndex } from '../../../../collections/chunks.ts';
import { isBuckets, optionsForCopiedBuckets, type Stored } from '../../../../collections/collectionKind.ts';
import { rawBatches, sizeOf } from '../../../../collections/cursor.ts';
import { RESTORE_BATCH_BYTES } from '../../../../collections/limits.ts';
import { TTL, without } from '../../../../collections/options.ts';
import { type Fields, RawDocument } from '../../../../collections/rawDocument.ts';
import { timeLimit } from '../../../../driver/command.ts';
import { databaseOf } from '../../../../model/kinds/restoreNames.ts';
import { measuring, type RecoveryContext, RecoveryFailure } from '../../../jobs/context.ts';
import { CLEANUP_TIMEOUT } from '../../../jobs/limits.ts';
import {
  type Copy,
  copyOf,
  createStored,
  definitionOf,
  inserter,
  missingIndexes,
  setIndexes,
  shard,
} from './commands.ts';
import { type Ttl, ttlsOf, withoutExpiry } from './expiry.ts';
import type { CopyGuard } from './guard.ts';
import type { Definition, Step } from './journal.ts';
import { drop, find, permanentFailure } from './live.ts';
import { expiredDocuments } from './losses.ts';
import type { Measuring } from './room.ts';
import type { Chunks, Part } from './routing.ts';

/** A copy with the parts that it has so far. */
export interface Staged {
  readonly step: Step;
  readonly parts: number;
  /** For a time series collection, its measurements. */
  readonly documents: number;
  readonly ttls: readonly Ttl[];
  /** How else the copy differs from its source. */
  readonly notes: readonly string[];
}

export interface Copying extends Measuring {
  readonly context: RecoveryContext;
  readonly skipChecks: boolean;
  /** A copy that gets its source's name then gets its TTLs, because the application will use it. */
  readonly keepsExpiry: boolean;
  readonly guard: CopyGuard | undefined;
  /** Says in the job's progress which of several collections this is. */
  readonly label: string;
}

interface Source extends Stored {
  readonly db: Db;
}

async function keyIndexOf(source: Source, { from, original }: Part, chunks: Chunks): Promise<Fields> {
  const index = await shardKeyIndex(source.db, source, chunks.key);
  if (index !== undefined && new UUID(original.uuid).equals(chunks.uuid)) return index;
  throw permanentFailure(
    `at that time, a shard had no shard key index of ${from}, or the collection was being replaced; choose another time, or clone the snapshot`,
  );
}

/** Creates an empty collection whose options suit copied documents. */
async function createEmpty(db: Db, name: string, options: Fields): Promise<Copy> {
  if ((await find(db, name)) !== null) await drop(db, name);
  const created = await createStored(db, name, options);
  const otherOptions = optionsForCopiedBuckets(options, created.options);
  return otherOptions === null ? copyOf(db, created) : createEmpty(db, name, otherOptions);
}

function actionOf({ name }: Copy, refills: boolean): Step['action'] {
  if (refills) return 'refill';
  return isBuckets(name) ? 'renameBuckets' : 'rename';
}

/** Creates the empty copy, in place of one that an interrupted run has left. The buckets for `refill` wait in a plain collection. */
export async function createCopy(
  db: Db,
  name: string,
  refills: boolean,
  { options, indexes, sharding }: Definition,
  keyIndex: Fields | undefined,
): Promise<Copy> {
  const copy = await createEmpty(db, name, refills ? new Map() : options);
  if (sharding && !refills) {
    const own = indexes.filter((index) => index.get('name') === keyIndex?.get('name'));
    // With `prepareUnique`, the index would refuse the duplicates among the copied documents.
    await setIndexes(copy, { options, indexes: own.map((index) => without(index, 'prepareUnique')) });
    await shard(db, name, sharding, options);
  }
  return copy;
}

/** A compressed bucket has a count. Otherwise it has a field for each measurement's time. */
function measurementsIn(bucket: Buffer, timeField: unknown): number {
  const document = new RawDocument(bucket);
  const count = document.document('control').rawField('count');
  if (count !== undefined) return Number(RawDocument.decode(count));
  const times = [...document.document('data').rawFields()].find(({ name }) => name === timeField);
  return times === undefined ? 0 : new RawDocument(times.value).names.length;
}

/** Yields the results of the queries in batches, and shows the share that has been handled. */
async function* batchesOf(
  { context, label, guard }: Copying,
  { db, name, access }: Source,
  queries: readonly Document[],
): AsyncGenerator<Buffer[]> {
  const { size } = await db.command({ collStats: name });
  let done = 0;
  const show = (activity = `copying the documents${label}`): void =>
    context.progress('copy', done, Math.max(done, size), activity);
  show();
  for (const query of queries)
    for await (const batch of rawBatches(
      db,
      { find: name, ...query, ...access },
      { batchBytes: RESTORE_BATCH_BYTES },
    )) {
      yield batch;
      done += sizeOf(batch);
      await guard?.pace(sizeOf(batch), show);
      show();
    }
}

/** Builds the copy's indexes. The job has progress as long as the running database lists an operation on the copy. */
export function buildIndexes(
  { context, label, guard }: Pick<Copying, 'context' | 'label' | 'guard'>,
  copy: Copy,
  definition: Definition,
): Promise<void> {
  const activity = `building the indexes${label}`;
  let sightings = 0;
  const measure = async (): Promise<number> => {
    const filter = { active: true, ns: `${copy.db.databaseName}.${copy.name}` };
    const { inprog } = await copy.db.admin().command({ currentOp: 1, ...filter }, timeLimit(CLEANUP_TIMEOUT));
    const phase = (inprog as readonly Document[]).find((op) => op['progress'])?.['msg'];
    if (phase && context.measures.has(measure))
      context.progress('indexes', 0, 0, `${activity}: ${phase.replace(/.*Index Build: /, '')}`);
    sightings += inprog.length;
    return sightings;
  };
  context.progress('indexes', 0, 0, activity);
  const build = setIndexes(copy, definition, [TTL]);
  return measuring(context, measure, guard?.whileBuilding(build) ?? build);
}

/** Checks a copy, and returns its checksum. A capped copy lacks the oldest documents if its source was over its limit. */
async function checkCopy(
  { context, label, advance }: Copying,
  { from, original }: Part,
  source: Source,
  copy: Copy,
  expected: { readonly checksum: Checksum; readonly indexes: readonly Fields[] },
): Promise<Checksum> {
  context.progress('indexes', 0, 0, `checking the copy${label}`);
  const found = await readChecksum(copy, advance);
  const isCapped = original.options.get('capped') === true && found.documents > 0;
  const evicted = isCapped ? Math.max(0, expected.checksum.documents - found.documents) : 0;
  const newest = { hint: { $natural: 1 }, skip: evicted };
  const wanted = evicted === 0 ? expected.checksum : await readChecksum(source, advance, newest);
  const difference = describeDifference(wanted, found) ?? (await missingIndexes(copy, expected.indexes));
  if (difference === null) return found;
  if ((await find(copy.db, copy.name))?.uuid !== copy.uuid)
    throw new RecoveryFailure('transient', `the copy of ${from} was dropped`);
  throw permanentFailure(
    `the copy of ${from} differs from the backup: ${difference}; try again, or accept it with skipChecks (--skip-checks)`,
  );
}

/** `staged` has the parts of other shards, or else `name` is created. The last part also gets the indexes and the check. */
export async function copyPart(
  copying: Copying,
  part: Part,
  name: string,
  staged: Staged | undefined,
): Promise<Staged> {
  const { from, to, original, chunks } = part;
  const source = { db: copying.scratch.db(databaseOf(from)), ...original.stored };
  const db = copying.live.db(databaseOf(to));
  const refills = original.type === 'timeseries' && (copying.isCluster || copying.replaces);
  const recovered = await definitionOf(
    source,
    original.options,
    chunks && { key: chunks.key, unique: chunks.unique },
  );
  const definition = withoutExpiry(recovered);
  const keepsExpiry = copying.keepsExpiry && to === from;
  const keyIndex = chunks && (await keyIndexOf(source, part, chunks));
  const copy = staged
    ? { db, name: staged.step.copy, access: {}, uuid: staged.step.uuid }
    : await createCopy(db, name, refills, definition, keyIndex);

  // A shard also has the documents that a migration has left behind, or is still copying.
  const queries =
    chunks && keyIndex
      ? chunks.ranges.map((range) => rangeQuery(keyIndex, range))
      : [{ hint: { $natural: 1 } }];
  const insert = await inserter(copy, definition.options);
  const checksum = { ...(staged?.step.checksum ?? emptyChecksum()) };
  const timeField = (original.options.get('timeseries') as Fields | undefined)?.get('timeField');
  let documents = staged?.documents ?? 0;
  for await (const batch of batchesOf(copying, source, queries)) {
    const [refused] = await insert(batch);
    if (refused !== undefined) throw refused.error;
    for (const document of batch) {
      addDocument(checksum, document);
      documents += timeField === undefined ? 1 : measurementsIn(document, timeField);
    }
  }
  const step = {
    action: actionOf(copy, refills),
    to,
    copy: copy.name,
    uuid: copy.uuid,
    definition: keepsExpiry ? recovered : definition,
    checksum,
  };
  const ttls = keepsExpiry ? [] : ttlsOf(from, recovered, step);
  const result = { step, parts: (staged?.parts ?? 0) + 1, documents, ttls, notes: [] };
  if (result.parts < (chunks?.shards ?? 1)) return result;

  const indexes = refills ? [] : definition.indexes;
  await buildIndexes(copying, copy, { ...definition, indexes });
  if (copying.skipChecks) return result;
  const found = await checkCopy(copying, part, source, copy, { checksum, indexes });
  // A replacement counts them just before its swap.
  const notes = copying.replaces ? [] : await expiredDocuments(db, step);
  const checked = { ...result, step: { ...step, checksum: found, hasChecksum: true }, notes };
  const evicted = checksum.documents - found.documents;
  if (evicted === 0) return checked;
  const note = `the capped collection ${from} was over its limit, so the copy lacks its oldest ${formatCount(evicted, 'document')}`;
  return { ...checked, documents: documents - evicted, notes: [note, ...notes] };
}
