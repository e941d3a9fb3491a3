/** Requests for samples, logs, query statistics and database names. Agents answer them on demand, so monitoring causes no report and no reconcile. */

import { z } from 'zod';
import { type CollationUse, collationUseSchema } from '../model/mongodb/collation.ts';
import { loggedOutUser, logOutRequest, userList } from './access.ts';
import { copySpace, swapRisk } from './copySpace.ts';
import { collectionFiles, collectionSpace, diskUsage } from './diskUsage.ts';
import { login } from './login.ts';
import { currentOp } from './queries.ts';
import {
  indexEstimate,
  indexPage,
  MAX_CURRENT_OPS,
  MAX_SHAPES,
  shardKeys,
  slowShapes,
} from './queryStatistics.ts';
import { MAX_REVERT_EXAMPLES, revertExample } from './revert.ts';
import { flag, list, number, type ObjectOf, text, union } from './schema.ts';
import { drainFacts } from './shardRemoval.ts';

/** One hour. */
export const SAMPLES_KEPT = 240;
export const MAX_LOG_LINES = 1_000;
const MAX_DATABASES = 100_000;
export const MAX_COLLECTION_NAMES = 50_000;
/** The number of databases whose sizes are kept and charted. */
export const LARGEST_DATABASES = 7;
const MAX_METRICS = 100;
/** A log file's id and a byte offset in it. */
export const LOG_CURSOR: RegExp = /^([0-9a-f]{1,16})-(\d{1,15})$/;

const position = text.regex(/^\d+:\d+$/);
const cursor = text.regex(LOG_CURSOR).nullable();

/** `cursor` continues an earlier page, in place of `since`. */
const rangeFields = { since: number, until: number.nullable(), cursor };
export type LogRange = ObjectOf<typeof rangeFields>;

export const monitorQuery = union('kind', {
  latest: {},
  databases: { serviceId: text },
  collections: { serviceId: text, database: text },
  samples: { serviceId: text, since: number },
  /** The times are the control plane's. */
  peaks: {
    serviceIds: list(text),
    start: number,
    step: z.int().min(1),
    count: z
      .int()
      .min(0)
      .max(SAMPLES_KEPT + 1),
    now: number,
    /** By default `BASIC_METRICS`. */
    metrics: list(text, MAX_METRICS).optional(),
  },
  /** `withinMillis` is the age of the oldest measurement that is wanted. */
  sizes: { serviceIds: list(text), withinMillis: number },
  clock: {},
  diskUsage: { serviceId: text },
  /** Each namespace is `db.collection` or `db.*`. */
  collectionFiles: { serviceId: text, namespaces: list(text) },
  revertExamples: { serviceId: text, requestId: text },
  swapRisks: { serviceId: text, namespaces: list(text) },
  copySpace: { serviceId: text, namespaces: list(text) },
  /** `namespaces` is as in the command `compact`. */
  collectionSpace: { serviceId: text, namespaces: list(text) },
  log: { serviceId: text, tail: z.int().min(0).max(MAX_LOG_LINES), cursor },
  logRange: { serviceId: text, ...rangeFields },
  slowQueries: { serviceId: text, since: number },
  indexEstimates: { serviceId: text, ids: list(text, MAX_SHAPES) },
  indexes: { serviceId: text, only: list(text).nullable(), after: text.nullable() },
  collations: { serviceId: text },
  shardKeys: { serviceId: text },
  drain: { serviceId: text, shards: list(text) },
  currentOps: { serviceId: text, internal: flag },
  killOp: { serviceId: text, id: text, login: login.nullable() },
  users: { serviceId: text },
  logOut: { serviceId: text, users: list(logOutRequest) },
  endSessions: { serviceId: text, users: list(loggedOutUser), login: login.nullable() },
  /** Also begins the next upload to the archive at `location`. `from` is the position at which that archive ends. */
  unarchivedWrites: { serviceId: text, location: text, from: position },
});
export type MonitorQuery = z.output<typeof monitorQuery>;

/** Null if unknown. */
const measured = number.nullable();

/** A measure that the samples of an earlier release lack. */
const optional = measured.default(null);

const sample = z.object({
  at: number.describe("Milliseconds since the epoch, on the member's host."),
  operationsPerSecond: measured,
  connections: measured,
  lagSeconds: measured,
  diskFreeBytes: measured,
  diskTotalBytes: measured,
  readLatencyMillis: optional.describe('Mean; null without reads.'),
  writeLatencyMillis: optional.describe('Mean; null without writes.'),
  majorityWriteMillis: optional.describe(
    'On a primary, the mean wait of majority writes, or that of an unacknowledged write if it is longer. Null without such writes.',
  ),
  cpuPercent: optional.describe('Of one core.'),
  memoryBytes: optional.describe('Resident.'),
  cacheBytes: optional.describe('Used in the WiredTiger cache.'),
  cacheLimitBytes: optional,
  dirtyCachePercent: optional.describe('Changed data in the cache, of its size.'),
  insertsPerSecond: optional,
  queriesPerSecond: optional,
  updatesPerSecond: optional,
  deletesPerSecond: optional,
  getMoresPerSecond: optional,
  commandsPerSecond: optional,
  queuedReads: optional.describe('Reads that wait for a lock or ticket.'),
  queuedWrites: optional.describe('Writes that wait for a lock or ticket.'),
  scannedPerReturned: optional.describe(
    'Documents or index keys examined, whichever are more, for each document returned, updated or deleted.',
  ),
  diskReadBytesPerSecond: optional.describe('Without hits in the page cache.'),
  diskWriteBytesPerSecond: optional,
  connectionLimit: optional,
  oplogWindowSeconds: optional.describe('Between the oldest and the newest oplog entry.'),
  dataBytes: optional.describe('Collections and indexes on disk, without the oplog.'),
  primary: optional.describe('1 for a primary, 0 for another member of a replica set.'),
});
export type Sample = Readonly<z.output<typeof sample>>;

const statistics = z.object({
  serviceId: text,
  /** Since the process started. */
  operations: measured,
  connections: measured,
  oplogSeconds: measured,
  oplogUsedRatio: measured,
  /** The rate of operations in the last sample. */
  operationsPerSecond: measured.optional(),
  majorityWriteMillis: measured.exactOptional(),
  dataBytes: measured.optional(),
  /** The server's metrics, by the names in `SERVER_METRICS`. */
  server: z.partialRecord(text, number).optional(),
});
export type MemberStatistics = Readonly<z.output<typeof statistics>>;

const databaseSize = z.object({ name: text.max(64), bytes: number });
export type DatabaseSize = Readonly<z.output<typeof databaseSize>>;

/** A measurement holds until the next one. Ages do not depend on the host's clock. */
const sizeMeasurement = z.object({ ageMillis: number, largest: list(databaseSize, LARGEST_DATABASES) });
export type SizeMeasurement = Readonly<z.output<typeof sizeMeasurement>>;

const logPage = z.object({
  lines: list(text, MAX_LOG_LINES),
  cursor: text.describe('Position after these lines.'),
  more: flag.describe('More lines can be read at once.'),
  gap: flag.describe('The requested position no longer exists, so some lines are missing.'),
});
export type LogPage = Readonly<z.output<typeof logPage>>;

const resultSchemas = {
  /** Leaves out members without a recent measurement. */
  latest: list<MemberStatistics>(statistics),
  databases: list(text, MAX_DATABASES),
  /** With views, and in no order. */
  collections: list(text, MAX_COLLECTION_NAMES),
  samples: list<Sample>(sample, SAMPLES_KEPT),
  /** The codes of the members one after the other, in base64. */
  peaks: text,
  /** For each member, oldest first. */
  sizes: list(list<SizeMeasurement>(sizeMeasurement, SAMPLES_KEPT)),
  clock: number,
  /** Null while the agent is still measuring. */
  diskUsage: z.object({ usage: diskUsage.nullable() }),
  collectionFiles,
  copySpace,
  /** Empty unless the member has recently run that preview. */
  revertExamples: list(revertExample, MAX_REVERT_EXAMPLES),
  swapRisks: list(swapRisk),
  collectionSpace: list(collectionSpace),
  log: logPage,
  logRange: logPage,
  slowQueries: slowShapes,
  indexEstimates: list(indexEstimate, MAX_SHAPES),
  indexes: indexPage,
  /** Null while the agent is still reading. */
  collations: z.object({ use: (collationUseSchema as z.ZodType<CollationUse>).nullable() }),
  shardKeys,
  currentOps: list(currentOp, MAX_CURRENT_OPS),
  killOp: currentOp,
  users: userList,
  logOut: list(loggedOutUser),
  endSessions: z.object({}),
  drain: drainFacts,
  /** The member's commit point; null if it has committed no write since `from`. */
  unarchivedWrites: z.object({ until: position.nullable() }),
};
export type MonitorResults = ObjectOf<typeof resultSchemas>;
export type MonitorResult = MonitorResults[keyof MonitorResults];

/** The mapped type ties each kind of query to its result, also in generic code. */
export const monitorResults: { readonly [K in keyof MonitorResults]: z.ZodType<MonitorResults[K]> } =
  resultSchemas;
