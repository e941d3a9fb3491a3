/** Queries for samples, logs and database names. Agents answer them on demand, so monitoring causes no report and no reconcile. */
import { z } from 'zod';
import { type Millis, SECOND } from '../base/units.ts';
import { flag, list, number, object, text, union } from './wire.ts';

export const SAMPLE_INTERVAL: Millis = 15 * SECOND;
/** One hour. */
export const SAMPLES_KEPT = 240;
export const MAX_LOG_LINES = 1_000;
const MAX_DATABASES = 100_000;
/** A log file's id and a byte offset in it. */
export const LOG_CURSOR: RegExp = /^([0-9a-f]{1,16})-(\d{1,15})$/;

export type MonitorQuery =
  | { readonly kind: 'latest' }
  | { readonly kind: 'databases'; readonly serviceId: string }
  | { readonly kind: 'samples'; readonly serviceId: string; readonly since: Millis }
  | {
      readonly kind: 'log';
      readonly serviceId: string;
      readonly tail: number;
      readonly cursor: string | null;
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
});

/** Null if unknown. */
const measured = number.nullable();

const sample = z.object({
  at: number.describe("Milliseconds since the epoch, on the member's host."),
  operationsPerSecond: measured,
  connections: measured,
  lagSeconds: measured,
  diskFreeBytes: measured,
  diskTotalBytes: measured,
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
  gap: flag.describe('The requested position no longer exists, so these are the newest lines.'),
});
export type LogPage = Readonly<z.output<typeof logPage>>;

export interface MonitorResults {
  /** Leaves out members without a recent measurement. */
  readonly latest: readonly MemberStatistics[];
  readonly databases: readonly string[];
  readonly samples: readonly Sample[];
  readonly log: LogPage;
}

export type MonitorResult = MonitorResults[keyof MonitorResults];

export const monitorResults: { readonly [K in keyof MonitorResults]: z.ZodType<MonitorResults[K]> } = {
  latest: list(statistics),
  databases: list(text, MAX_DATABASES),
  samples: list(sample, SAMPLES_KEPT),
  log: logPage,
};
