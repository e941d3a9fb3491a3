/** Public ports. Zerops stages edits for the whole project and applies them together, so changes run one at a time. */
import { z } from 'zod';
import { BelayError } from '../../base/error.ts';
import { FIRST_PORT } from '../../mongodb/plan/core/limits.ts';
import type { RouteRequest } from '../../protocol/exposure.ts';
import type { RuntimeRef } from '../platform.ts';
import { ignoring } from './api.ts';
import { isRuntimeName } from './names.ts';
import { CONFIRM_LIMIT, type Project } from './project.ts';
import { type ProjectInfo, type Route, routeSchema } from './schemas.ts';

const PORT_ATTEMPTS = 100;
const anyObject = z.object({});

/** A shared IPv4 address carries only HTTP. */
export const publicIps = ({ publicIpV4, publicIpV4Shared, publicIpV6 }: ProjectInfo): readonly string[] =>
  [publicIpV4Shared ? null : publicIpV4, publicIpV6].flatMap((ip) => ip || []);

const familyOf = (address: string): string => (address.includes(':') ? 'IP_V6' : 'IP_V4');

interface Rule {
  readonly publicIpType: string;
  readonly firewallIpRanges: readonly string[];
}

export class PublicPorts {
  readonly #reserved: () => readonly number[];
  #queue: Promise<unknown> = Promise.resolve();

  /** `reserved` returns the public ports of all databases in the project, including suspended ones. */
  constructor(reserved: () => readonly number[]) {
    this.#reserved = reserved;
  }

  open(project: Project, runtime: RuntimeRef, request: RouteRequest): Promise<number> {
    return this.#inTurn(async () => {
      const info = await project.info();
      const rules = rulesFor(info, runtime, request.cidrs);
      const [existing] = await routesOf(project, runtime.id);
      if (rules.length === 0) {
        await removeRoutes(project, runtime.id);
        throw new BelayError(
          'PlatformFailed',
          'the Zerops project has no public address in the IP family of spec.exposure.cidrs; IPv4 needs a dedicated address',
        );
      }
      const others = existing?.isSynced ? [] : await projectRoutes(project, info);
      if (existing === undefined) await refuseStagedEdits(project, others);
      const taken = new Set([
        ...request.reservedPorts,
        ...this.#reserved(),
        ...others.map((route) => route.publicPort),
      ]);
      let port = request.port ?? existing?.publicPort ?? firstFree(taken);
      // The search may miss recent routes.
      for (let attempt = 1; !(await stage(project, runtime.id, rules, port)); attempt++) {
        if (request.port !== null || attempt === PORT_ATTEMPTS) {
          await removeRoutes(project, runtime.id);
          throw new BelayError('PortTaken', `another service of the Zerops project uses public port ${port}`);
        }
        port = firstFree(taken.add(port));
      }
      await sync(project, runtime.id, rules.length);
      return port;
    });
  }

  close(project: Project, serviceId: string): Promise<void> {
    return this.#inTurn(() => removeRoutes(project, serviceId));
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => {});
    return result;
  }
}

/** An IP family without a CIDR gets no route, because an empty allowlist might admit everyone. */
const rulesFor = (info: ProjectInfo, { port }: RuntimeRef, cidrs: readonly string[]): readonly Rule[] =>
  publicIps(info)
    .map((ip) => ({
      publicIpType: familyOf(ip),
      internalPort: port,
      internalProtocol: 'tcp',
      firewallPolicy: 'WHITELIST',
      firewallIpRanges: cidrs.filter((cidr) => familyOf(cidr) === familyOf(ip)),
      firewallAllowMyIp: false,
    }))
    .filter((rule) => rule.firewallIpRanges.length > 0);

function firstFree(taken: ReadonlySet<number>): number {
  let port = FIRST_PORT;
  while (taken.has(port)) port++;
  return port;
}

const routesOf = async ({ api }: Project, serviceId: string): Promise<readonly Route[]> =>
  (await api
    .list(`/service-stack/${serviceId}/public-port-routing`, routeSchema)
    .catch(ignoring('serviceStackNotFound'))) ?? [];

async function projectRoutes({ api, id: projectId }: Project, info: ProjectInfo): Promise<readonly Route[]> {
  const user = z.object({ clientUserList: z.array(z.object({ clientId: z.string() })) });
  const clientId = info.clientId ?? (await api.get('/user/info', user)).clientUserList[0]?.clientId ?? '';
  return api.search('/public-port-routing', routeSchema, { clientId, projectId });
}

const isStaged = ({ isSynced, deleteOnSync }: Route): boolean => !isSynced || deleteOnSync;

/** A new route waits for other people's staged edits. Revoking access does not. */
async function refuseStagedEdits(project: Project, routes: readonly Route[]): Promise<void> {
  for (const id of new Set(routes.filter(isStaged).map((route) => route.serviceStackId))) {
    const service = await project.service(id);
    if (service !== null && !isRuntimeName(service.name) && (await routesOf(project, id)).some(isStaged))
      throw new BelayError(
        'PlatformFailed',
        `Zerops service ${service.name} has unpublished changes to its public ports; publish or revert them`,
      );
  }
}

/** Makes the rules the service's only routes. False if the port is taken. */
async function stage(
  project: Project,
  serviceId: string,
  rules: readonly Rule[],
  publicPort: number,
): Promise<boolean> {
  const { api } = project;
  const routes = await routesOf(project, serviceId);
  const kept = rules.map((rule) =>
    routes.find((route) => route.publicIpType === rule.publicIpType && route.publicPort === publicPort),
  );
  for (const { id } of routes.filter((route) => !kept.includes(route) && !route.deleteOnSync))
    await api.send('DELETE', `/public-port-routing/${id}`, anyObject);
  for (const [index, rule] of rules.entries()) {
    const route = kept[index];
    if (route?.deleteOnSync) await api.send('PUT', `/public-port-routing/${route.id}/restore`, anyObject);
    const path = route
      ? `/public-port-routing/${route.id}`
      : `/service-stack/${serviceId}/public-port-routing`;
    const staged = await api
      .send(route ? 'PUT' : 'POST', path, anyObject, { ...rule, publicPort })
      .catch(ignoring('publicPortRoutingDuplicateRule'));
    if (staged === null) return false;
  }
  return true;
}

async function removeRoutes(project: Project, serviceId: string): Promise<void> {
  if ((await routesOf(project, serviceId)).length === 0) return;
  await stage(project, serviceId, [], 0);
  await sync(project, serviceId, 0);
}

async function sync(project: Project, serviceId: string, expected: number): Promise<void> {
  await project
    .run('PUT', `/project/${project.id}/sync-public-port-routing`)
    .catch(ignoring('nothingToSync'));
  await project.api.until('Zerops to apply the public ports', CONFIRM_LIMIT, async () => {
    const routes = await routesOf(project, serviceId);
    return routes.length === expected && !routes.some(isStaged);
  });
}
