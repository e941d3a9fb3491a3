/** Slow queries, unused indexes and current operations. */
import { z } from 'zod';
import { belay } from '../../../base/commandLine.ts';
import { asBelayError, BelayError } from '../../../base/error.ts';
import { formatDuration, HOUR, SECOND } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { systemPasswordSecret } from '../../../mongodb/effects/core/names.ts';
import {
  currentOpReport,
  DEFAULT_QUERY_LIMIT,
  DEFAULT_UNUSED_SECONDS,
  killedOp,
  MAX_UNUSED_SECONDS,
  type MemberOp,
  operationText,
  SLOW_QUERY_HOURS,
  slowQueryReport,
  unusedIndexReport,
} from '../../../protocol/queries.ts';
import type { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Call, flag, type Json, PAGE_LIMIT, query, type Route } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { memberNamed, refOf } from './members.ts';
import { QueryReports, type Topology } from './reports.ts';

export const DATABASE = '/api/v1/namespaces/{ns}/mongodb/{name}';
const ADMIN = 'clusterAdmin';
/** The member, and the agent's id of the operation. */
const OPERATION_ID = /^([\w.-]+):(-?\d{1,10}:[0-9a-f]{6}|txn:[0-9a-f]{10})$/;

export async function topologyOf(deps: ApiDeps, call: Call): Promise<Topology & { readonly uid: string }> {
  const { metadata, status } = await getObject(deps, {
    kind: 'MongoDB',
    namespace: call.param('ns'),
    name: call.param('name'),
  });
  const { members = [], replicaSets = [] } = (status ?? {}) as Partial<MongoDBStatus>;
  return { uid: metadata.uid, members, replicaSets };
}

export function integerOf(call: Call, name: string, min: number, max: number): number | undefined {
  const text = call.query[name];
  if (text === undefined) return undefined;
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new BelayError('Malformed', `${name} must be an integer from ${min} to ${max}`, { retry: 'never' });
}

function collectionOf({ query: { collection } }: Call): string | undefined {
  if (collection === undefined || /^[^.]+(\..+)?$/.test(collection)) return collection;
  throw new BelayError('Malformed', 'collection must be DATABASE or DATABASE.COLLECTION', { retry: 'never' });
}

const answers = (description: string, schema: z.ZodType): Route['answers'] => ({
  200: { description, schema: z.toJSONSchema(schema) as Json },
});

export function queryRoutes(deps: ApiDeps, monitor: AgentMonitor): readonly Route[] {
  const reports = new QueryReports(monitor, deps.clock, deps.store);
  const collection = query('collection', 'Only this DATABASE or DATABASE.COLLECTION.');
  const base = { method: 'GET', tag: 'monitoring' } as const;
  const upTo = (maximum: number, usual: number): Json => ({
    type: 'integer',
    minimum: 1,
    maximum,
    default: usual,
  });
  return [
    {
      ...base,
      path: `${DATABASE}/slow-queries`,
      id: 'listSlowQueries',
      summary: 'List slow queries by shape, with suggested indexes',
      role: 'viewer',
      parameters: [
        query('hours', 'Length of the period.', upTo(SLOW_QUERY_HOURS, SLOW_QUERY_HOURS)),
        query('limit', 'Number of shapes.', upTo(PAGE_LIMIT, DEFAULT_QUERY_LIMIT)),
        query('all', 'Include commands that are not queries, such as inserts and index builds.', {
          type: 'boolean',
          default: true,
        }),
        collection,
      ],
      answers: answers('Totals of all members', slowQueryReport),
      handle: async (call) => {
        const hours = integerOf(call, 'hours', 1, SLOW_QUERY_HOURS) ?? SLOW_QUERY_HOURS;
        const limit = integerOf(call, 'limit', 1, PAGE_LIMIT) ?? DEFAULT_QUERY_LIMIT;
        return reports.slowQueries(await topologyOf(deps, call), {
          period: hours * HOUR,
          limit,
          all: call.query['all'] === undefined || flag(call, 'all'),
          collection: collectionOf(call),
        });
      },
    },
    {
      ...base,
      path: `${DATABASE}/unused-indexes`,
      id: 'listUnusedIndexes',
      summary: 'List the indexes that no member has used',
      role: 'viewer',
      parameters: [
        query(
          'periodSeconds',
          'Time without use after which an index is unused.',
          upTo(MAX_UNUSED_SECONDS, DEFAULT_UNUSED_SECONDS),
        ),
        collection,
      ],
      answers: answers('Without unique, TTL and shard key indexes', unusedIndexReport),
      handle: async (call) => {
        const seconds = integerOf(call, 'periodSeconds', 1, MAX_UNUSED_SECONDS) ?? DEFAULT_UNUSED_SECONDS;
        return reports.unusedIndexes(await topologyOf(deps, call), seconds * SECOND, collectionOf(call));
      },
    },
    {
      ...base,
      path: `${DATABASE}/current-ops`,
      id: 'listCurrentOps',
      summary: 'List the running operations and open transactions of the members',
      // They name users and client addresses.
      role: 'operator',
      parameters: [query('all', 'Include internal operations.', { type: 'boolean' })],
      answers: answers('Operations of all members', currentOpReport),
      handle: async (call) => reports.currentOps(await topologyOf(deps, call), flag(call, 'all')),
    },
    {
      ...base,
      method: 'POST',
      path: `${DATABASE}/current-ops/{id}/kill`,
      id: 'killOp',
      summary: "Kill an application's operation or idle transaction",
      role: 'operator',
      answers: answers('Unless it has ended, the operation ends at its next interruption point', killedOp),
      handle: (call) => kill(deps, monitor, call),
    },
  ];
}

async function kill(deps: ApiDeps, monitor: AgentMonitor, call: Call): Promise<MemberOp> {
  const [database, fullId] = [call.param('name'), call.param('id')];
  const fix = `list the operations: ${belay(call.param('ns'), 'current-ops', database)}`;
  const { uid, members } = await topologyOf(deps, call);
  const [, name, id] = OPERATION_ID.exec(fullId) ?? [];
  if (name === undefined || id === undefined)
    throw new BelayError('Malformed', 'an operation id looks like orders-0:4711:9f2c1a', {
      retry: 'never',
      fix,
    });
  const member = memberNamed(members, database, name);
  const { host, serviceId } = refOf(member);
  const password = member.role === 'router' ? await deps.secrets.get(systemPasswordSecret(uid, ADMIN)) : null;
  const login = password && { user: ADMIN, db: 'admin', password };
  // The id is part of the target, because the detail is replaced if the outcome is unknown.
  noteAudit(call.request, { target: `MongoDB/${database}/${fullId}` });
  try {
    const op = await monitor.ask<'killOp'>(host, { kind: 'killOp', serviceId, id, login });
    const detail = `${operationText(op)} by ${op.user || op.client} after ${formatDuration(op.runningMillis)}${op.shape && `: ${op.shape}`}`;
    noteAudit(call.request, { detail });
    return { ...op, id: fullId, member: name };
  } catch (failure) {
    const { code, message, retry } = asBelayError(failure);
    if (code === 'Refused') noteAudit(call.request, { type: 'denial' });
    throw code === 'NotFound' || code === 'NoAnswer'
      ? new BelayError(code, message, { retry, fix })
      : failure;
  }
}
