/** The advisories of one database with their descriptions. Its status has only their ids. Pure. */
import type { AdvisoryRow } from '../../../api/fleet.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import type { BuildCatalog } from '../../../model/mongodb/buildCatalog.ts';
import { faultsOf } from '../../../model/mongodb/faults.ts';
import { patchedVersion } from '../../../model/mongodb/patchVersions.ts';
import { knownStatus } from '../../../mongodb/plan/status/status.ts';

export function advisoriesOf(
  database: StoredObject<'MongoDB'>,
  catalog: BuildCatalog,
): readonly AdvisoryRow[] {
  const { spec } = database;
  const status = knownStatus(database.status);
  if (status === null || isWatched(database)) return [];
  // A member that is down reports no version.
  const wanted = patchedVersion(spec.version, status.patch?.version);
  const versions = new Set(status.members.map(({ version = wanted }) => version));
  const faults = [...versions].flatMap((version) =>
    faultsOf(catalog, version, spec.type === 'ShardedCluster'),
  );
  return [...new Map(faults.map((fault) => [fault.id, fault])).values()]
    .sort((a, b) => Number(a.kind === 'other') - Number(b.kind === 'other'))
    .map(({ id, kind, summary, source, fixedIn }) => ({
      id,
      kind,
      summary,
      source,
      ...(fixedIn !== undefined && { fixedIn }),
      acknowledged: spec.maintenance.acknowledgedAdvisories?.includes(id) === true,
    }));
}
