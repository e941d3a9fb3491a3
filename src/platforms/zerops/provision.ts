/** Creates and resizes a member's two services. Every function reads first, so it can be repeated. */
import { isDeepStrictEqual } from 'node:util';
import { BelayError, permanent } from '../../base/error.ts';
import { type Bytes, GIB } from '../../base/units.ts';
import type { MemberSpec } from '../../protocol/goalConfig.ts';
import type { ResourceRef } from '../platform.ts';
import { failureText, ZeropsError } from './api.ts';
import type { JobResult } from './jobs.ts';
import { diskGb, importYaml, limitsOf } from './manifests.ts';
import { addressOf, hostOf, runtimeName, volumeName } from './names.ts';
import { existingService, mark, notOwned, readOwnership, readVolumeOwnership } from './ownership.ts';
import { isUsable, type Project, verticalOf } from './project.ts';
import { importSchema, type Service } from './schemas.ts';

export function sizeOf(volume: Service): Bytes | null {
  const size = verticalOf(volume).maxResource?.diskGBytes;
  return size ? size * GIB : null;
}

/** Verifies both of the member's services, and only then marks them. `knownIds` are recorded or from its own import. */
export async function claimServices(
  project: Project,
  { hostname, owner, volume: { id: volumeId } }: MemberSpec,
  knownIds: readonly unknown[] = [],
): Promise<Record<'runtime' | 'volume', Service | null>> {
  const name = runtimeName(hostname);
  const find = (wanted: string): Promise<Service | null> =>
    project.named(wanted).then((found) => found && project.settled(found.id));
  const [runtime, volume] = await Promise.all([find(name), find(volumeName(name))]);
  if (volumeId !== null && volume?.id !== volumeId) {
    const lost = `volume ${volumeId} of ${owner.member} is not in the Zerops project`;
    if (volume === null) throw permanent('VolumeNotFound', lost);
    throw permanent('OwnershipConflict', `${lost}, and service ${volume.id} has its name`);
  }
  const unmarked: Service[] = [];
  for (const service of [runtime, volume].filter((found) => found !== null)) {
    const ownership = await (service === volume
      ? readVolumeOwnership(project, service, runtime)
      : readOwnership(project, service));
    const owned =
      ownership.owner === null
        ? [volumeId, ...knownIds].includes(service.id)
        : isDeepStrictEqual(ownership.owner, owner);
    if (!owned) throw notOwned(service, ownership);
    if (!ownership.marked) unmarked.push(service);
  }
  for (const service of unmarked) await mark(project, service, owner);
  return { runtime, volume };
}

/** A working volume also has the status FAILED, after Zerops has refused to delete it. */
async function volumeCreationFailed(
  project: Project,
  spec: MemberSpec,
  { runtime, volume }: Record<'runtime' | 'volume', Service | null>,
): Promise<boolean> {
  if (volume?.status !== 'FAILED' || volume.id === spec.volume.id || runtime?.activeAppVersion) return false;
  const creation = await project.creation(volume);
  if (creation !== 'unknown') return creation === 'failed';
  throw new BelayError(
    'PlatformFailed',
    `Zerops volume ${volume.name} is FAILED and may hold data; check it, then delete it in Zerops`,
  );
}

export async function createServices(project: Project, spec: MemberSpec, port: number): Promise<JobResult> {
  const name = runtimeName(spec.hostname);
  const before = await claimServices(project, spec);
  const broken = await volumeCreationFailed(project, spec, before);
  const missing: string[] = [];
  for (const [wanted, service] of [
    [name, before.runtime],
    [volumeName(name), before.volume],
  ] as const) {
    const unused =
      service?.status === 'FAILED' &&
      (service === before.volume ? broken : !before.runtime?.activeAppVersion);
    if (unused) await project.delete(service);
    if (unused || service === null) missing.push(wanted);
  }
  const { runtime, volume } =
    missing.length === 0 ? before : await importServices(project, spec, importYaml(spec, port, missing));
  if (
    runtime === null ||
    volume === null ||
    !isUsable(runtime) ||
    (volume.id !== before.volume?.id && !isUsable(volume))
  )
    throw new BelayError(
      'PlatformFailed',
      `Zerops service ${name} is ${runtime?.status ?? 'missing'}, and its volume is ${volume?.status ?? 'missing'}`,
    );
  const volumeBytes = sizeOf(volume);
  const endpoint = { host: hostOf(project.id, name), address: addressOf(name), port };
  return {
    serviceId: runtime.id,
    volumeId: volume.id,
    ...endpoint,
    ...(volumeBytes !== null && { volumeBytes }),
  };
}

async function importServices(
  project: Project,
  spec: MemberSpec,
  yaml: string,
): ReturnType<typeof claimServices> {
  const body = { yaml, recipeSource: null, recipeSourceUrl: null };
  const { serviceStacks } = await project.api.send(
    'POST',
    `/project/${project.id}/service-stack/import`,
    importSchema,
    body,
  );
  const outcomes = await Promise.allSettled(
    serviceStacks.map(async ({ name, processes, error }) => {
      if (error)
        throw new BelayError('PlatformFailed', `Zerops did not import ${name}: ${failureText(error)}`);
      for (const process of processes ?? []) await project.finish(process);
    }),
  );
  const services = await claimServices(
    project,
    spec,
    serviceStacks.filter(({ error }) => !error).map(({ id }) => id),
  );
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
  return services;
}

export async function resizeRuntime(
  project: Project,
  ref: ResourceRef,
  resources: MemberSpec['resources'],
): Promise<void> {
  const { minCpu, maxCpu, minRam, maxRam } = limitsOf(resources);
  const change = {
    minResource: { cpuCoreCount: minCpu, memoryGBytes: minRam },
    maxResource: { cpuCoreCount: maxCpu, memoryGBytes: maxRam },
    startCpuCoreCount: maxCpu,
  };
  await project.scale(await existingService(project, ref), change, 1);
}

export async function growVolume(project: Project, ref: ResourceRef, sizeBytes: Bytes): Promise<void> {
  const volume = await existingService(project, ref);
  const { minResource, maxResource } = verticalOf(volume);
  const size = { diskGBytes: Math.max(diskGb(sizeBytes), maxResource?.diskGBytes ?? 0) };
  const reserved = minResource?.diskGBytes === maxResource?.diskGBytes;
  await project
    .scale(volume, { maxResource: size, minResource: reserved ? size : {} }, null)
    .catch((error: unknown) => {
      const refused = error instanceof ZeropsError && error.apiCode === 'invalidCustomAutoscalingValue';
      throw refused ? new BelayError('DiskFull', error.message) : error;
    });
}
