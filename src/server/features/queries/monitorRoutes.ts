/** Per-database metrics, recent samples and member logs. */
import { Readable } from 'node:stream';
import { z } from 'zod';
import { BelayError } from '../../../base/error.ts';
import {
  LOG_CURSOR,
  type LogPage,
  MAX_LOG_LINES,
  monitorResults,
  SAMPLE_INTERVAL,
} from '../../../protocol/monitor.ts';
import { namespacesWith } from '../../../security/grants.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, type Json, query, type Route } from '../../http/route.ts';
import { buildsRoute } from './buildsRoute.ts';
import { askMembers, memberNamed, refOf } from './members.ts';
import type { Topology } from './reports.ts';
import { DATABASE, integerOf, queryRoutes, topologyOf } from './routes.ts';

const DEFAULT_TAIL = 100;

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
type Samples = z.output<typeof samplesSchema>;

export function monitorRoutes(deps: ApiDeps): readonly Route[] {
  const monitor = new AgentMonitor(deps.agents);
  const base = { method: 'GET', tag: 'monitoring' } as const;
  return [
    {
      ...base,
      path: '/api/v1/metrics',
      id: 'databaseMetrics',
      summary: "Prometheus metrics of the databases in the caller's namespaces",
      role: 'viewer',
      scope: 'handler',
      acceptsMetricsToken: true,
      answers: { 200: { description: 'Metrics' } },
      handle: ({ identity, reply }) => {
        const chunks = deps.databaseMetrics(namespacesWith(identity, 'viewer') ?? null);
        return reply.type('text/plain; version=0.0.4').send(Readable.from(chunks, { objectMode: false }));
      },
    },
    {
      ...base,
      path: `${DATABASE}/samples`,
      id: 'readSamples',
      summary: 'Read the last hour of samples of each member',
      role: 'viewer',
      parameters: [
        query('since', 'Only later samples, in milliseconds since the epoch.', { type: 'integer' }),
      ],
      answers: {
        200: { description: 'Oldest first; null is unknown', schema: z.toJSONSchema(samplesSchema) as Json },
      },
      handle: async (call) => readSamples(monitor, call, await topologyOf(deps, call)),
    },
    {
      ...base,
      path: `${DATABASE}/members/{member}/log`,
      id: 'readMemberLog',
      summary: "Read a member's log",
      // Slow-query entries contain application data.
      role: 'operator',
      parameters: [
        query('tail', 'Number of lines from the end.', {
          type: 'integer',
          minimum: 0,
          maximum: MAX_LOG_LINES,
          default: DEFAULT_TAIL,
        }),
        query('since', 'Lines from this time on, in milliseconds since the epoch.', { type: 'integer' }),
        query('until', 'Lines up to this time. Repeat it with the cursor while there are more.', {
          type: 'integer',
        }),
        query('cursor', 'Continue after the response that had this cursor.'),
      ],
      answers: { 200: { description: 'Redacted lines', schema: z.toJSONSchema(monitorResults.log) as Json } },
      handle: async (call) => readLog(monitor, call, await topologyOf(deps, call)),
    },
    buildsRoute(deps),
    ...queryRoutes(deps, monitor),
  ];
}

async function readSamples(monitor: AgentMonitor, call: Call, { members }: Topology): Promise<Samples> {
  const since = integerOf(call, 'since', 0, Number.MAX_SAFE_INTEGER) ?? 0;
  const { answers, missing } = await askMembers(members, ({ host, serviceId }) =>
    monitor.ask<'samples'>(host, { kind: 'samples', serviceId, since }),
  );
  return {
    intervalMillis: SAMPLE_INTERVAL,
    members: members.map(({ name }) => {
      const error = missing.find(({ member }) => member === name)?.reason;
      const samples = answers.find(({ member }) => member.name === name)?.value ?? [];
      return { name, samples, ...(error !== undefined && { error }) };
    }),
  };
}

const malformed = (message: string): BelayError => new BelayError('Malformed', message, { retry: 'never' });

function readLog(monitor: AgentMonitor, call: Call, { members }: Topology): Promise<LogPage> {
  const tail = integerOf(call, 'tail', 0, MAX_LOG_LINES) ?? DEFAULT_TAIL;
  const since = integerOf(call, 'since', 0, Number.MAX_SAFE_INTEGER);
  const until = integerOf(call, 'until', 0, Number.MAX_SAFE_INTEGER) ?? null;
  const cursor = call.query['cursor'] ?? null;
  if (cursor !== null && (!LOG_CURSOR.test(cursor) || 'tail' in call.query))
    throw malformed('cursor must come from an earlier response, and cannot be combined with tail');
  const isRange = since !== undefined || until !== null;
  if (isRange && 'tail' in call.query) throw malformed('tail cannot be combined with since or until');
  if (until !== null && until < (since ?? 0)) throw malformed('until must not be before since');
  const { host, serviceId } = refOf(memberNamed(members, call.param('name'), call.param('member')));
  return isRange
    ? monitor.ask<'logRange'>(host, { kind: 'logRange', serviceId, since: since ?? 0, until, cursor })
    : monitor.ask<'log'>(host, { kind: 'log', serviceId, tail, cursor });
}
