/** Requests for samples, logs, query statistics and database names. Agents answer them on demand, so monitoring causes no report and no reconcile. */
import { z } from 'zod';
import { type Millis, SECOND } from '../base/units.ts';
import type { Login } from '../protocol/goalConfig.ts';
import { type CurrentOp, currentOp } from '../protocol/queries.ts';
import {
  type IndexPage,
  indexPage,
  MAX_CURRENT_OPS,
  type ShardKeys,
  type SlowShapes,
  shardKeys,
  slowShapes,
} from './queries.ts';
import { flag, list, number, object, secretText, text, union } from './wire.ts';

export const SAMPLE_INTERVAL: Millis = 15 * SECOND;
/** One hour. */
export const SAMPLES_KEPT = 240;
export const MAX_LOG_LINES = 1_000;
const MAX_DATABASES = 100_000;
/** A log file's id and a byte offset in it. */
export const LOG_CURSOR: RegExp = /^([0-9a-f]{1,16})-(\d{1,15})$/;

/** `cursor` continues an earlier page, in place of `since`. */
export interface LogRange {
  readonly since: Millis;
  readonly until: Millis | null;
  readonly cursor: string | null;
}

export type MonitorQuery =
  | { readonly kind: 'latest' }
  | { readonly kind: 'databases'; readonly serviceId: string }
  | { readonly kind: 'samples'; readonly serviceId: string; readonly since: Millis }
  | {
      readonly kind: 'log';
      readonly serviceId: string;
      readonly tail: number;
      readonly cursor: string | null;
    }
  | ({ readonly kind: 'logRange'; readonly serviceId: string } & LogRange)
  | { readonly kind: 'slowQueries'; readonly serviceId: string; readonly since: Millis }
  | {
      readonly kind: 'indexes';
      readonly serviceId: string;
      readonly only: readonly string[] | null;
      readonly after: string | null;
    }
  | { readonly kind: 'shardKeys'; readonly serviceId: string }
  | { readonly kind: 'currentOps'; readonly serviceId: string; readonly internal: boolean }
  | {
      readonly kind: 'killOp';
      readonly serviceId: string;
      readonly id: string;
      readonly login: Login | null;
    };

export const monitorQuery = union<MonitorQuery>('kind', {
  latest: object({}),
  databases: object({ serviceId: text }),
  samples: object({ serviceId: text, since: number }),
  log: object({
    serviceId: text,
    tail: z.int().min(0).max(MAX_LOG_LINES),
    cursor: text.regex(LOG_CURSOR).nullable(),
  }),
  logRange: object({
    serviceId: text,
    since: number,
    until: number.nullable(),
    cursor: text.regex(LOG_CURSOR).nullable(),
  }),
  slowQueries: object({ serviceId: text, since: number }),
  indexes: object({ serviceId: text, only: list(text).nullable(), after: text.nullable() }),
  shardKeys: object({ serviceId: text }),
  currentOps: object({ serviceId: text, internal: flag }),
  killOp: object({
    serviceId: text,
    id: text,
    login: object({ user: text, db: text, password: secretText }).nullable(),
  }),
});

/** Null if unknown. */
const measured = number.nullable();

/** Older agents leave it out. */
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
  cpuPercent: optional.describe('Of one core.'),
  memoryBytes: optional.describe('Resident.'),
  cacheBytes: optional.describe('Used in the WiredTiger cache.'),
  cacheLimitBytes: optional,
});
export type Sample = Readonly<z.output<typeof sample>>;

const statistics = z.object({
  serviceId: text,
  /** Since the process started. */
  operations: measured,
  connections: measured,
  oplogSeconds: measured,
  oplogUsedRatio: measured,
});
export type MemberStatistics = Readonly<z.output<typeof statistics>>;

const logPage = z.object({
  lines: list(text, MAX_LOG_LINES),
  cursor: text.describe('Position after these lines.'),
  more: flag.describe('More lines can be read at once.'),
  gap: flag.describe('The requested position no longer exists, so some lines are missing.'),
});
export type LogPage = Readonly<z.output<typeof logPage>>;

export interface MonitorResults {
  /** Leaves out members without a recent measurement. */
  readonly latest: readonly MemberStatistics[];
  readonly databases: readonly string[];
  readonly samples: readonly Sample[];
  readonly log: LogPage;
  readonly logRange: LogPage;
  readonly slowQueries: SlowShapes;
  readonly indexes: IndexPage;
  readonly shardKeys: ShardKeys;
  readonly currentOps: readonly CurrentOp[];
  readonly killOp: CurrentOp;
}

export type MonitorResult = MonitorResults[keyof MonitorResults];

export const monitorResults: { readonly [K in keyof MonitorResults]: z.ZodType<MonitorResults[K]> } = {
  latest: list(statistics),
  databases: list(text, MAX_DATABASES),
  samples: list(sample, SAMPLES_KEPT),
  log: logPage,
  logRange: logPage,
  slowQueries: slowShapes,
  indexes: indexPage,
  shardKeys,
  currentOps: list(currentOp, MAX_CURRENT_OPS),
  killOp: currentOp,
};
