import { MAINTENANCE } from '../../../api/maintenance.ts';
import { memberIds } from '../../../maintenance/availability/index.ts';
import { visibleNodes } from '../../auth/visibleNodes.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Call, type Endpoint, implement } from '../../http/route.ts';
import { withTaskOutcome } from './endedTask.ts';
import { hostJson, nodeJson, throwUnlessDone } from './present.ts';
import { answer, complete, createTask, extend, listTasks, switchJson, taskResponse } from './service.ts';
import { recordHealth } from './topologyHealth.ts';

export function maintenanceRoutes(deps: ApiDeps): readonly Endpoint[] {
  const { maintenance } = deps;
  // Health reports are stored one at a time, to avoid write conflicts.
  let turn: Promise<unknown> = Promise.resolve();
  return implement(MAINTENANCE, {
    createMaintenance: async ({ body, identity, request }) => {
      const task = await createTask(maintenance, body, identity, false);
      noteAudit(request, { target: `MaintenanceTask/${task.name}` });
      return task;
    },
    explainMaintenance: async ({ body, identity }) => ({
      ...(await createTask(maintenance, body, identity, true)),
      switch: await switchJson(maintenance),
    }),
    listMaintenance: async ({ query }) => ({
      items: await listTasks(maintenance, query('owner') ?? '', query('all') === 'true'),
    }),
    readMaintenance: async ({ param }) => answer(maintenance, await maintenance.get(param('name'))),
    refreshMaintenance: async (call) => {
      const pending = (await maintenance.find(call.param('name')))?.pending.length;
      const reply = await maintenance.refresh(call.param('name'));
      noteAudit(call.request, { skip: reply.entry?.pending.length === pending });
      return answer(maintenance, reply);
    },
    completeMaintenance: (call) => complete(maintenance, call.param('name'), call.body, nameOf(call)),
    extendMaintenance: ({ param, body, identity }) => extend(maintenance, param('name'), body, identity),
    withdrawMaintenance: async (call) => {
      const reply = await maintenance.withdraw(call.param('name'), nameOf(call));
      throwUnlessDone(reply);
      return { task: reply.entry === null ? null : await taskResponse(maintenance, reply) };
    },
    progressMaintenance: async ({ body }) => void (await maintenance.progress(body.id, body.percent)),
    dropMaintenance: async (call) =>
      throwUnlessDone(await maintenance.drop(call.param('name'), {}, nameOf(call))),
    switchMaintenance: async (call) => {
      const { disabled } = call.body;
      await maintenance.setDisabled(disabled, nameOf(call));
      return { disabled };
    },
    readMaintenanceSwitch: () => switchJson(maintenance),
    listMaintenanceNodes: async (call) => {
      const nodes = visibleNodes(call.identity, await maintenance.nodes(call.query('cluster')));
      const ids = memberIds((await maintenance.nodes()).map(({ node }) => node));
      return {
        items: nodes.map((view) => ({ ...nodeJson(view), id: view.node.id ?? ids.get(view.node.key) })),
      };
    },
    listMaintenanceHosts: async () => {
      const hosts = await maintenance.hosts();
      return { items: hosts.map((view) => hostJson(view, maintenance.hostHolderOf(view.host))) };
    },
    pushTopologyHealth: (call) => {
      const noted = turn.then(() => recordHealth(deps, call.param('name'), call.body));
      turn = noted.catch(() => undefined);
      return noted;
    },
  }).map((route) => (route.path.includes('/tasks/{name}') ? withTaskOutcome(deps, route) : route));
}

const nameOf = (call: Call): string => call.identity?.name ?? '';
