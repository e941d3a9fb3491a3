import { QUERIES } from '../../../api/queries.ts';
import { malformed } from '../../../base/error.ts';
import { HOUR, SECOND } from '../../../base/units.ts';
import { mapAt } from '../../../model/schema/paths.ts';
import { LOG_CURSOR, type LogPage } from '../../../protocol/monitor.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Call, type CallOf, type Endpoint, implement } from '../../http/route.ts';
import { memberNamed, refOf } from './members.ts';
import { listNamespaces } from './namespaces.ts';
import { QueryReports, type Topology } from './reports.ts';
import { revertExamples } from './revertExamples.ts';
import { buildsOf, kill, readSamples, topologyOf } from './service.ts';

export function queryRoutes(deps: ApiDeps): readonly Endpoint[] {
  const monitor = new AgentMonitor(deps.agents);
  const reports = new QueryReports(monitor, deps.clock, deps.store, deps.work);
  const topology = (call: Call): ReturnType<typeof topologyOf> => topologyOf(deps, call.key('MongoDB'));
  return implement(QUERIES, {
    readSamples: async (call) => readSamples(monitor, await topology(call), call.query('since')),
    readMemberLog: async (call) => readLog(monitor, call, await topology(call)),
    readBuilds: async (call) => ({
      members: (await topology(call)).members.map((one) => buildsOf(deps, one)),
    }),
    listRevertExamples: async ({ key }) => ({ items: await revertExamples(deps, key('Restore')) }),
    listCollections: async (call) => listNamespaces(monitor, await topology(call), call.query('database')),
    listSlowQueries: async (call) => {
      const [period, limit] = [call.query('hours') * HOUR, call.query('limit')];
      return reports.slowQueries(await topology(call), {
        period,
        limit,
        all: call.query('all'),
        collection: call.query('collection'),
      });
    },
    listUnusedIndexes: async (call) => {
      const period = call.query('periodSeconds') * SECOND;
      return reports.unusedIndexes(await topology(call), period, call.query('collection'));
    },
    listCurrentOps: async (call) => reports.currentOps(await topology(call), call.query('all')),
    killOp: ({ key, param, request }) =>
      kill(deps, monitor, key('MongoDB'), param('id'), (note) => noteAudit(request, note)),
  });
}

function readLog(
  monitor: AgentMonitor,
  call: CallOf<typeof QUERIES.readMemberLog>,
  { members }: Topology,
): Promise<LogPage> {
  const [tail, since, until = null] = [call.query('tail'), call.query('since'), call.query('until')];
  const cursor = call.query('cursor') ?? null;
  const hasTail = 'tail' in mapAt(call.request.query);
  if (cursor !== null && (!LOG_CURSOR.test(cursor) || hasTail))
    throw malformed('cursor must come from an earlier response, and cannot be combined with tail');
  const isRange = since !== undefined || until !== null;
  if (isRange && hasTail) throw malformed('tail cannot be combined with since or until');
  if (until !== null && until < (since ?? 0)) throw malformed('until must not be before since');
  const { host, serviceId } = refOf(memberNamed(members, call.param('name'), call.param('member')));
  return isRange
    ? monitor.ask<'logRange'>(host, { kind: 'logRange', serviceId, since: since ?? 0, until, cursor })
    : monitor.ask<'log'>(host, { kind: 'log', serviceId, tail, cursor });
}
