/** Organisations, projects, agent keys and feature policies. */

import { z } from 'zod';
import { shortText } from '../../api/projects.ts';
import type { Json } from '../../api/schema.ts';
import { belay } from '../../base/commandLine.ts';
import { equalValues } from '../../base/equal.ts';
import { isDnsLabel } from '../../model/index.ts';
import { labelText } from '../../model/schema/fields.ts';
import { derivedId } from '../core/records.ts';
import { ApiError, invalidRequest, notFound, parse } from '../features/projects/errors.ts';
import {
  allowsOrganization,
  allowsProject,
  ensureOrganization,
  listOrganizations,
  type Organization,
  readOrganization,
} from '../features/projects/keys.ts';
import {
  type AgentKey,
  createProject,
  findProject,
  listProjects,
  newAgentKey,
  type Project,
  type ProjectSpec,
  projectSecrets,
  updateProject,
} from '../features/projects/projects.ts';
import { clusterSummaries } from './inventoryRoutes.ts';
import { ownObjects } from './objects.ts';
import { deleteOrphanedUsers } from './reconciler.ts';
import {
  type ProjectCall,
  type ProjectRoute,
  type PublicCall,
  type PublicRoute,
  page,
  route,
} from './route.ts';

const MAX_TAGS = 10;
const MAX_AGENT_KEYS = 100;

const groupSchema = z.object({
  name: shortText,
  orgId: z.string().optional(),
  tags: z.array(shortText).optional(),
  belay: z.object({ namespace: labelText('default').optional() }).optional(),
});
const policiesSchema = z.looseObject({
  externalManagementSystem: z.looseObject({}).optional(),
  policies: z.array(z.looseObject({ policy: shortText })).default([]),
});

const present = ({ id, name, orgId, tags, namespace, database }: Project): Json => ({
  id,
  name,
  orgId,
  tags,
  belay: { namespace, database },
});

const presentKey = ({ id, desc, createdTime }: AgentKey): Json => ({ _id: id, id, desc, createdTime });

export const ORGANIZATION_ROUTES: readonly PublicRoute[] = [
  route('GET', '/orgs', 'listOrganizations', async (call) => {
    const prefix = call.query['name']?.toLowerCase() ?? '';
    return page(
      call,
      (await organizations(call)).filter(({ name }) => name.toLowerCase().startsWith(prefix)),
    );
  }),
  route({ method: 'POST', loses: [] }, '/orgs', 'createOrganization', async (call) => {
    const org = await newOrganization(call, parse(z.object({ name: shortText }), call.body).name);
    call.audit.target = `Organization/${org.id}`;
    call.reply.status(201);
    return org;
  }),
  route('GET', '/orgs/:orgId', 'getOrganization', (call) => organization(call, call.param('orgId'))),
  route('GET', '/orgs/:orgId/groups', 'listProjects', async (call) =>
    page(
      call,
      (await projects(call, [await organization(call, call.param('orgId'))], call.query['name'])).map(
        present,
      ),
    ),
  ),
  route('GET', '/groups', 'listProjects', async (call) =>
    page(call, (await projects(call, await organizations(call))).map(present)),
  ),
  route('GET', '/clusters', 'listAllClusters', allClusters),
  // Policies are stored, and none is enforced.
  route('GET', '/groups/availablePolicies', 'listPolicies', () => ({ policies: [] })),
  // The Go client does not escape the slash in `NAMESPACE/NAME`.
  route('GET', '/groups/byName/*', 'getProject', async (call) => {
    const name = call.param('*');
    const [found, another] = name === '' ? [] : await projects(call, await organizations(call), name);
    if (found === undefined) throw notFound(`project ${name}`, 'GROUP_NAME_NOT_FOUND');
    if (another === undefined) return present(found);
    throw new ApiError(409, 'MULTIPLE_GROUPS', `several organisations have a project ${name}; use its id`);
  }),
  route({ method: 'POST', loses: [] }, '/groups', 'createProject', createGroup),
];

export const GROUP_ROUTES: readonly ProjectRoute[] = [
  route('GET', '', 'getProject', ({ project }) => present(project)),
  route({ method: 'PATCH', loses: [] }, '', 'updateProject', patchGroup),
  route({ method: 'DELETE', loses: [] }, '', 'deleteProject', deleteGroup),
  route('GET', '/agentapikeys', 'listAgentKeys', ({ project }) => project.agentKeys.map(presentKey)),
  route({ method: 'POST', loses: [] }, '/agentapikeys', 'createAgentKey', createAgentKey),
  route(
    { method: 'DELETE', loses: [] },
    '/agentapikeys/:keyId',
    'deleteAgentKey',
    async ({ deps, project, param, audit }) => {
      const id = param('keyId');
      audit.detail = `agent key ${id}`;
      await updateProject(deps.store, project.id, ({ agentKeys }) => {
        if (!agentKeys.some((key) => key.id === id)) throw notFound(`agent key ${id}`);
        return { agentKeys: agentKeys.filter((key) => key.id !== id) };
      });
      await deps.pods.forgetProject(project.id);
    },
  ),
  route(
    'GET',
    '/controlledFeature',
    'getControlledFeature',
    ({ project }) => project.controlledFeature ?? { policies: [] },
  ),
  route(
    { method: 'PUT', loses: [] },
    '/controlledFeature',
    'updateControlledFeature',
    async (call) =>
      (await change(call, { controlledFeature: parse(policiesSchema, call.body) })).controlledFeature,
  ),
];

const organizations = async ({ deps, key }: PublicCall): Promise<readonly Organization[]> =>
  (await listOrganizations(deps.store)).filter(({ id }) => allowsOrganization(key, id));

async function organization({ deps, key }: PublicCall, id: string): Promise<Organization> {
  if (!allowsOrganization(key, id)) {
    const detail = `API key ${key.publicKey} belongs to organisation ${key.orgId}, not ${id}`;
    throw new ApiError(403, 'USER_CANNOT_ACCESS_ORG', detail);
  }
  const found = await readOrganization(deps.store, id);
  if (found === null) throw notFound(`organisation ${id}`, 'ORG_NOT_FOUND');
  return found;
}

function newOrganization({ deps, key }: PublicCall, name: string): Promise<Organization> {
  if (key.orgId === null) return ensureOrganization(deps.store, name);
  const detail = `API key ${key.publicKey} cannot create an organisation; set orgId to ${key.orgId}`;
  throw new ApiError(403, 'API_KEY_CANNOT_CREATE_ORG', detail);
}

async function projects(
  { deps, key }: PublicCall,
  orgs: readonly Organization[],
  name?: string,
): Promise<readonly Project[]> {
  const ids = new Set(orgs.map(({ id }) => id));
  const found = name
    ? await Promise.all(orgs.map(({ id }) => findProject(deps.store, id, name)))
    : await listProjects(deps.store);
  return found.flatMap((p) => (p !== null && ids.has(p.orgId) && allowsProject(key, p) ? [p] : []));
}

async function allClusters(call: PublicCall): Promise<Json> {
  const orgs = await organizations(call);
  const entries: Json[] = [];
  for (const project of await projects(call, orgs)) {
    const { id: groupId, name: groupName, orgId, tags } = project;
    const orgName = orgs.find(({ id }) => id === orgId)?.name;
    entries.push({
      groupId,
      groupName,
      orgId,
      orgName,
      tags,
      clusters: await clusterSummaries(call.deps.store, project),
    });
  }
  return page(call, entries);
}

/** The operator names projects `NAMESPACE/NAME`. */
function defaultNamespace(name: string, allowed: readonly string[] | null): string {
  const [first = ''] = name.toLowerCase().split('/');
  const named = isDnsLabel(first) ? first : `project-${derivedId(name).slice(0, 8)}`;
  return name.includes('/') || allowed?.includes(named) ? named : (allowed?.[0] ?? named);
}

function checkTags(tags: readonly string[]): void {
  if (tags.length > MAX_TAGS)
    throw new ApiError(400, 'TOO_MANY_GROUP_TAGS', `a project has at most ${MAX_TAGS} tags`);
}

async function createGroup(call: PublicCall): Promise<Json> {
  const { deps, key } = call;
  const { name, orgId, tags = [], belay } = parse(groupSchema, call.body);
  checkTags(tags);
  const named = defaultNamespace(name, key.namespaces);
  const namespace = belay?.namespace ?? named;
  // The operator finds a project by its name, and would deploy the named namespace's database into this one.
  const denied = [namespace, named].find((one) => key.namespaces?.includes(one) === false);
  if (denied !== undefined)
    throw new ApiError(
      403,
      'USER_UNAUTHORIZED',
      `API key ${key.publicKey} has no access to namespace ${denied}`,
    );
  const org = await (orgId ? organization(call, orgId) : newOrganization(call, name));
  const agentKey = newAgentKey('created with the project', deps.clock.now());
  const project = await createProject(deps.store, {
    name,
    orgId: org.id,
    namespace,
    tags,
    agentKeys: [agentKey.stored],
  });
  Object.assign(call.audit, { namespace, target: `Project/${project.id}`, detail: name });
  call.reply.status(201);
  return { ...present(project), agentApiKey: agentKey.key };
}

function change({ deps, project, audit }: ProjectCall, fields: Partial<ProjectSpec>): Promise<Project> {
  return updateProject(deps.store, project.id, (current) => {
    audit.changed = !equalValues({ ...current, ...fields }, current);
    return fields;
  });
}

async function patchGroup(call: ProjectCall): Promise<Json> {
  const { name, orgId, tags, belay } = parse(groupSchema.partial(), call.body);
  const { project } = call;
  const changed = [
    ...(name && name !== project.name ? ['name'] : []),
    ...(orgId && orgId !== project.orgId ? ['orgId'] : []),
    ...(belay?.namespace && belay.namespace !== project.namespace ? ['belay.namespace'] : []),
  ];
  if (changed.length > 0)
    throw invalidRequest(changed.map((path) => ({ path, message: 'cannot be changed' })));
  checkTags(tags ?? []);
  return present(await change(call, tags === undefined ? {} : { tags }));
}

async function deleteGroup({ deps, project, reply }: ProjectCall): Promise<Json> {
  await updateProject(deps.store, project.id, async (current) => {
    const [stored] = await ownObjects(deps.store, current, 'MongoDB');
    const name = current.goal.processes.length > 0 ? current.database : stored?.metadata.name;
    if (name) {
      const detail = `the project still has database ${name}; remove its processes, then run: ${belay(project.namespace, 'delete', 'mongodb', name)}`;
      throw new ApiError(409, 'CANNOT_CLOSE_GROUP_MANAGED_DEPLOYMENTS', detail);
    }
    await deleteOrphanedUsers(deps, current);
    return 'delete' as const;
  });
  await deps.pods.forgetProject(project.id);
  await deps.secrets.delete(projectSecrets(project.id));
  reply.status(202);
  return {};
}

async function createAgentKey({ deps, project, body, reply, audit }: ProjectCall): Promise<Json> {
  const { key, stored } = newAgentKey(parse(z.object({ desc: shortText }), body).desc, deps.clock.now());
  await updateProject(deps.store, project.id, ({ agentKeys }) => {
    if (agentKeys.length < MAX_AGENT_KEYS) return { agentKeys: [...agentKeys, stored] };
    throw new ApiError(
      400,
      'TOO_MANY_AGENT_API_KEYS',
      `a project has at most ${MAX_AGENT_KEYS} agent keys; delete one`,
    );
  });
  audit.detail = `agent key ${stored.id}`;
  reply.status(201);
  return { ...presentKey(stored), key };
}
