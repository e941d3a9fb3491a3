/** A service's owner marker is a plain variable, so that checking it needs no permission to read secrets. */
import { z } from 'zod';
import { parseJson } from '../../base/attempt.ts';
import { BelayError, permanent } from '../../base/error.ts';
import { type OwnerMarker, ownerMarker } from '../../protocol/facts.ts';
import type { ResourceRef } from '../platform.ts';
import { ignoring } from './api.ts';
import { dataDirectory, volumeName } from './names.ts';
import type { Project } from './project.ts';
import { appVersionSchema, type Service } from './schemas.ts';

export const OWNER_VARIABLE = 'BELAY_OWNER';
export const PORT_VARIABLE = 'BELAY_PORT';
const MASK = 'REDACTED';
const MAY_NOT_REVEAL = [
  'notInSudoMode',
  'insufficientPermissions',
  'notAllowedForApplicationToken',
  'notAllowedForIntegrationToken',
];

export const encodeMarker = (owner: OwnerMarker): string =>
  Buffer.from(JSON.stringify(owner)).toString('base64url');

export interface Ownership {
  readonly owner: OwnerMarker | null;
  readonly masked: boolean;
  /** The service has a marker that every token can read. */
  readonly marked: boolean;
  readonly port: number | null;
}

export async function readOwnership(project: Project, service: Service): Promise<Ownership> {
  const variables = await project.variables(service.id);
  const marker = variables.find(({ key }) => key === OWNER_VARIABLE);
  const hidden = marker?.content === MASK;
  const readable = hidden
    ? await project.api
        .get(`/user-data/${marker.id}/reveal`, z.object({ content: z.string() }))
        .catch(ignoring(...MAY_NOT_REVEAL))
    : marker;
  const owner =
    ownerMarker.safeParse(parseJson(Buffer.from(readable?.content ?? '', 'base64url').toString())).data ??
    null;
  return {
    owner,
    masked: readable === null,
    marked: owner !== null && !hidden && !marker?.sensitive,
    port: Number(variables.find(({ key }) => key === PORT_VARIABLE)?.content) || null,
  };
}

/** A volume without a marker belongs to the owner of the runtime whose data directory is on it. */
export async function readVolumeOwnership(
  project: Project,
  volume: Service,
  runtime: Service | null,
): Promise<Ownership> {
  const own = await readOwnership(project, volume);
  if (own.owner !== null || !runtime?.activeAppVersion) return own;
  const { userDataList } = await project.api.get(
    `/app-version/${runtime.activeAppVersion.id}`,
    appVersionSchema,
  );
  const has = (key: string, content: string): boolean =>
    userDataList?.some((v) => v.key === key && v.content === content) ?? false;
  if (!has('BELAY_DATA_DIR', dataDirectory(runtime.name)) || !has('BELAY_VOLUME_ID', volume.id)) return own;
  const { owner } = await readOwnership(project, runtime);
  return owner === null ? own : { ...own, owner, masked: false };
}

export const mark = (project: Project, { id }: Service, owner: OwnerMarker): Promise<void> =>
  project.setVariable(id, OWNER_VARIABLE, encodeMarker(owner), false);

/** Deleting the runtime would remove the only proof that an unmarked volume is the member's. */
export async function markMountedVolume(project: Project, runtime: Service, ref: ResourceRef): Promise<void> {
  const volume = await project.named(volumeName(runtime.name));
  if (volume === null) return;
  const { owner, marked } = await readVolumeOwnership(project, volume, runtime);
  if (!marked && owner !== null && names(owner, ref)) await mark(project, volume, owner);
}

const names = (owner: OwnerMarker, { clusterUid, member }: ResourceRef): boolean =>
  owner.clusterUid === clusterUid && owner.member === member;

/** Null if the service is gone. A recorded id proves ownership unless the marker names another owner. */
export async function recordedService(project: Project, ref: ResourceRef): Promise<Service | null> {
  const service = await project.settled(ref.id);
  if (service === null) return null;
  const ownership = await readOwnership(project, service);
  if (ownership.owner !== null && !names(ownership.owner, ref)) throw notOwned(service, ownership);
  return service;
}

export async function existingService(project: Project, ref: ResourceRef): Promise<Service> {
  const service = await recordedService(project, ref);
  if (service !== null) return service;
  throw new BelayError('ServiceNotFound', `Zerops service ${ref.id} of ${ref.member} does not exist`);
}

export function notOwned({ name, id }: Service, { owner, masked }: Ownership): BelayError {
  const cause = masked
    ? 'has a masked owner marker; delete the service so that it is recreated, or reconcile once with a token that can read secrets'
    : owner === null
      ? 'has no owner marker'
      : `belongs to ${owner.member} of cluster ${owner.clusterUid}`;
  return permanent('OwnershipConflict', `Zerops service ${name} (${id}) ${cause}`);
}
