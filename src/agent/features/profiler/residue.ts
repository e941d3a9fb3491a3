/**
 * A secondary cannot drop `system.profile`, so its samples are only displaced, and stay in the free blocks of the file.
 * Before a snapshot, Belay rewrites the collection until the file has none of its earlier blocks.
 */
import { hash, randomBytes, randomInt } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Document, MongoClient } from 'mongodb';
import { type Bytes, KIB } from '../../../base/units.ts';
import type { Ask } from '../../../driver/command.ts';
import { STORAGE_STATS } from '../../../driver/oplog.ts';
import { closingFilter, loggedAnyway, PADDING_COMMENT } from './lease.ts';
import {
  askOf,
  isEnlarged,
  leaseFor,
  PROFILE,
  restoreSettings,
  serverState,
  userDatabases,
} from './profiler.ts';

/** WiredTiger's unit of allocation. The first block describes the file, and never changes. */
const BLOCK: Bytes = 4 * KIB;
const EMPTY = Buffer.alloc(BLOCK);
/** A checkpoint reuses the blocks that the one before has freed, so it usually takes three. */
const MAX_ROUNDS = 12;
/** Together they exceed the size of the collection. */
const ENTRIES = 26;
const PURGED = { purged: true } as const;

/** It has another content and length in each round, so that no new block equals an old one. */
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

/** `dataPath` is the member's `dbPath`. Call it after the sampling has ended. */
export async function purgeResidue(client: MongoClient, dataPath: string): Promise<void> {
  const ask = askOf(client);
  const failures: unknown[] = [];
  for (const database of await userDatabases(ask))
    if (await hasResidue(ask, database))
      await purge(client, database, dataPath).catch((failure) => failures.push(failure));
  if (failures.length > 0) throw failures[0];
}
