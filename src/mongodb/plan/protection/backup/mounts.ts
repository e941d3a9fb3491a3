/** The members whose hosts do not see a storage's marker file. */
import type { MemberView } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { backupState } from './state.ts';
import type { Obstacle } from './types.ts';

export const NOT_MOUNTED = 'StorageNotMounted';

export const notMountedText = (hosts: readonly string[], storage: string, location: string): string =>
  `${hosts.length === 1 ? `host ${hosts[0]} does` : `hosts ${hosts.join(', ')} do`} not see the marker file of BackupStorage ${storage}; check that ${location.startsWith('/') ? 'it is mounted there' : 'its endpoint leads to the same bucket there'}`;

/** An agent watches the marker of a filesystem itself. Only the storage check looks into a bucket. */
function lacksMarker(
  { observed, state }: PlannerInput,
  { member, facts }: MemberView,
  name: string,
): boolean {
  const storage = observed.backup?.storages.get(name);
  if (storage === undefined || member.role === 'router' || facts === null) return false;
  const watched = backupState(state).storageMarkers?.some(({ path }) => path === storage.location);
  return watched && facts.backup?.unmounted !== undefined
    ? facts.backup.unmounted.includes(storage.location)
    : storage.hostsWithoutMarker?.includes(member.host ?? '') === true;
}

/** Names the hosts of those `members` that do not see the storage. */
export function mountObstacle(input: PlannerInput, storage: string, members = input.all): Obstacle | null {
  const hosts = members.flatMap((view) =>
    lacksMarker(input, view, storage) ? (view.member.host ?? []) : [],
  );
  return hosts.length === 0
    ? null
    : {
        reason: NOT_MOUNTED,
        message: notMountedText(
          [...new Set(hosts)],
          storage,
          input.observed.backup?.storages.get(storage)?.location ?? '',
        ),
      };
}

/** PBM may choose any member on which pbm-agent runs. */
export const pbmMountObstacle = (input: PlannerInput, storage: string): Obstacle | null =>
  mountObstacle(
    input,
    storage,
    input.all.filter(({ facts }) => facts?.backup?.agent === 'running'),
  );

/** One for each of the database's storages that some host does not see. */
export const mountObstacles = (input: PlannerInput): readonly Obstacle[] =>
  [...(input.observed.backup?.storages.keys() ?? [])].flatMap((name) => mountObstacle(input, name) ?? []);
