/** The endpoints of the Zerops API that Belay uses. */
import { parse } from 'yaml';
import { type AppVersion, type FakeProject, type FakeRoute, type FakeService, newId } from './model.ts';
import {
  appVersionBody,
  autoscalingBody,
  deployBody,
  importBody,
  importYaml,
  reject,
  routeBody,
  searchBody,
  valid,
  variableBody,
  zeropsYaml,
} from './requests.ts';

/** Smaller than any limit that a client asks for. */
const PAGE_SIZE = 5;

export interface Call {
  /** The path segment at `*`. */
  readonly id: string;
  readonly body: unknown;
  readonly url: URL;
}
type Endpoints = Readonly<Record<string, (call: Call) => unknown>>;

function page(items: readonly unknown[], url: URL): unknown {
  const list = items.slice(Number(url.searchParams.get('offset'))).slice(0, PAGE_SIZE);
  return { list, totalCount: list.length };
}

const isVolume = (service: FakeService | undefined): boolean => service?.type === 'local-storage:single@1';

const present = ({ id, name, status, active, vertical }: FakeService): unknown => ({
  id,
  name,
  status,
  activeAppVersion: active ? { id: active.id } : null,
  customAutoscaling: { verticalAutoscaling: vertical },
});

export const endpoints = (project: FakeProject): Endpoints => ({
  'GET /user/info': () => ({ clientUserList: [{ clientId: 'client' }] }),
  'GET /project/*': ({ id }) =>
    id === project.id ? { id, ...project.addresses } : reject('projectNotFound'),
  'GET /process/*': ({ id }) =>
    project.processes.get(id)?.forgotten === false ? project.processes.get(id) : reject('processNotFound'),
  'GET /service-stack/*/process': ({ id, url }) =>
    page(
      url.searchParams.has('statuses')
        ? project.running(project.service(id))
        : [...project.processes.values()].filter((one) => one.serviceStackId === id && !one.forgotten),
      url,
    ),
  [`GET /project/${project.id}/process`]: ({ url }) =>
    page(
      [...project.services.values()].flatMap((service) => project.running(service)),
      url,
    ),
  ...services(project),
  ...variables(project),
  ...deployments(project),
  ...routes(project),
});

const services = (project: FakeProject): Endpoints => ({
  [`GET /project/${project.id}/service-stack`]: ({ url }) =>
    page([...project.services.values()].map(present), url),
  [`GET /service-stack-by-name/${project.id}/*`]: ({ id }) =>
    present(project.find(id) ?? reject('serviceStackNotFound')),
  'GET /service-stack/*': ({ id }) => present(project.service(id)),
  [`POST /project/${project.id}/service-stack/import`]: ({ body }) => {
    const wanted = valid(
      importYaml,
      parse(valid(importBody, body).yaml),
      'projectImportInvalidParameter',
    ).services;
    if (wanted.some(({ hostname }) => project.find(hostname))) reject('serviceStackNameUnavailable');
    const serviceStacks = wanted.map((given) => {
      const service = project.add(given, 'CREATING');
      const created = () =>
        Object.assign(service, { status: isVolume(service) ? 'ACTIVE' : 'READY_TO_DEPLOY' });
      const process = project.start('stack.create', service, created, () =>
        process.forgotten
          ? project.services.delete(service.id)
          : Object.assign(service, { status: 'SERVICE_FAILED' }),
      );
      return { id: service.id, name: service.name, processes: [process] };
    });
    return { projectId: project.id, serviceStacks };
  },
  'DELETE /service-stack/*': ({ id }) => {
    const service = project.service(id);
    if (
      [...project.services.values()].some(({ active }) => active?.setup?.run.volume.hostname === service.name)
    )
      return project.start(
        'stack.delete',
        service,
        () => reject('volumeStillMounted', 'the volume is mounted'),
        () => Object.assign(service, { status: 'SERVICE_FAILED' }),
      );
    return project.start('stack.delete', service, () => project.remove(service));
  },
  'PUT /service-stack/*/autoscaling': ({ id, body }) => {
    const service = project.service(id);
    const { verticalAutoscaling: vertical, horizontalAutoscaling } = valid(
      autoscalingBody,
      body,
      'invalidCustomAutoscalingValue',
    ).customAutoscaling;
    if (isVolume(service) && horizontalAutoscaling)
      reject('customHorizontalAutoscalingForbiddenForThisStackCategory');
    if (vertical.maxResource.diskGBytes < service.vertical.maxResource.diskGBytes)
      reject('virtualMachineDiskScaleDownImpossible');
    if (vertical.cpuMode !== service.vertical.cpuMode) {
      if (Date.now() - (service.cpuModeChangedAt ?? 0) < 3_600_000) reject('lastCpuModeChangeTooRecent');
      service.cpuModeChangedAt = Date.now();
    }
    const apply = () => Object.assign(service, { vertical });
    if (service.status === 'ACTIVE')
      return { process: project.start('stack.updateAutoscaling', service, apply) };
    apply();
    return { process: null };
  },
});

function variables(project: FakeProject): Endpoints {
  const find = (id: string) =>
    [...project.services.values()]
      .flatMap((service) => service.variables.map((variable) => ({ service, variable })))
      .find(({ variable }) => variable.id === id) ?? reject('userDataNotFound');
  return {
    'GET /service-stack/*/user-data': ({ id, url }) =>
      page(
        project.service(id).variables.map((v) => (v.sensitive ? { ...v, content: 'REDACTED' } : v)),
        url,
      ),
    'GET /user-data/*/reveal': ({ id }) =>
      project.sudo ? { content: find(id).variable.content } : reject('notInSudoMode', undefined, 403),
    'POST /service-stack/*/user-data': ({ id, body }) => {
      const [service, variable] = [project.service(id), valid(variableBody, body)];
      if (
        service.variables.some(({ key }) => key === variable.key) ||
        service.active?.setup?.run.envVariables[variable.key]
      )
        reject('userDataDuplicateKey');
      return project.start('stack.updateUserData', service, () =>
        service.variables.push({ id: newId(), ...variable }),
      );
    },
    'PUT /user-data/*': ({ id, body }) => {
      const [{ service, variable }, change] = [find(id), valid(variableBody, body)];
      return project.start('stack.updateUserData', service, () => Object.assign(variable, change));
    },
  };
}

function deployments(project: FakeProject): Endpoints {
  const find = (id: string): AppVersion => project.versions.get(id) ?? reject('appVersionNotFound');
  return {
    'POST /service-stack/*/app-version': ({ id, body, url }) => {
      valid(appVersionBody, body);
      const version = { id: newId(), status: 'UPLOADING' };
      project.versions.set(version.id, { ...version, service: project.service(id) });
      return { ...version, uploadUrl: `${url.origin}/upload/${version.id}?signature=presigned` };
    },
    'GET /app-version/*': ({ id }) => {
      const { status, setup } = find(id);
      return {
        id,
        status,
        userDataList: Object.entries(setup?.run.envVariables ?? {}).map(([key, content]) => ({
          key,
          content,
        })),
      };
    },
    'PUT /app-version/*/deploy': ({ id, body }) => {
      const [version, request] = [find(id), valid(deployBody, body)];
      const { service, archive } = version;
      if (version.status !== 'UPLOADING') reject('appVersionInvalidStatus');
      if (!archive?.length) return reject('objectContentLengthZero');
      const setup =
        valid(zeropsYaml, parse(request.zeropsYaml), 'zeropsYamlInvalidParameter').zerops.find(
          (one) => one.setup === request.zeropsYamlSetup,
        ) ?? reject('zeropsYamlSetupNotFound');
      if (!isVolume(project.find(setup.run.volume.hostname)))
        reject('zeropsYamlInvalidParameter', 'run.volume is not a Local Storage');
      const deploy = async (): Promise<void> => {
        await project.containers.remove(service);
        await project.containers.start(service, setup, archive);
        version.status = 'ACTIVE';
        Object.assign(service, { status: 'ACTIVE', active: version });
      };
      const process = project.start('stack.deploy', service, deploy, () =>
        Object.assign(version, { status: 'DEPLOY_FAILED' }),
      );
      Object.assign(version, { status: 'DEPLOYING', setup, archive: undefined });
      return process;
    },
  };
}

function routes(project: FakeProject): Endpoints {
  const all = (): FakeRoute[] => [...project.routes.values()];
  const find = (id: string): FakeRoute => project.routes.get(id) ?? reject('publicPortRoutingNotFound');
  const stage = (base: Pick<FakeRoute, 'id' | 'created' | 'serviceStackId'>, body: unknown): FakeRoute => {
    const route = { ...base, ...valid(routeBody, body), isSynced: false, deleteOnSync: false };
    if (
      !project
        .service(route.serviceStackId)
        .active?.setup?.run.ports.some(({ port }) => port === route.internalPort)
    )
      reject('portAndProtocolCombinationNotSupported');
    if (route.publicIpType === 'IP_V4' && project.addresses.publicIpV4Shared)
      reject('publicIpTypeNotSupported');
    if (
      all().some(
        (r) =>
          r.id !== route.id && r.publicPort === route.publicPort && r.publicIpType === route.publicIpType,
      )
    )
      reject('publicPortRoutingDuplicateRule');
    project.routes.set(route.id, route);
    return route;
  };
  return {
    'GET /service-stack/*/public-port-routing': ({ id, url }) =>
      page(
        all().filter((route) => route.serviceStackId === project.service(id).id),
        url,
      ),
    'POST /public-port-routing/search': ({ body }) => ({
      items: all()
        .filter(({ created }) => created + project.searchLagMillis <= Date.now())
        .slice(valid(searchBody, body).offset)
        .slice(0, PAGE_SIZE),
    }),
    'POST /service-stack/*/public-port-routing': ({ id, body }) =>
      stage({ id: newId(), created: Date.now(), serviceStackId: id }, body),
    'PUT /public-port-routing/*': ({ id, body }) =>
      find(id).deleteOnSync ? reject('publicPortRoutingUnableToEditDeletedRecord') : stage(find(id), body),
    'PUT /public-port-routing/*/restore': ({ id }) => Object.assign(find(id), { deleteOnSync: false }),
    'DELETE /public-port-routing/*': ({ id }) => {
      const route = Object.assign(find(id), { deleteOnSync: true });
      const deleted =
        !project.published.some((live) => (live as FakeRoute).id === id) && project.routes.delete(id);
      return { deleted, publicPortRouting: deleted ? null : route };
    },
    [`PUT /project/${project.id}/sync-public-port-routing`]: () => {
      if (all().every((route) => route.isSynced && !route.deleteOnSync)) reject('nothingToSync');
      return project.start('project.syncPorts', null, async () => {
        project.published = structuredClone(all().filter((route) => !route.deleteOnSync));
        await project.containers.publish(project.published);
        for (const route of all()) {
          route.isSynced = true;
          if (route.deleteOnSync) project.routes.delete(route.id);
        }
      });
    },
  };
}
