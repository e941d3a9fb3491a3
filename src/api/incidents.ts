/** Incidents and silences. */

import { z } from 'zod';
import { DAY, MINUTE } from '../base/units.ts';
import { type CrashStatus, crashSchema } from '../model/kinds/statusProblem.ts';
import { parseDuration } from '../model/schema/quantity.ts';
import { DATABASE, flagParameter, limit, lineParameter, routes, timeParameter } from './route.ts';
import { flag, integer, items, list, named, object, text, timestamp } from './schema.ts';

const FIELDS = {
  id: text,
  namespace: text,
  database: text,
  databaseDeleted: flag.optional().describe('The database no longer exists. Another may have its name.'),
  category: text.describe(
    'Availability, Backup, Archive or Drill, or the type of an alert without relatives.',
  ),
  state: z
    .enum(['Open', 'Recovered', 'Closed'])
    .describe('Recovered: the fault has ended, and a recurrence would still belong to this incident.'),
  severity: z.enum(['critical', 'warning']),
  startedAt: timestamp,
  endedAt: timestamp.optional(),
  impact: text.describe('The worst effect.'),
  millisWithoutWrites: integer
    .optional()
    .describe('The total time in which Belay saw writes fail or stall. Absent if it saw none.'),
  cause: text.describe('The latest cause, followed by the earlier ones.'),
  alerts: list(text).describe('The types of its alerts.'),
  acknowledged: object({ at: timestamp, by: text, note: text.optional() }).optional(),
};
const incident = named('Incident', FIELDS);
export type Incident = z.output<typeof incident>;

const details = named('IncidentDetails', {
  ...FIELDS,
  current: object({
    severity: FIELDS.severity,
    problems: list(text),
    remedies: list(object({ description: text, command: text.optional(), losesData: flag })).describe(
      'Safest first.',
    ),
  })
    .optional()
    .describe('What is wrong at present, and what to do. Absent if Belay sees no fault of this incident.'),
  crashes: list<CrashStatus>(crashSchema)
    .optional()
    .describe('The first crash of each member and kind, at most 10.'),
  timeline: list(
    object({
      at: timestamp,
      source: z.enum(['alert', 'event', 'step']),
      type: z.enum(['Normal', 'Warning']),
      reason: text,
      message: text,
    }),
  ).describe('Oldest first. In a long one, an entry with the reason Omitted replaces the middle.'),
});

export type IncidentDetails = z.output<typeof details>;

const silence = named('Silence', {
  namespace: text,
  database: text,
  until: timestamp,
  by: text,
  reason: text.optional(),
});
export type Silence = z.output<typeof silence>;

const comment = z.string().max(300, { error: 'must have at most 300 characters' }).optional();

/** 0 for an invalid duration. */
export function silenceMillis(duration: string): number {
  const parsed = parseDuration(duration);
  return parsed.ok && parsed.value >= MINUTE && parsed.value <= 30 * DAY ? parsed.value : 0;
}
const error = 'must be a duration from 1m to 30d, such as 2h';

const listing = {
  summary: 'List incidents, newest first',
  role: 'viewer',
  query: {
    database: lineParameter.describe('Only the incidents of databases with this name'),
    open: flagParameter('Only incidents that are not closed'),
    since: timeParameter.describe('Only incidents that had not ended before this time (RFC 3339)'),
    until: timeParameter.describe('Only incidents that began before this time (RFC 3339)'),
    continue: z
      .string()
      .regex(/^\d{1,15}-\w+$/, 'must come from the previous page')
      .optional()
      .describe('Continuation token from the previous page'),
    limit,
  },
  responses: { 200: ['One page', object({ items: list(incident), continue: text.nullable() })] },
} as const;

export const INCIDENTS = routes('Incident', {
  listAllIncidents: { ...listing, route: 'GET incidents', scope: 'handler' },
  listIncidents: { ...listing, route: 'GET namespaces/{ns}/incidents' },
  readIncident: {
    route: 'GET namespaces/{ns}/incidents/{name}',
    summary: 'Get an incident by its id, with its timeline',
    role: 'viewer',
    responses: { 200: ['The incident', details] },
  },
  acknowledgeIncident: {
    route: 'POST namespaces/{ns}/incidents/{name}/acknowledge',
    summary: 'Acknowledge an incident, which stops its reminders until it becomes worse',
    loses: [],
    role: 'operator',
    body: z.strictObject({ note: comment }),
    optionalBody: true,
    responses: { 200: ['The incident', incident] },
  },
  listSilences: {
    route: 'GET silences',
    summary: 'List the silenced databases',
    role: 'viewer',
    scope: 'handler',
    responses: { 200: ['Silences', items(silence)] },
  },
  setSilence: {
    route: `PUT ${DATABASE}/silence`,
    tag: 'MongoDB',
    summary: "Stop the notifications about a database's problems for a time",
    loses: [],
    role: 'operator',
    body: z.strictObject({
      duration: z.string({ error }).refine(silenceMillis, { error }).describe('From 1m to 30d.'),
      reason: comment,
    }),
    responses: { 200: ['The silence', silence] },
  },
  deleteSilence: {
    route: `DELETE ${DATABASE}/silence`,
    tag: 'MongoDB',
    summary: 'End the silence of a database',
    loses: [],
    role: 'operator',
    responses: { 204: ['It is not silenced'] },
  },
});
