/** The members whose hosts do not see a storage's marker file. */

import type { MemberView } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import { backupState } from './state.ts';

export const NOT_MOUNTED = 'StorageNotMounted';
/** The reason of a copy that leads to the files of another destination. */
export const SAME_LOCATION = 'SameLocation';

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
export function mountObstacle(
  input: PlannerInput,
  storage: string,
  members = input.all,
): ProblemDraft | null {
  const hosts = members.flatMap((view) =>
    lacksMarker(input, view, storage) ? (view.member.host ?? []) : [],
  );
  return hosts.length === 0
    ? null
    : {
        code: 'StorageMarkerMissing',
        subject: storage,
        message: notMountedText(
          [...new Set(hosts)],
          storage,
          input.observed.backup?.storages.get(storage)?.location ?? '',
        ),
      };
}
