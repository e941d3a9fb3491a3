/** Agents, hosts and clusters. They are views of the project's deployment. */
import { z } from 'zod';
import type { MongoDBSpec } from '../../model/index.ts';
import type { MemberStatus } from '../../model/kinds/mongodbStatus.ts';
import { knownStatus } from '../../mongodb/plan/index.ts';
import type { Json } from '../rest/routes.ts';
import { ApiError, notFound, parse } from './errors.ts';
import { databaseOf } from './objects.ts';
import type { Project } from './projects.ts';
import { derivedId } from './records.ts';
import { type ProjectCall, type ProjectRoute, type PublicRoute, page } from './route.ts';
import { memberOf } from './status.ts';

type Entity = Json & { readonly id: string };

export const VERSIONS_ROUTE: PublicRoute = {
  method: 'GET',
  path: '/softwareComponents/versions',
  action: 'getVersions',
  handle: ({ deps }) => ({ automationVersion: deps.version, automationMinimumVersion: deps.version }),
};

export const INVENTORY_ROUTES: readonly ProjectRoute[] = [
  { method: 'GET', path: '/agents/:type', action: 'listAgents', handle: (call) => page(call, agents(call)) },
  {
    method: 'GET',
    path: '/hosts',
    action: 'listHosts',
    handle: async (call) => page(call, await hosts(call)),
  },
  { method: 'GET', path: '/hosts/:hostId', action: 'getHost', handle: host },
  {
    method: 'POST',
    path: '/hosts',
    action: 'addHost',
    handle: async (call) => {
      const given = parse(z.object({ hostname: z.string(), port: z.number() }), call.body);
      const found = (await hosts(call)).find(
        (h) => h['hostname'] === given.hostname && h['port'] === given.port,
      );
      if (found === undefined) throw managedHosts();
      call.audit.changed = false;
      return found;
    },
  },
  ...(['PATCH', 'DELETE'] as const).map(
    (method): ProjectRoute => ({
      method,
      path: '/hosts/:hostId',
      action: 'changeHost',
      handle: async (call) => {
        await host(call);
        throw managedHosts();
      },
    }),
  ),
  {
    method: 'GET',
    path: '/clusters',
    action: 'listClusters',
    handle: async (call) => page(call, await clusters(call)),
  },
  { method: 'GET', path: '/clusters/:clusterId', action: 'getCluster', handle: cluster },
];

const managedHosts = (): ApiError =>
  new ApiError(
    400,
    'HOST_MANAGED_BY_AUTOMATION',
    'Belay monitors exactly the processes of the automation config; change that instead',
  );

/** One agent has all three functions. */
function agents({ deps, project, param }: ProjectCall): readonly Json[] {
  const typeName = param('type');
  if (!['AUTOMATION', 'MONITORING', 'BACKUP'].includes(typeName))
    throw new ApiError(400, 'INVALID_AGENT_TYPE_NAME', 'the type must be AUTOMATION, MONITORING or BACKUP');
  return deps.pods.agentsOf(project.id).map(({ hostname, connected, seenAt }) => ({
    hostname,
    typeName,
    stateName: connected ? 'ACTIVE' : 'DISCONNECTED',
    // Configuration is pushed, so a connected agent is always current.
    lastConf: new Date(connected ? deps.clock.now() : (seenAt ?? 0)).toISOString(),
  }));
}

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

/** The deployment, followed by the replica sets of a sharded cluster. */
export async function clusters({ deps, project }: ProjectCall): Promise<readonly Entity[]> {
  const database = await databaseOf(deps.store, project);
  if (database === null || project.goal.processes.length === 0) return [];
  const whole = { id: clusterId(project), groupId: project.id, clusterName: project.database };
  if ((database.spec as MongoDBSpec).type !== 'ShardedCluster')
    return [{ ...whole, typeName: 'REPLICA_SET', replicaSetName: project.database }];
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

export async function cluster(call: ProjectCall): Promise<Entity> {
  const found = (await clusters(call)).find(({ id }) => id === call.param('clusterId'));
  if (found === undefined) throw notFound(`cluster ${call.param('clusterId')}`, 'CLUSTER_NOT_FOUND');
  return found;
}
