/** Finds the sites of a database's members, its storages and the control plane, for `siteLosses`. */

import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { destinationStorages } from '../../../model/kinds/recoveryWindow.ts';
import { siteOf } from '../../../model/kinds/sites.ts';
import { type SiteLayout, type SiteLoss, siteLosses } from '../../../model/mongodb/siteLoss.ts';
import type { ApiDeps } from '../../deps.ts';
import { siteOfHost } from '../../objects/siteHosts.ts';

type Deps = Pick<ApiDeps, 'informer' | 'store' | 'site'>;
type Database = StoredObject<'MongoDB'>;

/** A member as the status lists it. */
export interface PlacedMember {
  readonly replicaSet?: string | undefined;
  readonly hostName?: string | undefined;
  readonly site?: string | undefined;
  readonly votes?: number | undefined;
  readonly priority?: number | undefined;
}

export function placeOf({ informer }: Deps, { site, hostName = '' }: PlacedMember): string | undefined {
  const host = informer.get({ kind: 'Host', namespace: 'default', name: hostName });
  return site ?? (host === null ? undefined : siteOfHost(host));
}

/** The site of the host with this address. */
function siteAt({ informer }: Deps, address: string | undefined): string | undefined {
  const host = informer
    .all('Host')
    .find(({ status }) => address !== undefined && status?.address === address);
  return host && siteOfHost(host);
}

/** A storage is in the site of its label, or else in that of the host that serves it. */
function siteOfStorage(deps: Deps, namespace: string, name: string): string | undefined {
  const storage = deps.informer.get({ kind: 'BackupStorage', namespace, name });
  if (storage === null) return undefined;
  const { spec } = storage;
  const server =
    spec.type === 'Filesystem'
      ? undefined
      : spec.type === 'SFTP'
        ? spec.host
        : URL.parse(spec.endpointUrl ?? '')?.hostname;
  return siteOf(storage.metadata) ?? siteAt(deps, server);
}

/** The part of a layout that all databases share. */
export type SharedLayout = Pick<SiteLayout, 'controlPlane' | 'stateBackups' | 'hasAlerts' | 'hasHeartbeat'>;

export async function sharedLayout(deps: Deps): Promise<SharedLayout> {
  const destinations = await listAll(deps.store, 'NotificationDestination');
  const schedules = await listAll(deps.store, 'StateSchedule');
  return {
    controlPlane: deps.site,
    stateBackups: schedules.map(({ spec }) => siteOfStorage(deps, spec.namespace, spec.storage)),
    hasAlerts: destinations.some(({ spec }) => spec.format !== 'heartbeat'),
    hasHeartbeat: destinations.some(({ spec }) => spec.format === 'heartbeat'),
  };
}

/**
 * What the loss of each site would cost a database. `members` replace those of the status, for a plan.
 * A member that is in no replica set configuration yet does not count.
 */
export function lossesOf(
  deps: Deps,
  shared: SharedLayout,
  { metadata, spec, status }: Database,
  members: readonly PlacedMember[] = status?.members ?? [],
): readonly SiteLoss[] {
  const configured = members.filter(
    ({ replicaSet, votes }) => replicaSet !== undefined && votes !== undefined,
  );
  const storages = spec.backup?.enabled ? destinationStorages(spec) : [];
  return siteLosses({
    ...shared,
    replicaSets: [...Map.groupBy(configured, ({ replicaSet }) => replicaSet).values()].map((set) =>
      set.map((member) => ({
        site: placeOf(deps, member),
        votes: member.votes ?? 0,
        priority: member.priority ?? 0,
      })),
    ),
    routers: members
      .filter(({ replicaSet, hostName }) => replicaSet === undefined && hostName !== undefined)
      .map((member) => placeOf(deps, member)),
    backups: storages.map((name) => siteOfStorage(deps, metadata.namespace, name)),
  });
}
