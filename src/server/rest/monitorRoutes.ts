/** Per-database metrics, recent samples and member logs. */
import { Readable } from 'node:stream';
import { z } from 'zod';
import { asBelayError, BelayError } from '../../base/error.ts';
import type { MemberRef } from '../../channel/agents.ts';
import {
  LOG_CURSOR,
  type LogPage,
  MAX_LOG_LINES,
  monitorResults,
  SAMPLE_INTERVAL,
} from '../../channel/monitor.ts';
import type { MemberStatus, MongoDBStatus } from '../../model/kinds/mongodbStatus.ts';
import { namespacesWith } from '../../security/grants.ts';
import { getObject } from '../admission/objects.ts';
import { AgentMonitor } from '../agentMonitor.ts';
import type { ApiDeps } from '../deps.ts';
import { type Call, type Json, query, type Route } from './routes.ts';

const DATABASE = '/api/v1/namespaces/{ns}/mongodb/{name}';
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
      handle: async (call) => readSamples(monitor, call, await membersOf(deps, call)),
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
        query('cursor', 'Continue after the response that had this cursor.'),
      ],
      answers: { 200: { description: 'Redacted lines', schema: z.toJSONSchema(monitorResults.log) as Json } },
      handle: async (call) => readLog(monitor, call, await membersOf(deps, call)),
    },
  ];
}

async function membersOf(deps: ApiDeps, call: Call): Promise<readonly MemberStatus[]> {
  const { status } = await getObject(deps, {
    kind: 'MongoDB',
    namespace: call.param('ns'),
    name: call.param('name'),
  });
  return (status as MongoDBStatus | null)?.members ?? [];
}

function refOf({ name, hostName, serviceId, stage }: MemberStatus): MemberRef {
  if (hostName !== undefined && serviceId !== undefined) return { host: hostName, serviceId };
  throw new BelayError('NotReady', `member ${name} is ${stage === 'suspended' ? stage : 'not provisioned'}`);
}

function integerOf(call: Call, name: string, max: number): number | undefined {
  const text = call.query[name];
  if (text === undefined) return undefined;
  if (/^\d+$/.test(text) && Number(text) <= max) return Number(text);
  throw new BelayError('Malformed', `${name} must be an integer from 0 to ${max}`, { retry: 'never' });
}

/** Asks the hosts in parallel, and each for one member at a time. */
async function readSamples(
  monitor: AgentMonitor,
  call: Call,
  members: readonly MemberStatus[],
): Promise<Samples> {
  const since = integerOf(call, 'since', Number.MAX_SAFE_INTEGER) ?? 0;
  const lastOnHost = new Map<string, Promise<unknown>>();
  const read = async (member: MemberStatus): Promise<Samples['members'][number]> => {
    try {
      const { host, serviceId } = refOf(member);
      const ask = () => monitor.ask<'samples'>(host, { kind: 'samples', serviceId, since });
      // One timeout fails all remaining members of the host.
      const samples =
        lastOnHost
          .get(host)
          ?.then(ask, (failure) =>
            asBelayError(failure).code === 'NoAnswer' ? Promise.reject(failure) : ask(),
          ) ?? ask();
      lastOnHost.set(host, samples);
      return { name: member.name, samples: await samples };
    } catch (failure) {
      return { name: member.name, samples: [], error: asBelayError(failure).message };
    }
  };
  return { intervalMillis: SAMPLE_INTERVAL, members: await Promise.all(members.map(read)) };
}

function readLog(monitor: AgentMonitor, call: Call, members: readonly MemberStatus[]): Promise<LogPage> {
  const tail = integerOf(call, 'tail', MAX_LOG_LINES) ?? DEFAULT_TAIL;
  const cursor = call.query['cursor'] ?? null;
  if (cursor !== null && (!LOG_CURSOR.test(cursor) || 'tail' in call.query))
    throw new BelayError(
      'Malformed',
      'cursor must come from an earlier response, and cannot be combined with tail',
      { retry: 'never' },
    );
  const member = members.find(({ name }) => name === call.param('member'));
  if (member === undefined)
    throw new BelayError('NotFound', `database ${call.param('name')} has no member ${call.param('member')}`, {
      retry: 'never',
      fix: `members: ${members.map(({ name }) => name).join(', ') || 'none'}`,
    });
  const { host, serviceId } = refOf(member);
  return monitor.ask<'log'>(host, { kind: 'log', serviceId, tail, cursor });
}
