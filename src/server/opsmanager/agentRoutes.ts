/** Agents and their versions. One agent has the functions of Ops Manager's three. */

import type { Json } from '../../api/schema.ts';
import { compareVersions } from '../../model/mongodb/series.ts';
import { ApiError } from '../features/projects/errors.ts';
import { type ProjectCall, type ProjectRoute, type PublicRoute, page, route, urlOf } from './route.ts';

const TYPES = ['AUTOMATION', 'MONITORING', 'BACKUP'];

export const VERSIONS_ROUTE: PublicRoute = route(
  'GET',
  '/softwareComponents/versions',
  'getVersions',
  ({ deps }) => ({ automationVersion: deps.version, automationMinimumVersion: deps.version }),
);

export const AGENT_ROUTES: readonly ProjectRoute[] = [
  route('GET', '/agents', 'listAgentTypes', (call) => ({
    totalCount: 0,
    results: [],
    links: [
      { rel: 'self', href: urlOf(call) },
      ...TYPES.map((type) => ({ rel: `${type.toLowerCase()}Agents`, href: `${urlOf(call)}/${type}` })),
    ],
  })),
  route('GET', '/agents/versions', 'listAgentVersions', versions),
  route('GET', '/agents/:type', 'listAgents', (call) => page(call, agents(call))),
];

function agents({ deps, project, param }: ProjectCall): readonly Json[] {
  const typeName = param('type');
  if (!TYPES.includes(typeName))
    throw new ApiError(400, 'INVALID_AGENT_TYPE_NAME', 'the type must be AUTOMATION, MONITORING or BACKUP');
  return deps.pods.agentsOf(project.id).map(({ hostname, connected, seenAt }) => ({
    hostname,
    typeName,
    stateName: connected ? 'ACTIVE' : 'DISCONNECTED',
    // Configuration is pushed, so a connected agent is always current.
    lastConf: new Date(connected ? deps.clock.now() : (seenAt ?? 0)).toISOString(),
  }));
}

function versions({ deps, project }: ProjectCall): Json {
  const entries = deps.pods.agentsOf(project.id).map(({ hostname, agentVersion }) => ({
    hostname,
    hostnameShort: hostname.split('.')[0],
    isManaged: true,
    version: agentVersion ?? undefined,
    isVersionOld: agentVersion !== null && compareVersions(agentVersion, deps.version) < 0,
  }));
  return {
    count: entries.length,
    entries,
    isAnyAgentNotManaged: false,
    isAnyAgentVersionOld: entries.some(({ isVersionOld }) => isVersionOld),
    latestVersion: deps.version,
    minimumAgentVersionDetected: entries.flatMap(({ version }) => version ?? []).sort(compareVersions)[0],
  };
}
