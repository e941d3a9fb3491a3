import { z } from 'zod';
import { MAX_LOG_LINES, monitorResults } from '../protocol/monitor.ts';
import {
  currentOpReport,
  DEFAULT_QUERY_LIMIT,
  DEFAULT_UNUSED_SECONDS,
  killedOp,
  MAX_UNUSED_SECONDS,
  missing,
  SLOW_QUERY_HOURS,
  slowQueryReport,
  unusedIndexReport,
} from '../protocol/queries.ts';
import { revertExample } from '../protocol/revert.ts';
import { DATABASE, flagParameter, integerParameter, PAGE_LIMIT, routes, textParameter } from './route.ts';

const reported = (text: string): z.ZodNullable<z.ZodString> => z.string().nullable().describe(text);

export const buildsSchema = z.object({
  members: z.array(
    z.object({
      name: z.string(),
      host: reported('Host of the member.'),
      os: reported('Operating system of the host.'),
      architecture: reported('CPU architecture of the host.'),
      agent: reported('Version of the agent.'),
      mongodb: reported('Version that the member runs.'),
      pbm: reported('Version of the running pbm-agent.'),
      restic: reported('Version of restic that the agent last used.'),
    }),
  ),
});
export type MemberBuilds = z.output<typeof buildsSchema>['members'][number];

const samplesSchema = z.object({
  intervalMillis: z.number(),
  members: z.array(
    z.object({
      name: z.string(),
      samples: monitorResults.samples,
      error: z.string().optional().describe('Why there are no samples.'),
    }),
  ),
});
export type Samples = z.output<typeof samplesSchema>;

const namespacesSchema = z.object({
  items: z
    .array(z.string())
    .describe('DATABASE.* for each database, or DATABASE.COLLECTION for those of one.'),
  missing,
});
export type Namespaces = z.output<typeof namespacesSchema>;

const collection = z
  .string()
  .regex(/^[^.]+(\..+)?$/, 'must be DATABASE or DATABASE.COLLECTION')
  .optional()
  .describe('Only this DATABASE or DATABASE.COLLECTION.');

export const QUERIES = routes('monitoring', {
  readSamples: {
    route: `GET ${DATABASE}/samples`,
    summary: 'Read the last hour of samples of each member',
    role: 'viewer',
    query: { since: integerParameter('Only later samples, in milliseconds since the epoch.') },
    responses: { 200: ['Oldest first; null is unknown', samplesSchema] },
  },
  // A viewer may not read the log, because slow-query entries contain application data.
  readMemberLog: {
    route: `GET ${DATABASE}/members/{member}/log`,
    summary: "Read a member's log",
    role: 'operator',
    query: {
      tail: integerParameter('Number of lines from the end.', 0, MAX_LOG_LINES, 100),
      since: integerParameter('Lines from this time on, in milliseconds since the epoch.'),
      until: integerParameter('Lines up to this time. Repeat it with the cursor while there are more.'),
      cursor: textParameter('Continue after the response that had this cursor.'),
    },
    responses: { 200: ['Redacted lines', monitorResults.log] },
  },
  readBuilds: {
    route: `GET ${DATABASE}/builds`,
    summary: 'Read the versions of MongoDB, PBM, restic and the agent of each member',
    role: 'viewer',
    responses: { 200: ['Null is unknown', buildsSchema] },
  },
  listCollections: {
    route: `GET ${DATABASE}/collections`,
    summary: 'List the databases, or the collections and views of one',
    role: 'operator',
    query: {
      database: z
        .string()
        .regex(/^[^./\\ "$]+$/, 'must be the name of a database')
        .optional()
        .describe('List the collections of this database.'),
    },
    responses: { 200: ['Sorted, without system collections', namespacesSchema] },
  },
  // A viewer may not read them, because they have values of documents.
  listRevertExamples: {
    route: 'GET namespaces/{ns}/restores/{name}/examples',
    summary: 'List some of the changes that the preview of a revert has found',
    role: 'operator',
    audit: 'secret-read',
    responses: {
      200: [
        'Empty once the member has run another preview or its agent has restarted',
        z.object({ items: z.array(revertExample).readonly() }),
      ],
    },
  },
  listSlowQueries: {
    route: `GET ${DATABASE}/slow-queries`,
    summary: 'List slow queries by shape, with suggested indexes',
    role: 'viewer',
    query: {
      hours: integerParameter('Length of the period.', 1, SLOW_QUERY_HOURS, SLOW_QUERY_HOURS),
      limit: integerParameter('Number of shapes.', 1, PAGE_LIMIT, DEFAULT_QUERY_LIMIT),
      all: flagParameter('Include commands that are not queries, such as inserts and index builds.', true),
      collection,
    },
    responses: { 200: ['Totals of all members', slowQueryReport] },
  },
  listUnusedIndexes: {
    route: `GET ${DATABASE}/unused-indexes`,
    summary: 'List the indexes that no member has used',
    role: 'viewer',
    query: {
      periodSeconds: integerParameter(
        'Time without use after which an index is unused.',
        1,
        MAX_UNUSED_SECONDS,
        DEFAULT_UNUSED_SECONDS,
      ),
      collection,
    },
    responses: { 200: ['Without unique, TTL and shard key indexes', unusedIndexReport] },
  },
  // A viewer may not list operations, because they name users and client addresses.
  listCurrentOps: {
    route: `GET ${DATABASE}/current-ops`,
    summary: 'List the running operations and open transactions of the members',
    role: 'operator',
    query: { all: flagParameter('Include internal operations.') },
    responses: { 200: ['Operations of all members', currentOpReport] },
  },
  killOp: {
    route: `POST ${DATABASE}/current-ops/{id}/kill`,
    summary: "Kill an application's operation or idle transaction",
    loses: [],
    role: 'operator',
    responses: { 200: ['Unless it has ended, the operation ends at its next interruption point', killedOp] },
  },
});
