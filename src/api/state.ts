/** Scheduled backups of the control plane's own state. */

import { z } from 'zod';
import { MAX_COPIES } from '../model/kinds/recoveryWindow.ts';
import { durationWithin, nameText, wholeNumber } from '../model/schema/fields.ts';
import { routes } from './route.ts';
import { flag, integer, named, object, text, timestamp } from './schema.ts';

const settings = z.strictObject({
  namespace: nameText('default').describe('Namespace of the BackupStorage.'),
  storage: nameText('s3').describe('Name of the BackupStorage.'),
  copies: z
    .array(nameText('offsite'))
    .max(MAX_COPIES)
    .optional()
    .describe(
      'More BackupStorages of that namespace that get their own backups. Defaults to the current ones.',
    ),
  every: durationWithin('1m', '1d')
    .optional()
    .describe('Time between backups. Defaults to the current value, or 1h.'),
  keepDays: wholeNumber(1, 1000)
    .optional()
    .describe('Days whose last backup is kept, besides the newest 24. Defaults to the current value, or 14.'),
});
export type StateScheduleRequest = z.output<typeof settings>;

const destination = {
  namespace: text,
  storage: text,
  pending: flag.describe('No attempt has ended since the schedule was set.'),
  last: object({ name: text, at: timestamp, sizeBytes: integer })
    .optional()
    .describe('The last backup that was read back from the storage.'),
  failure: object({ message: text, at: timestamp }).optional().describe('The last attempt, if it failed.'),
};

const schedule = named('StateSchedule', {
  ...destination,
  every: text,
  keepDays: integer,
  copies: z.array(object(destination)).optional().describe('The other storages, each with its own result.'),
});
export type StateSchedule = z.output<typeof schedule>;

export const STATE = routes('StateSchedule', {
  readStateSchedule: {
    route: 'GET state-schedule',
    summary: "Get the schedule and last result of the control plane's backups",
    role: 'admin',
    responses: { 200: ['The schedule', schedule] },
  },
  setStateSchedule: {
    route: 'PUT state-schedule',
    summary: 'Back up the control plane to a BackupStorage, now and on a schedule',
    loses: [],
    role: 'admin',
    body: settings,
    responses: { 200: ['The schedule', schedule] },
  },
  deleteStateSchedule: {
    route: 'DELETE state-schedule',
    summary: "Stop the control plane's backups, and keep the stored ones",
    loses: [],
    role: 'admin',
    responses: { 204: ['Gone'] },
  },
});
