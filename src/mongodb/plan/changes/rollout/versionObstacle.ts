import { seriesOf, upgradeStep } from '../../../../model/index.ts';
import { editSpec } from '../../../../model/remedies/remedy.ts';
import { isBackupsOnly } from '../../core/activity/adoption.ts';
import { upgradeHold } from '../../core/collation.ts';
import type { Decision } from '../../core/decisions.ts';
import { type MemberView, primaryOf } from '../../core/interpret.ts';
import { blocked, type PlannerInput, wait } from '../../core/planner.ts';
import { clusterFcv, newestRunOf, reportsNewestRun } from '../../core/versions.ts';

/**
 * An upgrade can be reverted if the FCV is unchanged and each member either runs the old series or has exited
 * without the new one ever serving its data. `unsure`: a member is still starting.
 */
function canRevert(
  wanted: string,
  fcv: string | null,
  members: readonly MemberView[],
): 'yes' | 'no' | 'unsure' {
  if (fcv !== seriesOf(wanted)) return 'no';
  let verdict: 'yes' | 'unsure' = 'yes';
  for (const view of members) {
    const { database, facts } = view;
    if (database !== null && upgradeStep(database.binaryVersion, wanted) === 'same') continue;
    const newest = reportsNewestRun(view) ? newestRunOf(view) : null;
    const never = database === null && newest !== null && upgradeStep(newest, wanted) === 'same';
    if (!never) return 'no';
    if (facts?.process.kind !== 'exited') verdict = 'unsure';
  }
  return verdict;
}

export function versionObstacle(input: PlannerInput, members: readonly MemberView[]): Decision | null {
  const obstacle = seriesObstacle(input, members) ?? upgradeHold(input, members);
  const member = members[0]?.member.name;
  if (obstacle?.kind !== 'blocked' || !isBackupsOnly(input.state) || member === undefined) return obstacle;
  // The owner may have gone further than the member's files can follow.
  const description = `if the replica set runs ${seriesOf(input.desired.version)}, replace ${member} with a member of that series`;
  const revert = editSpec('otherwise revert spec.version', 'spec.version');
  return { ...obstacle, advice: [{ action: 'ReplaceMember', member, description }, revert] };
}

/** Upgrades go one release series at a time, from the old series' FCV. Downgrades across series are refused. */
function seriesObstacle(input: PlannerInput, members: readonly MemberView[]): Decision | null {
  const { desired, state } = input;
  const other = members.find(({ member }) => (member.deployedVersion ?? desired.version) !== desired.version);
  if (!other?.member.deployedVersion) return null;
  const { deployedVersion: from, replicaSet, role } = other.member;
  const step = upgradeStep(from, desired.version);
  // A router has no FCV of its own.
  if (step === 'same' || role === 'router') return null;
  const primary = primaryOf(members);
  // Without a primary, use the last recorded FCV.
  const known = primary?.database?.featureCompatibilityVersion ?? null;
  const fcv = known ?? state.replicaSets.find((r) => r.name === replicaSet)?.fcv ?? null;
  const back = step === 'down' ? canRevert(desired.version, fcv, members) : 'no';
  if (back === 'yes') return null;
  if (back === 'unsure') {
    const detail = `${replicaSet} will be reverted to ${desired.version} after confirming that ${from} never started; if it did, the upgrade cannot be reverted`;
    return wait('ProcessStarting', detail);
  }
  if (step !== 'next') {
    const detail =
      step === 'down'
        ? `${from} → ${desired.version} is a downgrade to an older release series`
        : `${from} → ${desired.version} skips a release series`;
    return blocked(
      'VersionStep',
      detail,
      step === 'down'
        ? editSpec(
            `set spec.version back to ${from}: older binaries cannot use data files opened by ${seriesOf(from)}`,
            'spec.version',
          )
        : editSpec('revert spec.version, then upgrade one release series at a time', 'spec.version'),
    );
  }
  if (primary === null && fcv === null)
    return wait(
      'WaitingForPrimary',
      `${replicaSet} has no primary to read its feature compatibility version from`,
    );
  const series = seriesOf(from) ?? '';
  if (fcv === series) return null;
  // A new shard reports the cluster's FCV a few seconds late.
  if (role === 'shardServer' && clusterFcv(input.all, state) === series)
    return {
      ...wait(
        'WaitingForMembers',
        `${replicaSet} still reports feature compatibility version ${fcv}, but the cluster has ${series}`,
      ),
      remedy: { action: 'RaiseFCV', description: 'set the feature compatibility version again' },
    };
  return blocked(
    'FcvTooOld',
    `${desired.version} requires feature compatibility version ${series}, but the current value is ${fcv ?? 'unknown'}`,
    { action: 'RaiseFCV', description: 'raise it first' },
  );
}
