/** Turns sampling on and off in the databases of one member, and erases the samples. */

import { hash, randomBytes, randomInt } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Document, MongoClient } from 'mongodb';
import { type Bytes, KIB, MIB, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { isApplicationDatabase } from '../../../collections/namespace.ts';
import { type Ask, codeOf, timeLimit } from '../../../driver/command.ts';
import { STORAGE_STATS } from '../../../driver/oplog.ts';
import {
  closingFilter,
  type Lease,
  leaseOf,
  loggedAnyway,
  ownSettings,
  PADDING_COMMENT,
  type Profiling,
  type SamplingWindow,
} from './lease.ts';
import { samplingWindows } from './sampledEntries.ts';

const COMMAND_LIMIT: Millis = 10 * SECOND;
/** Sampling ends this long after its last renewal. */
export const LEASE_TIME: Millis = 20 * SECOND;
export const PROFILE = 'system.profile';
/** The size with which mongod creates the collection. */
const DEFAULT_SIZE = MIB;
/** The profiler truncates a command at 50 KiB. */
const PADDING = ' '.repeat(45 * KIB);
const MAX_PADDINGS = (3 * DEFAULT_SIZE) / PADDING.length;
/** mongod takes a checkpoint each minute, and looks for files to remove each second. */
const CHECKPOINTED: Millis = 3 * MINUTE;
const FILE_REMOVAL: Millis = 2 * SECOND;
const WIRE_VERSION_8_0 = 25;

export const askOf =
  (client: MongoClient): Ask =>
  (database, command) =>
    client.db(database).command(command, { ...timeLimit(COMMAND_LIMIT), bsonRegExp: true });

export interface ServerState {
  readonly now: Millis;
  readonly isPrimary: boolean;
  readonly hasWorkingMillis: boolean;
}

export async function serverState(ask: Ask): Promise<ServerState> {
  const { localTime, isWritablePrimary, maxWireVersion } = await ask('admin', { hello: 1 });
  return {
    now: localTime.getTime(),
    isPrimary: isWritablePrimary,
    hasWorkingMillis: maxWireVersion >= WIRE_VERSION_8_0,
  };
}

export async function userDatabases(ask: Ask): Promise<string[]> {
  const { databases } = await ask('admin', { listDatabases: 1, nameOnly: true });
  return (databases as { name: string }[]).map(({ name }) => name).filter(isApplicationDatabase);
}

/** Somebody enlarged `system.profile` to keep its entries, so Belay may not erase it. */
async function isEnlarged(ask: Ask, database: string): Promise<boolean> {
  const { cursor } = await ask(database, { listCollections: 1, filter: { name: PROFILE } });
  const [collection] = cursor.firstBatch;
  return collection !== undefined && !(collection.options.size <= DEFAULT_SIZE);
}

/** `status` is the database's current reply to `profile`. An earlier lease passes on its settings and its start. */
export const leaseFor = (status: Document, { now }: ServerState, owner: string): Lease => ({
  since: leaseOf(status)?.since ?? now,
  until: now + LEASE_TIME,
  slowms: status['slowms'],
  owner,
  previous: ownSettings(status),
  level: 1,
});

async function hasEntry(ask: Ask, database: string, filter: Document, comment?: string): Promise<boolean> {
  const find = { find: PROFILE, filter, projection: { ts: 1 }, limit: 1, singleBatch: true };
  return (await ask(database, { ...find, ...(comment && { comment }) }))['cursor'].firstBatch.length > 0;
}

const NOT_PADDING = { 'command.comment': { $ne: PADDING_COMMENT } };

/**
 * Whether somebody else uses the database's profiler, or has left entries from before `before`. Samples would displace those,
 * and can be erased only together with them.
 */
export async function hasOwnProfile(
  ask: Ask,
  database: string,
  status: Document,
  before: Millis,
): Promise<boolean> {
  if (ownSettings(status).level > 0 || (await isEnlarged(ask, database))) return true;
  return hasEntry(ask, database, { ts: { $lt: new Date(before) }, ...NOT_PADDING });
}

export const restoreSettings = (ask: Ask, database: string, { level, filter }: Profiling): Promise<unknown> =>
  ask(database, { profile: level, filter: filter ?? 'unset' });

/** Erases the samples and restores the settings. The settings are restored even if erasing fails. */
export async function releaseLease(
  ask: Ask,
  database: string,
  status: Document,
  since: Millis,
): Promise<void> {
  const server = await serverState(ask);
  const previous = ownSettings(status);
  const close = (level: number): Promise<unknown> => {
    const lease = { since, until: server.now + SECOND, slowms: status['slowms'], owner: '', previous, level };
    const filter = closingFilter(lease, loggedAnyway(status, server.hasWorkingMillis));
    return ask(database, { profile: level, filter });
  };
  try {
    await close(0);
    // The database's own profiler would have recorded the slow operations too.
    const fast = previous.level > 0 && { millis: { $lt: status['slowms'] } };
    if (!(await hasEntry(ask, database, { ts: { $gte: new Date(since) }, ...fast, ...NOT_PADDING }))) return;
    if (server.isPrimary && (await drop(ask, database))) return;
    const closed = (await serverState(ask)).now;
    await close(1);
    await overwrite(ask, database, closed);
  } finally {
    await restoreSettings(ask, database, previous);
  }
}

/** False if the server refuses, as after a step-down. */
const drop = (ask: Ask, database: string): Promise<boolean> =>
  ask(database, { drop: PROFILE, writeConcern: { w: 1 } }).then(
    () => true,
    (failure) => (codeOf(failure) === null ? Promise.reject(failure) : false),
  );

/** A secondary cannot drop the collection. It is capped, so each of these large queries displaces older entries. */
async function overwrite(ask: Ask, database: string, until: Millis): Promise<void> {
  const remaining = { ts: { $lte: new Date(until) }, ...NOT_PADDING, padding: { $ne: PADDING } };
  for (let count = 0; count < MAX_PADDINGS; count++)
    if (!(await hasEntry(ask, database, remaining, PADDING_COMMENT))) return;
  throw new Error(`cannot overwrite the sampled commands in ${database}.${PROFILE}`);
}

/** Whether the collection has samples of this window although the filter is gone, as after a restart. */
export const hasSamples = (
  ask: Ask,
  database: string,
  { since, until, slowms }: SamplingWindow,
): Promise<boolean> =>
  hasEntry(ask, database, {
    ts: { $gte: new Date(since), $lte: new Date(until) },
    millis: { $lt: slowms },
    ...NOT_PADDING,
  });

/** The last window that began under an earlier mongod process. */
async function lastBeforeRestart(ask: Ask, log: string): Promise<SamplingWindow | null> {
  const windows = samplingWindows(log);
  if (windows.length === 0) return null;
  const { localTime, uptimeMillis } = await ask('admin', { serverStatus: 1 });
  const started = localTime.getTime() - uptimeMillis;
  const last = windows.findLast(({ since }) => since < started);
  return last === undefined ? null : { ...last, until: Math.min(last.until, started) };
}

/** The file of a dropped collection stays until shortly after the next checkpoint, and a snapshot would copy it. */
async function removeDroppedFiles(ask: Ask): Promise<void> {
  await ask('admin', { fsync: 1 }).catch(() => {});
  await sleep(FILE_REMOVAL);
}

/**
 * Ends sampling on one member, whichever agent started it. True if there was any. With the path of the member's `log`,
 * it also erases the samples that a restart of mongod left behind, and prepares the data files for a snapshot.
 */
export async function endSampling(client: MongoClient, log?: string): Promise<boolean> {
  const ask = askOf(client);
  const { now } = await serverState(ask);
  const last = log === undefined ? null : await lastBeforeRestart(ask, log);
  const leftBehind = async (database: string, status: Document): Promise<SamplingWindow | null> =>
    last !== null &&
    !(await hasOwnProfile(ask, database, status, last.since)) &&
    (await hasSamples(ask, database, last))
      ? last
      : null;
  let found = false;
  const failures: unknown[] = [];
  for (const database of await userDatabases(ask)) {
    const status = await ask(database, { profile: -1 });
    const window = leaseOf(status) ?? (await leftBehind(database, status));
    if (window === null) continue;
    found = true;
    await releaseLease(ask, database, status, window.since).catch((failure) => failures.push(failure));
  }
  if (failures.length > 0) throw failures[0];
  const isRecent = log !== undefined && samplingWindows(log).some(({ until }) => now - until < CHECKPOINTED);
  if (found || isRecent) await removeDroppedFiles(ask);
  return found;
}

/** WiredTiger's unit of allocation. The first block describes the file, and never changes. */
const BLOCK: Bytes = 4 * KIB;
const EMPTY = Buffer.alloc(BLOCK);
/** A checkpoint reuses the blocks that the one before has freed, so it usually takes three. */
const MAX_ROUNDS = 12;
/** Together they exceed the size of the collection. */
const ENTRIES = 26;
const PURGED = { purged: true } as const;

/** A filler document with another content and length in each round, so that no new block equals an old one. */
const padding = (): Document => ({
  padding: randomBytes(3)
    .toString('hex')
    .repeat(7_000 + randomInt(500)),
});

async function blocksOf(file: string): Promise<readonly string[]> {
  const bytes = await readFile(file);
  const digests: string[] = [];
  for (let at = BLOCK; at < bytes.length; at += BLOCK) {
    const block = bytes.subarray(at, at + BLOCK);
    if (!block.equals(EMPTY)) digests.push(hash('sha256', block));
  }
  return digests;
}

/** The newest padding shows whether the file has been purged since. */
async function hasResidue(ask: Ask, database: string): Promise<boolean> {
  if (await isEnlarged(ask, database)) return false;
  const { cursor } = await ask(database, {
    find: PROFILE,
    filter: { 'command.comment': PADDING_COMMENT },
    sort: { $natural: -1 },
    limit: 1,
    singleBatch: true,
  });
  return cursor.firstBatch.some(({ command }: Document) => command.filter?.purged !== true);
}

/** Has the profiler record a query for each filter. */
async function record(ask: Ask, database: string, filters: readonly Document[]): Promise<void> {
  const [status, server] = [await ask(database, { profile: -1 }), await serverState(ask)];
  const lease = { ...leaseFor(status, server, ''), until: server.now };
  try {
    const filter = closingFilter(lease, loggedAnyway(status, server.hasWorkingMillis));
    await ask(database, { profile: lease.level, filter });
    for (const each of filters)
      await ask(database, { find: PROFILE, filter: each, comment: PADDING_COMMENT });
  } finally {
    await restoreSettings(ask, database, lease.previous);
  }
}

async function purge(client: MongoClient, database: string, dataPath: string): Promise<void> {
  const ask = askOf(client);
  const checkpoint = (): Promise<unknown> => client.db('admin').command({ fsync: 1 });
  const { cursor } = await ask(database, { aggregate: PROFILE, pipeline: [STORAGE_STATS], cursor: {} });
  const table: string = cursor.firstBatch[0].storageStats.wiredTiger.uri;
  const file = join(dataPath, `${table.replace(/^statistics:table:/, '')}.wt`);
  await checkpoint();
  const old = new Set(await blocksOf(file));
  for (let round = 0; (await blocksOf(file)).some((block) => old.has(block)); round++) {
    if (round === MAX_ROUNDS) throw new Error(`the file of ${database}.${PROFILE} may still hold samples`);
    await record(ask, database, Array(ENTRIES).fill(padding()));
    await checkpoint();
  }
  await record(ask, database, [PURGED]);
}

/**
 * A secondary cannot drop `system.profile`, so its samples stay in the free blocks of the file. This rewrites the collection
 * until the file has none of its earlier blocks. `dataPath` is the member's `dbPath`. Call it after the sampling has ended.
 */
export async function purgeResidue(client: MongoClient, dataPath: string): Promise<void> {
  const ask = askOf(client);
  const failures: unknown[] = [];
  for (const database of await userDatabases(ask))
    if (await hasResidue(ask, database))
      await purge(client, database, dataPath).catch((failure) => failures.push(failure));
  if (failures.length > 0) throw failures[0];
}
