/** The destinations of notifications. */

import { z } from 'zod';
import { type Millis, SECOND } from '../base/units.ts';
import { parseDuration } from '../model/schema/quantity.ts';
import {
  DEFAULT_INTERVAL,
  DEFAULT_THRESHOLDS,
  DESTINATION_FORMATS,
  NEVER,
  type Thresholds,
} from '../protocol/notifications.ts';
import { namespaceNames } from './access.ts';
import { routes } from './route.ts';
import { flag, integer, items, list, named, object, text, timestamp } from './schema.ts';

export const MAX_RECIPIENTS = 50;
/** The shortest threshold, and the shortest time between reminders or heartbeats. */
export const MIN_DURATION: Millis = 10 * SECOND;

function isDuration(text: string): boolean {
  const parsed = parseDuration(text);
  return parsed.ok && parsed.value >= MIN_DURATION;
}

const DURATION = 'must be a duration of at least 10s, such as 5m or 2h';
const duration = z.string({ error: DURATION }).max(20).refine(isDuration, { error: DURATION });
const durationOrNever = z
  .string({ error: `${DURATION}, or ${NEVER}` })
  .max(20)
  .refine((text) => text === NEVER || isDuration(text), { error: `${DURATION}, or ${NEVER}` });

const ADDRESS = 'must be an e-mail address without a display name, such as dba@example.com';
const address = z
  .string({ error: ADDRESS })
  .max(254, { error: 'must have at most 254 characters' })
  .regex(/^[\w.+'-]+@[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?$/, { error: ADDRESS });

const PERCENTAGE = 'must be a percentage from 10% to 99%';
const byDefault = (name: keyof Thresholds, text: string): string =>
  `${text} Default: ${DEFAULT_THRESHOLDS[name]}.`;

/** The fields that are not secret. */
export const SETTINGS = z.strictObject({
  format: z
    .enum(DESTINATION_FORMATS, { error: `must be one of ${DESTINATION_FORMATS.join(', ')}` })
    .optional()
    .describe(
      'Defaults to pagerduty with a routing key, email with an SMTP URL, slack for hooks.slack.com, and otherwise generic.',
    ),
  namespaces: namespaceNames.describe('Report only the databases of these namespaces.'),
  from: address.optional().describe('Sender of e-mail.'),
  to: z
    .array(address, { error: 'must be a list of e-mail addresses' })
    .min(1, { error: 'must not be empty' })
    .max(MAX_RECIPIENTS, { error: `must have at most ${MAX_RECIPIENTS} entries` })
    .optional()
    .describe('Recipients of e-mail.'),
  interval: duration.optional().describe(`Time between heartbeats. Default: ${DEFAULT_INTERVAL}.`),
  groupAlerts: z
    .boolean({ error: 'must be true or false' })
    .optional()
    .describe('Send only the alerts that open, worsen or end an incident. Default: false.'),
  remindEvery: durationOrNever
    .optional()
    .describe(
      'How often a critical problem is repeated. Default: 1h for email and pagerduty, otherwise never.',
    ),
  thresholds: z
    .strictObject({
      replicationLag: durationOrNever
        .optional()
        .describe(byDefault('replicationLag', 'Lag, beyond the configured delay, for ReplicationLag.')),
      oplogWindow: durationOrNever
        .optional()
        .describe(byDefault('oplogWindow', 'A full oplog that covers less causes OplogWindowShort.')),
      diskFree: z
        .string({ error: PERCENTAGE })
        .regex(/^[1-9]\d%$/, { error: PERCENTAGE })
        .optional()
        .describe(byDefault('diskFree', "Less free space on a member's volume causes DiskSpaceLow.")),
      degradedFor: duration
        .optional()
        .describe(byDefault('degradedFor', 'How long a member must be unhealthy for Degraded.')),
      backupOverdue: duration
        .optional()
        .describe(byDefault('backupOverdue', 'Time that a scheduled backup has before BackupOverdue.')),
    })
    .optional()
    .describe('When problems are reported to this destination.'),
});

/** The server also checks the URL, and that the fields suit the format. */
export const destinationFields = SETTINGS.extend({
  url: z
    .string()
    .optional()
    .describe(
      'Required, except for pagerduty. For email, smtp:// or smtps://. Stored encrypted, and never returned.',
    ),
  routingKey: z
    .string()
    .optional()
    .describe("PagerDuty's integration key. Stored encrypted, and never returned."),
});

const delivery = object({
  firing: integer.describe('Reported problems that have not resolved.'),
  queued: integer.describe('Alerts that the receiver has not accepted yet.'),
  failure: object({ message: text, attempts: integer, since: timestamp, retryAt: timestamp })
    .exactOptional()
    .describe('Present while a notification cannot be delivered.'),
  delivered: list(object({ id: text, at: timestamp, summary: text, warning: text.exactOptional() })).describe(
    'The latest delivered notifications, newest first. A warning names refused recipients.',
  ),
});
export type DeliveryStatus = z.output<typeof delivery>;

const destination = named('Destination', {
  name: text,
  format: z.enum(DESTINATION_FORMATS),
  domain: text.describe("The URL's domain, without the subdomains, which may be secret."),
  namespaces: list(text).exactOptional().describe('Absent for the whole installation.'),
  from: text.exactOptional(),
  to: list(text).exactOptional(),
  interval: text.exactOptional(),
  groupAlerts: flag.exactOptional(),
  remindEvery: text.exactOptional(),
  thresholds: (SETTINGS.shape.thresholds.unwrap() as z.ZodType<Thresholds>).exactOptional(),
  declared: z.literal(true).exactOptional().describe('It comes from a file, and the API cannot change it.'),
  problem: text.exactOptional().describe('Why a declared destination has no URL or routing key.'),
  status: delivery,
});
export type Destination = z.output<typeof destination>;

const testResult = object({ delivered: flag, message: text });
export type TestResult = z.output<typeof testResult>;

export const NOTIFICATIONS = routes('NotificationDestination', {
  listNotificationDestinations: {
    route: 'GET notification-destinations',
    summary: 'List notification destinations with their delivery state, without their URLs',
    role: 'admin',
    responses: { 200: ['Destinations', items(destination)] },
  },
  setNotificationDestination: {
    route: 'PUT notification-destinations/{name}',
    summary: 'Create or replace a notification destination',
    loses: [],
    role: 'admin',
    body: destinationFields,
    responses: { 200: ['The destination', destination] },
  },
  deleteNotificationDestination: {
    route: 'DELETE notification-destinations/{name}',
    summary: 'Delete a notification destination and its undelivered notifications',
    loses: [],
    role: 'admin',
    responses: { 204: ['Gone'] },
  },
  testNotificationDestination: {
    route: 'POST notification-destinations/{name}/test',
    summary: 'Send a test notification',
    loses: [],
    role: 'admin',
    responses: { 200: ['The result', testResult] },
  },
});
