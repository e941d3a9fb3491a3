/** The programs that serve a database, as the connected agents report them. */
import { z } from 'zod';
import { buildsSchema, type MemberBuilds } from '../../../api/queries.ts';
import type { MemberStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { ApiDeps } from '../../deps.ts';
import type { Json, Route } from '../../http/route.ts';
import { DATABASE, topologyOf } from './routes.ts';

function buildsOf({ agents }: ApiDeps, member: MemberStatus): MemberBuilds {
  const { name, hostName: host = '', serviceId = '', version } = member;
  const report = agents.host(host);
  const facts = report?.connected ? report.facts : undefined;
  const pbm = facts && agents.member({ host, serviceId })?.facts?.pbm;
  return {
    name,
    host: host || null,
    os: facts?.os ?? null,
    architecture: facts?.architecture ?? null,
    agent: facts?.agentVersion ?? null,
    mongodb: version ?? null,
    pbm: pbm?.agent === 'running' ? pbm.version : null,
    restic: facts?.resticVersion ?? null,
  };
}

export const buildsRoute = (deps: ApiDeps): Route => ({
  method: 'GET',
  path: `${DATABASE}/builds`,
  id: 'readBuilds',
  tag: 'monitoring',
  summary: 'Read the versions of MongoDB, PBM, restic and the agent of each member',
  role: 'viewer',
  answers: { 200: { description: 'Null is unknown', schema: z.toJSONSchema(buildsSchema) as Json } },
  handle: async (call) => ({
    members: (await topologyOf(deps, call)).members.map((member) => buildsOf(deps, member)),
  }),
});
