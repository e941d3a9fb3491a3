/** Hosts, their databases, and clusters. They are views of the project's deployment. */

import { z } from 'zod';
import type { Json } from '../../api/schema.ts';
import { hostPort } from '../../base/address.ts';
import type { Agents } from '../../channel/agents.ts';
import type { Store } from '../../engine/store.ts';
import type { MemberStatus } from '../../model/kinds/mongodbStatus.ts';
import { knownStatus } from '../../mongodb/plan/status/status.ts';
import { AgentMonitor } from '../core/agentMonitor.ts';
import { derivedId } from '../core/records.ts';
import { ApiError, notFound, parse } from '../features/projects/errors.ts';
import { deploymentName, type Project } from '../features/projects/projects.ts';
import { databaseOf, memberOf } from './objects.ts';
import { type ProjectCall, type ProjectRoute, page, route } from './route.ts';

export type Entity = Json & { readonly id: string };

export const INVENTORY_ROUTES: readonly ProjectRoute[] = [
  route('GET', '/hosts', 'listHosts', async (call) => {
    const all = await hosts(call);
    const { clusterId: id } = call.query;
    if (!id || id === clusterId(call.project)) return page(call, all);
    const set = await cluster(call, id);
    return page(
      call,
      all.filter((one) => one['replicaSetName'] === set['replicaSetName']),
    );
  }),
  // A named parameter is too short for the hostname of a pod.
  route('GET', '/hosts/byName/*', 'getHost', async (call) => {
    const name = call.param('*');
    const found = (await hosts(call)).find(({ hostname, port }) =>
      [`${hostname}:${port}`, hostPort(String(hostname), Number(port))].includes(name),
    );
    if (found === undefined) throw notFound(`host ${name}`, 'HOST_NOT_FOUND');
    return found;
  }),
  route('GET', '/hosts/:hostId/databases', 'listHostDatabases', async (call) =>
    page(
      call,
      (await databaseNames(call)).map((databaseName) => ({ databaseName })),
    ),
  ),
  route('GET', '/hosts/:hostId/databases/:name', 'getHostDatabase', async (call) => {
    const databaseName = call.param('name');
    if ((await databaseNames(call)).includes(databaseName)) return { databaseName };
    throw notFound(`database ${databaseName}`, 'DATABASE_NOT_FOUND');
  }),
  route('GET', '/hosts/:hostId', 'getHost', host),
  route({ method: 'POST', loses: [] }, '/hosts', 'addHost', async (call) => {
    const given = parse(z.object({ hostname: z.string(), port: z.number() }), call.body);
    const found = (await hosts(call)).find(
      (h) => h['hostname'] === given.hostname && h['port'] === given.port,
    );
    if (found === undefined) throw managedHosts();
    call.audit.changed = false;
    return found;
  }),
  ...(['PATCH', 'DELETE'] as const).map(
    (method): ProjectRoute =>
      route({ method, loses: [] }, '/hosts/:hostId', 'changeHost', async (call) => {
        await host(call);
        throw managedHosts();
      }),
  ),
  route('GET', '/clusters', 'listClusters', async (call) => page(call, await clusters(call))),
  route('GET', '/clusters/:clusterId', 'getCluster', (call) => cluster(call)),
  // These windows silence Ops Manager's alerts, and cannot be created here. They are not Belay's maintenance windows.
  route('GET', '/maintenanceWindows', 'listMaintenanceWindows', (call) => page(call, [])),
];

const managedHosts = (): ApiError =>
  new ApiError(
    400,
    'HOST_MANAGED_BY_AUTOMATION',
    'Belay monitors exactly the processes of the automation config; change that instead',
  );

export const clusterId = ({ id, database }: Project): string => derivedId(id, database);

async function hosts({ deps, project }: ProjectCall): Promise<readonly Entity[]> {
  const database = await databaseOf(deps.store, project);
  return project.goal.processes.map((process) => {
    const { hostname, port } = process;
    const member = memberOf(database, process);
    return {
      id: derivedId(project.id, hostname, port),
      groupId: project.id,
      clusterId: clusterId(project),
      hostname,
      port,
      typeName: hostType(member),
      replicaSetName: member?.replicaSet,
      replicaStateName: member?.state,
      version: member?.version,
    };
  });
}

const HOST_TYPES = { replica: 'REPLICA', shard: 'SHARD', config: 'SHARD_CONFIG' } as const;

function hostType(member: MemberStatus | undefined): string {
  if (member?.version === undefined) return 'NO_DATA';
  const { role = 'replica', state } = member;
  if (role === 'router') return 'SHARD_MONGOS';
  return state === 'PRIMARY' || state === 'SECONDARY' ? `${HOST_TYPES[role]}_${state}` : 'RECOVERING';
}

async function host(call: ProjectCall): Promise<Entity> {
  const found = (await hosts(call)).find(({ id }) => id === call.param('hostId'));
  if (found === undefined) throw notFound(`host ${call.param('hostId')}`, 'HOST_NOT_FOUND');
  return found;
}

const monitors = new WeakMap<Agents, AgentMonitor>();

async function databaseNames(call: ProjectCall): Promise<readonly string[]> {
  const { deps, project } = call;
  const { hostname, port } = await host(call);
  const process = project.goal.processes.find((p) => p.hostname === hostname && p.port === port);
  const { hostName, serviceId } = (process && memberOf(await databaseOf(deps.store, project), process)) ?? {};
  if (hostName === undefined || serviceId === undefined)
    throw new ApiError(409, 'HOST_NOT_RUNNING', `${hostname}:${port} is not running; see automationStatus`);
  const monitor = monitors.get(deps.agents) ?? new AgentMonitor(deps.agents);
  monitors.set(deps.agents, monitor);
  return monitor.ask<'databases'>(hostName, { kind: 'databases', serviceId });
}

/** The deployment as an entry of the list of all projects' clusters; empty without one. */
export async function clusterSummaries(store: Store, project: Project): Promise<readonly Json[]> {
  const database = await databaseOf(store, project);
  if (database === null || project.goal.processes.length === 0) return [];
  const { type, backup, security } = database.spec;
  const { phase, health, members = [] } = knownStatus(database.status) ?? {};
  const serves =
    health === undefined
      ? phase === 'Ready' || phase === 'Degraded' || phase === 'Reconciling'
      : health.state === 'Healthy' || health.state === 'Degraded';
  const summary = {
    clusterId: clusterId(project),
    name: deploymentName(project),
    type: type === 'ShardedCluster' ? 'sharded cluster' : 'replica set',
    availability: !serves ? 'dead' : phase === 'Ready' ? 'available' : 'warning',
    versions: [...new Set(members.flatMap(({ version }) => version ?? []))],
    backupEnabled: backup?.enabled === true,
    authEnabled: true,
    sslEnabled: security.tls.mode !== 'disabled',
    nodeCount: project.goal.processes.length,
  };
  return [summary];
}

/** The deployment, followed by the replica sets of a sharded cluster. */
export async function clusters({ deps, project }: ProjectCall): Promise<readonly Entity[]> {
  const database = await databaseOf(deps.store, project);
  if (database === null || project.goal.processes.length === 0) return [];
  const whole = { id: clusterId(project), groupId: project.id, clusterName: deploymentName(project) };
  const { type, kubernetes } = database.spec;
  if (type !== 'ShardedCluster')
    return [{ ...whole, typeName: 'REPLICA_SET', replicaSetName: kubernetes?.groups[0]?.replicaSet }];
  const sets = (knownStatus(database.status)?.replicaSets ?? []).map(({ name, role }) => ({
    ...whole,
    id: derivedId(whole.id, name),
    replicaSetName: name,
    ...(role === 'config'
      ? { typeName: 'CONFIG_SERVER_REPLICA_SET' }
      : { typeName: 'REPLICA_SET', shardName: name }),
  }));
  return [{ ...whole, typeName: 'SHARDED_REPLICA_SET' }, ...sets];
}

export async function cluster(call: ProjectCall, id = call.param('clusterId')): Promise<Entity> {
  const found = (await clusters(call)).find((other) => other.id === id);
  if (found === undefined) throw notFound(`cluster ${id}`, 'CLUSTER_NOT_FOUND');
  return found;
}
