/** Runs one command on the copy and measures it. A write runs in a transaction that is aborted. */
import { randomUUID } from 'node:crypto';
import { type ClientSession, type Db, type Document, Long, MongoServerError } from 'mongodb';
import { type Bytes, MIB, type Millis } from '../../../../base/units.ts';
import { DUPLICATE_KEY } from '../../../../driver/command.ts';
import { conditionOf } from '../../../../driver/errorCodes.ts';
import { planOf } from '../../monitor/slowEntries.ts';
import { PROFILE } from '../../profiler/profiler.ts';
import { ResultDigest } from './digest.ts';
import type { Outcome, Work } from './outcomes.ts';
import type { Traits } from './prepare.ts';

const BATCH = 200;
const MAX_RESULT: Bytes = 32 * MIB;
const ATTEMPTS = 3;
const READ_OPTIONS = { bsonRegExp: true, enableUtf8Validation: false } as const;

export const MAX_TIME_EXPIRED = { code: 50, codeName: 'MaxTimeMSExpired' } as const;
const NOT_IN_TRANSACTION = 263;
/** LockTimeout, WriteConflict, SnapshotUnavailable, TemporarilyUnavailable and TransactionTooLargeForCache. */
const NO_ROOM = new Set([24, 112, 246, 365, 388]);
/** A write error has no `codeName`. */
const WRITE_ERRORS: Readonly<Record<number, string>> = {
  2: 'BadValue',
  9: 'FailedToParse',
  14: 'TypeMismatch',
  27: 'IndexNotFound',
  121: 'DocumentValidationFailure',
  171: 'CannotIndexParallelArrays',
  291: 'NoQueryExecutionPlans',
  11000: 'DuplicateKey',
};

export interface Execution {
  readonly db: Db;
  readonly session: ClientSession;
  readonly traits: Traits;
  readonly limit: Millis;
  /** Reads the work from the profiler. */
  readonly measure: boolean;
}

export async function execute(command: Document, execution: Execution): Promise<Outcome> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await complete(command, execution);
    } catch (failure) {
      const outcome = outcomeOf(failure, execution);
      if ('insert' in command && outcome.kind === 'failed' && outcome.error.code === DUPLICATE_KEY)
        return { kind: 'skipped', reason: 'KeyTaken' };
      if (outcome.kind !== 'skipped' || outcome.reason !== 'TooLarge' || attempt === ATTEMPTS) return outcome;
    }
  }
}

/** Null if the server accepts the command. With this verbosity it does not run. */
export const explainFailure = (explain: Document, execution: Execution): Promise<Outcome | null> =>
  execution.db.command({ explain, verbosity: 'queryPlanner', maxTimeMS: execution.limit }, READ_OPTIONS).then(
    () => null,
    (failure) => outcomeOf(failure, execution),
  );

/** Keeps only the code, because the message can quote values. */
function outcomeOf(failure: unknown, { traits, limit }: Execution): Outcome {
  if (!(failure instanceof MongoServerError)) {
    // The driver cannot encode or decode some values that the server accepts.
    if (/^BSON|^RangeError$/.test((failure as Error).name))
      return { kind: 'skipped', reason: 'NotReplayable' };
    throw failure;
  }
  const code = Number(failure.code ?? 0);
  const codeName = failure.codeName ?? WRITE_ERRORS[code] ?? 'WriteError';
  // A step-down or a full disk says nothing about the command.
  if (conditionOf(code) === 'steppedDown' || conditionOf(code) === 'diskFull')
    throw new Error(`the temporary server failed with ${codeName} (${code})`);
  if (code === MAX_TIME_EXPIRED.code) return { kind: 'timedOut', millis: limit };
  if (traits.isWrite && code === NOT_IN_TRANSACTION) return { kind: 'skipped', reason: 'NotReplayable' };
  if (traits.isWrite && NO_ROOM.has(code)) return { kind: 'skipped', reason: 'TooLarge' };
  return { kind: 'failed', error: { code, codeName } };
}

async function complete(command: Document, execution: Execution): Promise<Outcome> {
  const { db, session, traits, limit, measure } = execution;
  const started = performance.now();
  const comment = randomUUID();
  const digest = new ResultDigest(traits);
  const entries: (Document | undefined)[] = [];
  const send = async (body: Document): Promise<Document> => {
    const reply = await db.command({ ...body, comment }, { session, ...READ_OPTIONS });
    if (reply['writeErrors']) throw new MongoServerError({ code: reply['writeErrors'][0].code });
    // After each batch, because the next ones can displace the entry.
    if (measure) entries.push(await profiled(db, comment));
    return reply;
  };
  const [name] = Object.keys(command);
  const batch =
    name === 'find' ? { batchSize: BATCH } : name === 'aggregate' && { cursor: { batchSize: BATCH } };
  if (traits.isWrite) session.startTransaction({ readConcern: { level: 'local' }, writeConcern: { w: 1 } });
  let reply: Document;
  try {
    // The copy usually has the document already.
    if (name === 'insert')
      await db
        .collection(command[name])
        .deleteOne({ _id: { $eq: command['documents'][0]._id } }, { session });
    reply = await send({ ...command, ...batch, maxTimeMS: limit });
  } finally {
    if (traits.isWrite) await session.abortTransaction();
  }
  let matched: number | undefined;
  if ('cursor' in reply) {
    const collection = reply['cursor'].ns.slice(db.databaseName.length + 1);
    for (let { cursor } = reply; ;) {
      for (const document of cursor.firstBatch ?? cursor.nextBatch) digest.add(document);
      const id = Long.fromValue(cursor.id);
      if (id.isZero()) break;
      if (digest.bytes > MAX_RESULT) {
        await db.command({ killCursors: collection, cursors: [id] }, { session });
        return { kind: 'skipped', reason: 'TooLarge' };
      }
      ({ cursor } = await send({ getMore: id, collection, batchSize: BATCH }));
    }
  } else if ('values' in reply) for (const value of reply['values']) digest.add(value);
  else {
    const { n, nModified, upserted, value, lastErrorObject } = reply;
    const isUpsert = (upserted ?? lastErrorObject?.upserted) !== undefined;
    // An upsert generates its _id.
    digest.add({ n, nModified, isUpsert, value: isUpsert && value ? { ...value, _id: null } : value });
    matched = isUpsert ? 0 : Number(n ?? lastErrorObject?.n);
  }
  const work = measure ? workOf(entries) : null;
  return {
    kind: 'completed',
    result: digest.finish(),
    documents: matched ?? digest.documents,
    ...(work && { work }),
    millis: Math.round(performance.now() - started),
  };
}

/** Explain would omit the work of `$unionWith` and most of that of `$lookup`. */
async function profiled(db: Db, comment: string): Promise<Document | undefined> {
  const projection = {
    'command.comment': 1,
    docsExamined: 1,
    keysExamined: 1,
    keysInserted: 1,
    keysDeleted: 1,
    planSummary: 1,
    hasSortStage: 1,
  };
  const { cursor } = await db.command({
    find: PROFILE,
    sort: { $natural: -1 },
    limit: 5,
    singleBatch: true,
    projection,
  });
  const own = (cursor.firstBatch as Document[]).filter(({ command }) => command?.comment === comment);
  return own.find((entry) => 'docsExamined' in entry || 'keysInserted' in entry);
}

function workOf(entries: readonly (Document | undefined)[]): Work | null {
  const [first] = entries;
  if (first === undefined || entries.includes(undefined)) return null;
  const sum = (field: string): number =>
    entries.reduce((total, entry) => total + Number(entry?.[field] ?? 0), 0);
  return {
    docsExamined: sum('docsExamined'),
    keysExamined: sum('keysExamined'),
    keysWritten: sum('keysInserted') + sum('keysDeleted'),
    plan: planOf(first),
    sortsInMemory: first['hasSortStage'] === true,
  };
}
