/** What a destination can be given, through the API or a file, and the defaults of its settings. Pure. */

import type { z } from 'zod';
import {
  type Destination,
  destinationFields,
  MIN_DURATION,
  type SETTINGS,
} from '../../../api/notifications.ts';
import { valueOr } from '../../../base/result.ts';
import type { Millis } from '../../../base/units.ts';
import { parseDuration } from '../../../model/schema/quantity.ts';
import {
  DEFAULT_INTERVAL,
  DEFAULT_THRESHOLDS,
  DESTINATION_FORMATS,
  type DestinationFormat,
  defaultReminder,
  type Thresholds,
} from '../../../protocol/notifications.ts';
import { parseSmtpUrl } from './smtpUrl.ts';

export type Settings = Omit<Destination, 'name' | 'domain' | 'status'>;

type GivenSettings = z.output<typeof SETTINGS>;

interface Given extends GivenSettings {
  readonly url?: string | undefined;
  readonly routingKey?: string | undefined;
}

export function formatOf({ format, url = '', routingKey, from, to }: Given): DestinationFormat {
  if (format !== undefined) return format;
  if (routingKey !== undefined) return 'pagerduty';
  if (/^smtps?:/i.test(url) || from !== undefined || to !== undefined) return 'email';
  return URL.parse(url)?.hostname === 'hooks.slack.com' ? 'slack' : 'generic';
}

const ALERTING = DESTINATION_FORMATS.filter((format) => format !== 'heartbeat');

/** The formats that use a field, and its meaning if they require it. */
const FIELDS: readonly (readonly [keyof Given, readonly DestinationFormat[], string?])[] = [
  ['routingKey', ['pagerduty'], 'the integration key of an Events API v2 integration'],
  ['from', ['email'], "the sender's address"],
  ['to', ['email'], "the recipients' addresses"],
  ['interval', ['heartbeat']],
  ['namespaces', ALERTING],
  ['groupAlerts', ALERTING],
  ['remindEvery', ALERTING],
  ['thresholds', ALERTING],
];

export interface FieldProblem {
  readonly field: string;
  readonly message: string;
}

const SECRET_FIELDS: readonly string[] = ['url', 'routingKey'];

/** The fields that the format lacks or does not use. With `inFiles`, the secret ones are given as `urlFile` and the like. */
export function fieldProblems(given: Given, inFiles = false): readonly FieldProblem[] {
  const format = formatOf(given);
  const isInFile = (field: string): boolean => inFiles && SECRET_FIELDS.includes(field);
  const problem = (field: string, message: string): FieldProblem => ({
    field: isInFile(field) ? `${field}File` : field,
    message,
  });
  const missing = (field: string, meaning: string): FieldProblem =>
    problem(field, `is required: ${isInFile(field) ? 'the file with ' : ''}${meaning}`);
  const problems = FIELDS.flatMap(([field, formats, meaning]) => {
    if (!formats.includes(format))
      return given[field] === undefined ? [] : problem(field, `does not apply to the format ${format}`);
    return given[field] === undefined && meaning ? missing(field, meaning) : [];
  });
  if (given.url !== undefined || format === 'pagerduty') return problems;
  const receiver = format === 'email' ? 'mail server' : format === 'heartbeat' ? 'monitor' : 'webhook';
  return [missing('url', `the URL of the ${receiver}`), ...problems];
}

/** What the URL must be, if it is not. The result never quotes it. */
export function urlProblem(url: string, format: DestinationFormat): string | null {
  if (url.length > 2048) return 'a URL of at most 2048 characters';
  if (format !== 'email')
    return /^https?:\/\/\S+$/i.test(url) && URL.canParse(url) ? null : 'an http or https URL';
  const server = parseSmtpUrl(url);
  return server.ok ? null : server.error;
}

export const routingKeyProblem = (key: string): string | null =>
  /^[A-Za-z0-9]{32}$/.test(key) ? null : 'an integration key of 32 letters and digits';

export const DESTINATION_REQUEST = destinationFields.superRefine((given, context) => {
  const add = (field: string, message: string): void =>
    context.addIssue({ code: 'custom', path: [field], message });
  for (const { field, message } of fieldProblems(given)) add(field, message);
  const url = given.url === undefined ? null : urlProblem(given.url, formatOf(given));
  if (url !== null) add('url', `must be ${url}`);
  const key = given.routingKey === undefined ? null : routingKeyProblem(given.routingKey);
  if (key !== null) add('routingKey', `must be ${key}`);
});
export type DestinationRequest = z.output<typeof DESTINATION_REQUEST>;

export function settingsOf(given: Given): Settings {
  const { namespaces, from, to, interval, groupAlerts, remindEvery, thresholds } = given;
  return {
    format: formatOf(given),
    ...(namespaces && { namespaces }),
    ...(from && { from }),
    ...(to && { to }),
    ...(interval && { interval }),
    ...(groupAlerts && { groupAlerts }),
    ...(remindEvery && { remindEvery }),
    ...(thresholds && { thresholds: thresholds as Thresholds }),
  };
}

/** Null for `never`. */
const millis = (text: string): Millis | null => valueOr(parseDuration(text), null);

export const intervalOf = ({ interval = DEFAULT_INTERVAL }: Settings): Millis =>
  millis(interval) ?? MIN_DURATION;

export const reminderOf = ({ format, remindEvery = defaultReminder(format) }: Settings): Millis | null =>
  millis(remindEvery);

/** The thresholds as numbers. Null turns a condition off. */
export interface Limits {
  readonly replicationLag: Millis | null;
  readonly oplogWindow: Millis | null;
  readonly diskFreeRatio: number;
  readonly degradedFor: Millis;
  readonly backupOverdue: Millis;
}

function parsedLimits(thresholds: Required<Thresholds>): Limits {
  return {
    replicationLag: millis(thresholds.replicationLag),
    oplogWindow: millis(thresholds.oplogWindow),
    diskFreeRatio: Number.parseInt(thresholds.diskFree, 10) / 100,
    degradedFor: millis(thresholds.degradedFor) ?? MIN_DURATION,
    backupOverdue: millis(thresholds.backupOverdue) ?? MIN_DURATION,
  };
}

export const DEFAULT_LIMITS: Limits = parsedLimits(DEFAULT_THRESHOLDS);

export const limitsOf = (thresholds: Thresholds | undefined): Limits =>
  thresholds === undefined ? DEFAULT_LIMITS : parsedLimits({ ...DEFAULT_THRESHOLDS, ...thresholds });
