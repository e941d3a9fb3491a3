/** The services, variables and processes of one Zerops project. */
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { BelayError } from '../../base/error.ts';
import { MINUTE, type Millis } from '../../base/units.ts';
import { type Api, failureText, ignoring } from './api.ts';
import {
  type Process,
  type ProjectInfo,
  processSchema,
  projectSchema,
  type Service,
  serviceSchema,
  type Variable,
  type Vertical,
  variableSchema,
} from './schemas.ts';

export const PROCESS_LIMIT: Millis = 25 * MINUTE;
export const CONFIRM_LIMIT: Millis = MINUTE;
const ENDED = /^(FINISHED|DONE|FAILED|CANCELL?ED)$/;
const IN_FLIGHT = '&statuses=PENDING,RUNNING,ROLLBACKING,CANCELING';
const CHANGING = /^(NEW|CREATING|UPGRADING|SCALING|DELETING)$/;

export const isChanging = ({ status }: Service): boolean => CHANGING.test(status);
export const isUsable = (service: Service): boolean => !isChanging(service) && service.status !== 'FAILED';
export const verticalOf = (service: Service | null): Vertical =>
  service?.customAutoscaling?.verticalAutoscaling ?? {};

export class Project {
  readonly api: Api;
  readonly id: string;

  constructor(api: Api, id: string) {
    this.api = api;
    this.id = id;
  }

  info(): Promise<ProjectInfo> {
    return this.api.get(`/project/${this.id}`, projectSchema);
  }

  async services(): Promise<readonly Service[]> {
    const all = await this.api.list(`/project/${this.id}/service-stack`, serviceSchema);
    return all.filter(({ status }) => status !== 'DELETED');
  }

  service(id: string): Promise<Service | null> {
    return this.#find(`/service-stack/${id}`);
  }

  named(name: string): Promise<Service | null> {
    return this.#find(`/service-stack-by-name/${this.id}/${name}`);
  }

  async #find(path: string): Promise<Service | null> {
    const service = await this.api.get(path, serviceSchema).catch(ignoring('serviceStackNotFound'));
    return service?.status === 'DELETED' ? null : service;
  }

  /** The service once no process is changing it, including those whose response was lost. */
  settled(id: string): Promise<Service | null> {
    return this.api.until(`the processes of Zerops service ${id}`, PROCESS_LIMIT, async () => {
      const processes = await this.api
        .list(`/service-stack/${id}/process`, processSchema, IN_FLIGHT)
        .catch(ignoring('serviceStackNotFound'));
      if (processes?.some(({ status }) => !ENDED.test(status))) return false;
      const service = await this.service(id);
      return service !== null && isChanging(service) ? false : service;
    });
  }

  /** The ids of the services with a deployment in progress. */
  async beingDeployed(): Promise<readonly string[]> {
    const processes = await this.api.list(`/project/${this.id}/process`, processSchema, IN_FLIGHT);
    return processes.flatMap(({ actionName, status, serviceStackId }) =>
      actionName === 'stack.deploy' && !ENDED.test(status) && serviceStackId ? serviceStackId : [],
    );
  }

  /** The outcome of the process that created the service, if Zerops still lists it. */
  async creation({ id }: Service): Promise<'succeeded' | 'failed' | 'unknown'> {
    const processes = await this.api.list(`/service-stack/${id}/process`, processSchema);
    const ended = processes.filter(
      ({ actionName, status }) => actionName === 'stack.create' && ENDED.test(status),
    );
    if (ended.length === 0) return 'unknown';
    return ended.some(({ status }) => /^(FINISHED|DONE)$/.test(status)) ? 'succeeded' : 'failed';
  }

  /** Throws if the process fails or is cancelled. Zerops may forget a process, so callers must also check its effect. */
  async finish({ id }: Process): Promise<void> {
    const process = await this.api.until(`Zerops process ${id}`, PROCESS_LIMIT, async () => {
      const current = await this.api.get(`/process/${id}`, processSchema).catch(ignoring('processNotFound'));
      return current === null || ENDED.test(current.status) ? current : false;
    });
    const name = `Zerops process ${process?.actionName ?? id}`;
    if (process?.status.startsWith('CANCEL'))
      throw new BelayError('PlatformCancelled', `${name} was cancelled`);
    if (process?.status !== 'FAILED') return;
    const message = process.publicMeta?.failReason || process.error?.message || 'no reason given';
    throw new BelayError('PlatformFailed', `${name} failed: ${failureText({ message })}`);
  }

  async run(method: 'POST' | 'PUT' | 'DELETE', path: string, body = {}): Promise<void> {
    await this.finish(await this.api.send(method, path, processSchema, body));
  }

  async delete({ id, name }: Service): Promise<void> {
    await this.run('DELETE', `/service-stack/${id}`).catch(
      ignoring('serviceStackNotFound', 'stackWillBeDeleted'),
    );
    if ((await this.settled(id)) !== null)
      throw new BelayError('PlatformFailed', `Zerops service ${name} still exists after its deletion`);
  }

  async variables(id: string): Promise<readonly Variable[]> {
    return (
      (await this.api
        .list(`/service-stack/${id}/user-data`, variableSchema)
        .catch(ignoring('serviceStackNotFound'))) ?? []
    );
  }

  async setVariable(id: string, key: string, content: string, sensitive: boolean): Promise<void> {
    const existing = (await this.variables(id)).find((variable) => variable.key === key);
    const body = { key, content, sensitive };
    if (existing === undefined) await this.run('POST', `/service-stack/${id}/user-data`, body);
    else await this.run('PUT', `/user-data/${existing.id}`, body);
    await this.settled(id);
  }

  /** Sends all vertical settings, because Zerops resets those that are omitted. */
  async scale(service: Service, change: Vertical, containers: number | null): Promise<void> {
    const merged = (current: Vertical): Vertical => ({
      ...current,
      ...change,
      minResource: { ...current.minResource, ...change.minResource },
      maxResource: { ...current.maxResource, ...change.maxResource },
    });
    const isApplied = (current: Service | null): boolean =>
      isDeepStrictEqual(merged(verticalOf(current)), verticalOf(current));
    // Only a runtime without containers is skipped: a failed process may have stored settings without applying them.
    if (isApplied(service) && !service.activeAppVersion && containers !== null) return;
    const { process } = await this.api.send(
      'PUT',
      `/service-stack/${service.id}/autoscaling`,
      z.object({ process: processSchema.nullable() }),
      {
        customAutoscaling: {
          verticalAutoscaling: merged(verticalOf(service)),
          horizontalAutoscaling: containers && {
            minContainerCount: containers,
            maxContainerCount: containers,
          },
        },
        autoscalingProfileId: null,
        autoscalingProfileOverrides: null,
      },
    );
    if (process !== null) await this.finish(process);
    if (!isApplied(await this.settled(service.id)))
      throw new BelayError('PlatformFailed', `Zerops did not apply the resources of service ${service.name}`);
  }
}
