import { z } from 'zod';
import type { MemberStatus } from '../model/kinds/mongodbStatus.ts';
import { LARGEST_DATABASES } from '../protocol/monitor.ts';
import { METRICS } from '../protocol/peaks.ts';
import { DATABASE, integerParameter, routes, textParameter } from './route.ts';

/** The members of a group are stored and charted together. */
export const groupOf = ({ role, replicaSet = '' }: MemberStatus): string =>
  role === 'router' ? 'Routers' : replicaSet;

const values = z.array(z.number().nullable());

const historySchema = z.object({
  start: z.number().describe('Start of the first interval, in milliseconds since the epoch.'),
  stepMillis: z.number().describe('Length of each interval.'),
  recording: z.boolean().describe("False with --no-metric-history, which leaves the agents' last hour."),
  members: z.array(
    z.object({
      name: z.string(),
      values: z
        .record(z.enum(METRICS), values)
        .describe(
          'The highest sample of each interval, or the lowest of diskFreeBytes, diskTotalBytes, connectionLimit and oplogWindowSeconds. Null is unknown.',
        ),
      error: z.string().optional().describe('Why the latest samples may be missing.'),
    }),
  ),
  databases: z
    .array(z.object({ replicaSet: z.string(), name: z.string(), bytes: values }))
    .describe(
      `The sizes on disk of the ${LARGEST_DATABASES} largest databases of each replica set, largest first.`,
    ),
});
export type MetricHistory = z.output<typeof historySchema>;

export const HISTORY = routes('monitoring', {
  readMetricHistory: {
    route: `GET ${DATABASE}/metric-history`,
    summary: 'Read up to 35 days of metrics of each member',
    role: 'viewer',
    query: {
      since: integerParameter('Start, in milliseconds since the epoch.'),
      until: integerParameter('End; by default now.'),
      hours: integerParameter('Length of the range, unless since is given.', 1, 840, 1),
      points: integerParameter('Intervals are combined until there are at most this many.', 10, 3000, 300),
      group: textParameter('Only the members of this replica set, or Routers.'),
    },
    responses: { 200: ['Includes members that have been removed since', historySchema] },
  },
});
