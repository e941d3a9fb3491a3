/** Looks in the oplog archives for writes that the lost members have made, or still make, without the survivors. */

import type { DatabaseFailover, ReplicaSetFailover } from '../../../api/sites.ts';
import { pause } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { listOwnFolders } from '../../../mongodb/effects/protection/backup/catalog/imports.ts';
import type { PlannerInput } from '../../../mongodb/plan/core/planner.ts';
import { destinationNames } from '../../../mongodb/plan/protection/backup/destinations.ts';
import type { ApiDeps } from '../../deps.ts';

type Deps = Pick<ApiDeps, 'storages' | 'clock'>;
type Signs = Pick<DatabaseFailover, 'stillWriting' | 'notes'>;

/** A storage in the lost site must not hold up the failover. */
const LISTING_LIMIT: Millis = 10 * SECOND;
const LONGEST_WATCH: Millis = MINUTE;
const UPLOAD_MARGIN: Millis = 3 * SECOND;
const POLL: Millis = 2 * SECOND;

/** For each forced replica set, how far the archive reaches beyond the survivors' last write. Both times are those of the oplog. */
async function leadsOn(
  { storages }: Deps,
  { desired, state }: PlannerInput,
  name: string,
  forced: readonly ReplicaSetFailover[],
): Promise<readonly Millis[]> {
  const folders = await listOwnFolders({ storages, desired, state }, name, LISTING_LIMIT);
  const archives = folders.map(({ archiveRanges }) => archiveRanges).filter((each) => each !== undefined);
  if (archives.length === 0) throw new Error('it has no archive of the database');
  return forced.map(({ name: set, risk }) => {
    const ends = archives.flatMap((ranges) => ranges[set] ?? []).map(({ end }) => end);
    return Math.max(0, Math.max(...ends) - Date.parse(risk?.lastWriteAt ?? ''));
  });
}

/** A primary with writes uploads at every interval. An archive that has stayed behind the survivors for longer needs no watching. */
async function watch(
  deps: Deps,
  scene: PlannerInput,
  storage: string,
  forced: readonly ReplicaSetFailover[],
): Promise<Signs> {
  const { clock } = deps;
  const period = Math.min(
    LONGEST_WATCH,
    1.5 * (scene.desired.backup?.continuous?.interval ?? 0) + UPLOAD_MARGIN,
  );
  const first = await leadsOn(deps, scene, storage, forced);
  const mayWrite = forced.some(
    ({ risk }, index) => risk?.missingMajority && (first[index] || risk.seconds * SECOND < period),
  );
  const grown = (leads: readonly Millis[]): readonly ReplicaSetFailover[] =>
    forced.filter((_, index) => leads[index]! > first[index]!);
  let last = first;
  for (const end = clock.now() + period; mayWrite && grown(last).length === 0 && clock.now() < end;) {
    await pause(clock, POLL);
    last = await leadsOn(deps, scene, storage, forced);
  }
  const place = (set: string): string => `the archive of ${set} on BackupStorage ${storage}`;
  return {
    stillWriting: grown(last).map(({ name }) => `${place(name)} is still growing`),
    notes: forced.flatMap(({ name }, index) =>
      last[index] ? `${place(name)} reaches ${last[index] / SECOND} s further than the survivors` : [],
    ),
  };
}

export async function watchArchives(
  deps: Deps,
  scene: PlannerInput,
  replicaSets: readonly ReplicaSetFailover[],
): Promise<Signs> {
  const forced = replicaSets.filter(({ action }) => action === 'Force');
  if (forced.length === 0) return { stillWriting: [], notes: [] };
  if (scene.desired.backup?.continuous === undefined)
    return {
      stillWriting: [],
      notes: ['without a recovery window, nothing shows whether the site still writes'],
    };
  const signs = await Promise.all(
    destinationNames(scene).map((storage) =>
      watch(deps, scene, storage, forced).catch((error: unknown) => ({
        stillWriting: [],
        notes: [
          `BackupStorage ${storage} does not show whether the site still writes: ${asBelayError(error).message}`,
        ],
      })),
    ),
  );
  return {
    stillWriting: signs.flatMap((each) => each.stillWriting),
    notes: signs.flatMap((each) => each.notes),
  };
}
