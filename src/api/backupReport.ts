/** The evidence that a database's backups have worked. */

import { z } from 'zod';
import { integerParameter, routes } from './route.ts';
import { flag, list, named, object, text, timestamp } from './schema.ts';

const backupTest = object({
  kind: z.enum(['Proof', 'Drill']),
  at: timestamp.describe('When the result was known.'),
  result: z.enum(['Proven', 'Partial', 'Succeeded', 'Failed']),
  backup: text.exactOptional(),
  storage: text.exactOptional(),
  recoveryMillis: z.number().exactOptional().describe('The recovery time that a drill has measured.'),
  message: text.exactOptional().describe('Why it has failed, or is partial.'),
});
export type BackupTest = z.output<typeof backupTest>;

const period = object({
  from: timestamp,
  to: timestamp,
  restorable: flag.describe('If false, it is a gap.'),
  reason: text.exactOptional().describe('Why the range before a gap has ended.'),
});
export type ReportedPeriod = z.output<typeof period>;

const report = named('BackupReport', {
  database: text,
  periods: list(period).describe(
    'From the first recorded range on, oldest first. A restorable period stays listed after its backups have expired.',
  ),
  tests: list(backupTest).describe('Oldest first.'),
});
export type BackupReport = z.output<typeof report>;

const MAX_TIME = 2 ** 32 * 1000;

export const BACKUP_REPORT = routes('MongoDB', {
  getBackupReport: {
    route: 'GET namespaces/{ns}/mongodb/{name}/backup-report',
    summary: 'List the restorable periods, their gaps, and each proof and drill, also of a deleted database',
    role: 'viewer',
    query: {
      since: integerParameter('In milliseconds since the epoch. Defaults to the first record.', 0, MAX_TIME),
      until: integerParameter('Defaults to now.', 0, MAX_TIME),
    },
    responses: { 200: ['The report', report] },
  },
});
