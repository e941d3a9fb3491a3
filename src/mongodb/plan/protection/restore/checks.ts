/** Whether a backup fits a database. A restore would notice little of this itself, and only after it has dropped the old data. */

import { formatPosition, timestampOf } from '../../../../base/oplogPosition.ts';
import { formatCount, type Millis, SECOND } from '../../../../base/units.ts';
import { describeConflict } from '../../../../model/mongodb/collation.ts';
import { icuOf, memberWithOtherIcu } from '../../core/collation.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { groupsOf } from '../../core/topology.ts';
import type { Desired, State } from '../../core/types.ts';
import { precedes, uncertainTimeProblem } from '../backup/catalog/restorePoints.ts';
import { fileLayoutOf, layoutChanges } from '../backup/fileLayout.ts';
import { restoreMethodOf } from './methods.ts';
import { formatTime, selects, startOf } from './source.ts';
import { transformProblem } from './transform.ts';
import type { RestoreProblem, RestoreRequest, RestoreSource } from './types.ts';

type Request = Pick<
  RestoreRequest,
  'source' | 'time' | 'increment' | 'namespaces' | 'skipChecks' | 'transform'
>;

/** Why the backup cannot restore the requested data, whatever the database. */
export function sourceProblem(request: Request): string | null {
  const { source, time, increment, skipChecks } = request;
  if (source === null) return null;
  if ('unavailable' in source) return source.unavailable;
  if (increment !== undefined) return positionProblem(source, request);
  if (time === null || skipChecks) return null;
  return (
    restoreMethodOf(source).replayProblem?.(source) ?? clockProblem(source, time) ?? timeProblem(source, time)
  );
}

/** Checked at admission, and again until the restore begins. */
export function restoreProblems(request: Request, desired: Desired, state: State): readonly RestoreProblem[] {
  const { source, increment } = request;
  if (source === null) return [];
  if ('unavailable' in source) return [{ field: 'backup', message: source.unavailable }];
  const method = restoreMethodOf(source);
  const found = [
    ['backup', topologyProblem(source, desired) ?? layoutProblem(source, desired)],
    ['backup', method.versionProblem(source, desired, state)],
    [increment === undefined ? 'pointInTime' : 'oplogPosition', sourceProblem(request)],
    [
      'namespaces',
      request.namespaces.length === 0 ? null : method.selectionProblem(request, source, desired),
    ],
    ['transform', request.transform === undefined ? null : transformProblem(source)],
  ] as const;
  return found.flatMap(([field, message]) => (message === null ? [] : { field, message }));
}

function topologyProblem(source: RestoreSource, { name, sharded }: Desired): string | null {
  const shards = source.replicaSets.filter((set) => set.shardIndex !== null).length;
  const has = `backup ${source.name} has ${formatCount(shards, 'shard')}`;
  if (sharded === null)
    return shards === 0 ? null : `${has}, and ${name} is not sharded; restore it into a ShardedCluster`;
  if (shards === 0)
    return `backup ${source.name} is of a replica set, and ${name} is sharded; restore it into a ReplicaSet`;
  const fits =
    source.physical || source.snapshot ? sharded.shardCount === shards : sharded.shardCount >= shards;
  return fits
    ? null
    : `${has}, and ${name} has ${sharded.shardCount}; ${source.snapshot ? 'clone' : 'restore'} it into a database with shardCount ${shards}`;
}

/** A backup without a recorded layout is not checked. */
function layoutProblem(source: RestoreSource, desired: Desired): string | null {
  for (const { name, role, shardIndex, component } of groupsOf(desired)) {
    const recorded = source.replicaSets.find((set) => set.shardIndex === shardIndex)?.fileLayout;
    if (role === 'router' || recorded === undefined) continue;
    const changes = layoutChanges(recorded, fileLayoutOf(component.mongodConfig));
    if (changes.length > 0)
      return `${source.snapshot ? 'snapshot' : 'physical backup'} ${source.name} needs ${changes.join(' and ')} on ${name}; clone it into a new database with that additionalMongodConfig`;
  }
  return null;
}

function clockProblem({ uncertain = [], latest }: RestoreSource, time: Millis): string | null {
  const problem = uncertainTimeProblem(uncertain, time, latest !== undefined);
  return problem && `${formatTime(time)} cannot be restored: ${problem}`;
}

function timeProblem(
  { name, restoreTo, restorableUntil, rangeEndReason }: RestoreSource,
  time: Millis,
  field = 'pointInTime',
): string | null {
  const end = restorableUntil ?? restoreTo;
  if (rangeEndReason !== undefined && time > end)
    return `${formatTime(time)} is outside the range of backup ${name}, which ends at ${formatTime(end)}: ${rangeEndReason}; restore to an earlier time, or from a later backup`;
  if (restorableUntil === null || restorableUntil <= restoreTo)
    return `no oplog has been saved after backup ${name}; omit ${field} to restore to ${formatTime(restoreTo)}`;
  if (time > restoreTo && time <= restorableUntil) return null;
  return `${formatTime(time)} is outside the range of backup ${name}, ${formatTime(restoreTo + SECOND)} to ${formatTime(restorableUntil)}; choose a time in that range, or another backup`;
}

/** In the last second of a range that is still growing, the agents check the position. */
function positionProblem(source: RestoreSource, { time, increment, skipChecks }: Request): string | null {
  const { name, snapshot, latest, restorableUntil, rangeEndReason } = source;
  if (snapshot === undefined)
    return `backup ${name} is not a snapshot, and restores only to whole seconds; choose a snapshot, or use pointInTime (--time)`;
  if (time === null || skipChecks) return null;
  const [start, point] = [startOf(source), { time, increment }];
  if (!precedes(start, point) && time === start.time)
    return `snapshot ${name} was taken in the same second and may have later writes; choose an earlier snapshot`;
  if (latest !== undefined && precedes(start, point)) {
    const mayArrive = time === latest.time && rangeEndReason === undefined;
    if (mayArrive || timestampOf(point) <= timestampOf(latest)) return null;
    return `the range of snapshot ${name} ends at position ${formatPosition(timestampOf(latest))}${rangeEndReason ? `: ${rangeEndReason}` : ''}; choose that position or an earlier one`;
  }
  if (time === restorableUntil && rangeEndReason !== undefined)
    return `the range of snapshot ${name} ends in that second: ${rangeEndReason}; restore to the time ${formatTime(time)} instead`;
  return timeProblem(source, time, 'oplogPosition');
}

/** A selective restore passes if the backup names all its collated objects, and none is selected. */
export function collationProblems(
  input: PlannerInput,
  { source, namespaces }: Pick<Request, 'source' | 'namespaces'>,
): readonly RestoreProblem[] {
  if (source === null || 'unavailable' in source) return [];
  const use = source.settings?.collation;
  const unfit = memberWithOtherIcu(input, use);
  if (use === undefined || unfit === undefined) return [];
  if (
    use.count === use.objects.length &&
    !use.objects.some(({ namespace }) => selects(namespaces, namespace))
  )
    return [];
  const conflict = describeConflict(
    use,
    `${unfit.deployedVersion} of ${unfit.name}`,
    icuOf(input.observed, unfit),
  );
  return [
    {
      field: 'backup',
      message: `${conflict}; clone backup ${source.name} into a database with version ${source.version}, on hosts whose build has ICU ${use.icu}`,
    },
  ];
}
