/** The state of a fake Zerops project. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ImportedService, type RouteRule, reject, type Setup, type Vertical } from './requests.ts';

/** Ids are URL-safe, so they can begin with a dash. */
export const newId = (): string => `-${randomBytes(16).toString('base64url').slice(0, 21)}`;

export interface FakeService {
  readonly id: string;
  readonly name: string;
  readonly type: ImportedService['type'];
  status: string;
  vertical: Vertical;
  cpuModeChangedAt?: number;
  variables: { id: string; key: string; content: string; sensitive: boolean }[];
  active?: AppVersion | undefined;
}

export interface AppVersion {
  readonly id: string;
  readonly service: FakeService;
  status: string;
  archive?: Buffer | undefined;
  setup?: Setup;
}

interface FakeProcess {
  readonly id: string;
  readonly actionName: string;
  readonly serviceStackId: string | null;
  status: string;
  forgotten: boolean;
  error?: { code: string; message: string };
  publicMeta: { failReason: string } | null;
}

export type FakeRoute = RouteRule & {
  readonly id: string;
  readonly created: number;
  isSynced: boolean;
  deleteOnSync: boolean;
};

/** A `forgotten` process succeeds and a `lost` one has no effect; Zerops knows neither id. */
export type ProcessFault = 'error' | 'failReason' | 'cancelled' | 'forgotten' | 'lost';

/** Runs what is deployed. Preparation commands are never run. */
export interface Containers {
  /** Resolves when the readiness check passes. */
  start(service: FakeService, setup: Setup, archive: Buffer): Promise<void>;
  remove(service: FakeService): Promise<void>;
  publish(routes: readonly RouteRule[]): Promise<void>;
}

export class FakeProject {
  readonly id = newId().replace('-', 'P');
  readonly services = new Map<string, FakeService>();
  readonly versions = new Map<string, AppVersion>();
  readonly processes = new Map<string, FakeProcess>();
  readonly routes = new Map<string, FakeRoute>();
  /** Each applies once, to the next process whose `ACTION SERVICE` matches. */
  readonly processFaults: [RegExp, ProcessFault][] = [];
  readonly containers: Containers;
  /** The routes as of the last sync. */
  published: readonly RouteRule[] = [];
  addresses = { publicIpV4: '192.0.2.1', publicIpV4Shared: false, publicIpV6: '2001:db8::1' };
  sudo = false;
  searchLagMillis = 2000;

  constructor(containers: Containers) {
    this.containers = containers;
  }

  service(id: string): FakeService {
    return this.services.get(id) ?? reject('serviceStackNotFound');
  }

  find(name: string): FakeService | undefined {
    return [...this.services.values()].find((service) => service.name === name);
  }

  add(
    { hostname: name, type, vault = {}, verticalAutoscaling: given = {} }: ImportedService,
    status = 'ACTIVE',
  ): FakeService {
    const {
      minCpu = 1,
      maxCpu = 8,
      minRam = 0.25,
      maxRam = 48,
      minDisk = 1,
      maxDisk = 250,
      cpuMode = 'SHARED',
      startCpuCoreCount = 2,
    } = given;
    const vertical = {
      minResource: { cpuCoreCount: minCpu, memoryGBytes: minRam, diskGBytes: minDisk },
      maxResource: { cpuCoreCount: maxCpu, memoryGBytes: maxRam, diskGBytes: maxDisk },
      minFreeResource: { memoryGBytes: 0.0625 },
      cpuMode,
      startCpuCoreCount,
    };
    const variables = Object.entries(vault).map(([key, content]) => ({
      id: newId(),
      key,
      content,
      sensitive: false,
    }));
    const service = { id: newId(), name, type, status, vertical, variables };
    this.services.set(service.id, service);
    return service;
  }

  async remove(service: FakeService): Promise<void> {
    await this.containers.remove(service);
    this.services.delete(service.id);
    for (const route of this.routes.values())
      if (route.serviceStackId === service.id) this.routes.delete(route.id);
  }

  running(service: FakeService | null): readonly FakeProcess[] {
    return [...this.processes.values()].filter(
      ({ serviceStackId, status }) =>
        serviceStackId === (service?.id ?? null) && /^(PENDING|RUNNING)$/.test(status),
    );
  }

  start(
    actionName: string,
    service: FakeService | null,
    effect: () => unknown,
    failed = (): unknown => null,
  ): FakeProcess {
    if (this.running(service).length > 0)
      reject(service ? 'processIsAlreadyRunning' : 'publicPortRoutingSyncRunning');
    const fault = take(this.processFaults, `${actionName} ${service?.name}`);
    const forgotten = fault === 'forgotten' || fault === 'lost';
    const process: FakeProcess = {
      id: newId(),
      actionName,
      serviceStackId: service?.id ?? null,
      status: 'PENDING',
      forgotten,
      publicMeta: null,
    };
    this.processes.set(process.id, process);
    void sleep(5).then(async () => {
      process.status = 'RUNNING';
      try {
        if (fault !== undefined && fault !== 'forgotten') throw new Error('no capacity in the region');
        await effect();
        process.status = 'FINISHED';
      } catch (error) {
        const { message } = error as Error;
        failed();
        process.status = fault === 'cancelled' ? 'CANCELED' : 'FAILED';
        if (fault === 'failReason') process.publicMeta = { failReason: message };
        else process.error = { code: 'internal', message };
      }
    });
    return process;
  }
}

/** Removes and returns the first fault that matches. */
export function take<T>(faults: [RegExp, T][], text: string): T | undefined {
  const index = faults.findIndex(([pattern]) => pattern.test(text));
  return index < 0 ? undefined : faults.splice(index, 1)[0]?.[1];
}
