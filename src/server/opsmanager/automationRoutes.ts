/** The automation config, its sub-resources and its status. */

import { z } from 'zod';
import { LOSS_KINDS, type LossKind } from '../../base/lossKinds.ts';
import { isMap, type Loose } from '../../model/schema/paths.ts';
import { ApiError, invalidRequest, parse } from '../features/projects/errors.ts';
import { type Published, readLatest } from '../features/projects/published.ts';
import { type PublishResult, publish } from './publish.ts';
import { type ProjectCall, type ProjectRoute, route } from './route.ts';

const amount = z.number().min(0).optional();
const rotationSchema = z.object({
  sizeThresholdMB: amount,
  timeThresholdHrs: amount,
  numUncompressed: amount,
  numTotal: amount,
  percentOfDiskspace: amount,
});
const agentSchema = z.object({ username: z.string().optional(), logRotate: rotationSchema.optional() });

/** Clients read these back. They configure Ops Manager's own agent, and have no effect on Belay's. */
const RESOURCES: Readonly<Record<string, z.ZodType>> = {
  monitoringAgentConfig: agentSchema,
  backupAgentConfig: agentSchema,
  systemLogRotateConfig: rotationSchema,
  auditLogRotateConfig: rotationSchema,
};

const etag = (version: number): string => `"${version}"`;

function bodyOf({ body }: ProjectCall): Loose {
  if (isMap(body)) return body;
  throw invalidRequest([{ path: '', message: 'the body must be a JSON object' }]);
}

function concurrentModification(status: number, version: number): ApiError {
  const detail = `the automation config is at version ${version}; read it again`;
  return new ApiError(status, 'AUTOMATION_CONFIG_CONCURRENT_MODIFICATION', detail);
}

/** Publishes a change, honouring If-Match. `basedOn` is the version that the client read; Go sends 0 for none. */
export async function editConfig(
  { deps, project, request, reply, audit }: ProjectCall,
  edit: (current: Published) => Published,
  {
    basedOn = 0,
    acceptLoss = [],
  }: { readonly basedOn?: number; readonly acceptLoss?: readonly LossKind[] } = {},
): Promise<PublishResult> {
  const { 'if-match': expected = '*' } = request.headers;
  const result = await publish(deps, project.id, {
    acceptLoss,
    edit: (current, { version }) => {
      if (expected === '*' || expected === etag(version)) return edit(current);
      throw concurrentModification(412, version);
    },
    // A repeated PUT whose response was lost changes nothing, and succeeds.
    beforeChange: ({ version }) => {
      if (basedOn > 0 && basedOn < version) throw concurrentModification(409, version);
    },
  });
  Object.assign(audit, { changed: result.changed, detail: `version ${result.version}` });
  reply.header('etag', etag(result.version));
  return result;
}

export const AUTOMATION_ROUTES: readonly ProjectRoute[] = [
  {
    method: 'GET',
    path: '/automationConfig',
    action: 'getAutomationConfig',
    secret: true,
    handle: async ({ deps, project, request, reply }) => {
      if (request.headers['if-none-match'] === etag(project.goal.version)) {
        reply.status(304).header('etag', etag(project.goal.version));
        return undefined;
      }
      const { config, version } = await readLatest(deps, project);
      reply.header('etag', etag(version));
      return { version, ...config };
    },
  },
  route({ method: 'PUT', loses: LOSS_KINDS }, '/automationConfig', 'updateAutomationConfig', async (call) => {
    const body = bodyOf(call);
    const replace = ({ resources }: Published): Published => ({ config: body, resources });
    const { config, version } = await editConfig(call, replace, { basedOn: Number(body['version']) });
    return { version, ...config };
  }),
  // Agents are upgraded with their image, so this only reports the current version.
  route(
    { method: 'POST', loses: [] },
    '/automationConfig/updateAgentVersions',
    'updateAgentVersions',
    ({ deps, audit }) => {
      audit.changed = false;
      return { automationAgentVersion: deps.version };
    },
  ),
  ...Object.entries(RESOURCES).flatMap(([name, schema]) => resourceRoutes(name, schema)),
];

function resourceRoutes(name: string, schema: z.ZodType): readonly ProjectRoute[] {
  const path = `/automationConfig/${name}`;
  const title = name.replace(/^./, (letter) => letter.toUpperCase());
  return [
    {
      method: 'GET',
      path,
      action: `get${title}`,
      ...(schema === agentSchema && { secret: true }),
      handle: async ({ deps, project }) => (await readLatest(deps, project)).resources[name] ?? {},
    },
    route({ method: 'PUT', loses: [] }, path, `update${title}`, async (call) => {
      const body = bodyOf(call);
      parse(schema, body);
      await editConfig(call, ({ config, resources }) => ({
        config,
        resources: { ...resources, [name]: body },
      }));
      return body;
    }),
  ];
}
