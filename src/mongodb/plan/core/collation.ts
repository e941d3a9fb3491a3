/** No member starts on a build that cannot open the collations in its data. */

import { distributionOf } from '../../../model/mongodb/catalog.ts';
import {
  BUNDLED_ICU,
  type CollationUse,
  condaIcu,
  conflictsWith,
  describeConflict,
  mergeUses,
  UNKNOWN_ICU,
} from '../../../model/mongodb/collation.ts';
import { editSpec, manual } from '../../../model/remedies/remedy.ts';
import type { Block, Decision } from './decisions.ts';
import type { MemberView } from './interpret.ts';
import { needsBinary } from './pendingChange.ts';
import { blockedAt, onHost, type PlannerInput, wait } from './planner.ts';
import { isBeingReplaced, isRouter } from './topology.ts';
import type { CollationReading, MemberState, Observed } from './types.ts';

/** Until a build is installed, its ICU is known only if all sources agree on it. */
export function icuOn({ icu }: Pick<Observed, 'icu'>, host: string | null, version: string | null): number {
  const builds = icu?.[host ?? ''];
  if (builds === undefined || version === null) return UNKNOWN_ICU;
  return builds[version] ?? (dependsOnSource(version) ? UNKNOWN_ICU : BUNDLED_ICU);
}

export const dependsOnSource = (version: string): boolean =>
  distributionOf(version) !== 'percona' && condaIcu(version) !== BUNDLED_ICU;

export const icuOf = (observed: Pick<Observed, 'icu'>, { host, deployedVersion }: MemberState): number =>
  icuOn(observed, host, deployedVersion);

/** The first member whose build cannot open these collations, because it has another ICU version. */
export const memberWithOtherIcu = (
  { state, observed }: PlannerInput,
  use: CollationUse | undefined,
): MemberState | undefined =>
  state.members.find(
    (member) => !isRouter(member) && !member.lost && conflictsWith(use, icuOf(observed, member)),
  );

/** A delayed member may still have an index that the primary has dropped, so the longest list of each replica set counts. */
function conflictIn(readings: readonly CollationReading[], icu: number): CollationUse | null {
  const bySet = new Map<string, CollationUse>();
  for (const { replicaSet, use } of readings)
    if (conflictsWith(use, icu) && use.count > (bySet.get(replicaSet)?.count ?? 0))
      bySet.set(replicaSet, use);
  return bySet.size === 0 ? null : [...bySet.values()].reduce(mergeUses);
}

function blockFor(
  input: PlannerInput,
  member: MemberState,
  version: string,
  readings: readonly CollationReading[],
): Block | null {
  const icu = icuOn(input.observed, member.host, version);
  const use = conflictIn(readings, icu);
  if (use === null) return null;
  const running = readings.find((reading) => conflictsWith(reading.use, icu))?.version;
  const where = onHost(input, member);
  const cause = describeConflict(use, version, icu);
  const steps = [
    use.objects.some(({ kind }) => kind === 'collection') &&
      "first copy each collection's documents to one without a collation, and copy them back at the end",
    'save the definitions of these objects, drop them, and create them again when all members run the new build',
    'until then, stop applications that create them or rely on a unique one',
  ];
  return blockedAt(
    { members: [member.name], cause },
    'IncompatibleCollation',
    running === version ? `${member.name}${where} was not started: ${cause}` : cause,
    running === version
      ? manual(
          `give ${member.name}${where} a build of ${version} with ICU ${use.icu}, from the same source as the other members'`,
        )
      : editSpec(`set spec.version to ${running}, or to another build with ICU ${use.icu}`, 'spec.version'),
    manual(steps.filter(Boolean).join('; ')),
  );
}

const awaitReading = (reading: CollationReading | undefined): Decision | null =>
  reading === undefined
    ? null
    : wait(
        'OperationRunning',
        `checking the collations of ${reading.member}: ${reading.pending ?? 'no member of its replica set is available'}`,
      );

/** Why a deployed member must not get its first config. A router or a new shard meets the data of every shard. */
export function startHold(input: PlannerInput, member: MemberState): Decision | null {
  const { observed, state, desired } = input;
  const joins = state.replicaSets.some(({ name, stage }) => name === member.replicaSet && stage === 'ready');
  const readings = (observed.collations ?? []).filter(
    ({ replicaSet }) => !joins || replicaSet === member.replicaSet,
  );
  const unread = readings.find(
    ({ pending, replicaSet }) =>
      pending && !readings.some((other) => other.replicaSet === replicaSet && other.use),
  );
  return blockFor(input, member, member.deployedVersion ?? desired.version, readings) ?? awaitReading(unread);
}

/** Why `members` must keep their binary. The whole database is checked, because an upgrade of its first group cannot be reverted. */
export function upgradeHold(input: PlannerInput, members: readonly MemberView[]): Decision | null {
  const { observed, desired, state } = input;
  const isDue = (member: MemberState): boolean =>
    needsBinary(input, member) && !isBeingReplaced(state, member);
  const due = members.filter(({ member }) => isDue(member));
  if (due.length === 0) return null;
  const readings = observed.collations ?? [];
  for (const member of state.members.filter(isDue)) {
    const block = blockFor(input, member, desired.version, readings);
    if (block !== null) return block;
  }
  const isUnread = ({ name }: MemberState): boolean =>
    readings.some(({ member, use }) => member === name && !use);
  // Another binary may be what repairs a member that is down.
  const allRun = due.every(({ database }) => database !== null);
  const unread = readings.find(
    ({ pending, replicaSet }) =>
      pending || (allRun && state.members.filter((m) => m.replicaSet === replicaSet).every(isUnread)),
  );
  return awaitReading(unread) ?? awaitBuildReport(input, due);
}

/** The reply to a preflight can overtake the report of the build that it has installed. */
function awaitBuildReport(input: PlannerInput, due: readonly MemberView[]): Decision | null {
  const { icu, preflights = [] } = input.observed;
  const { version } = input.desired;
  const late = preflights.find(
    ({ member, host, facts, only }) =>
      facts.kind === 'succeeded' &&
      only === undefined &&
      icu?.[host] !== undefined &&
      icu[host][version] === undefined &&
      due.some((view) => view.member.name === member && !isRouter(view.member)),
  );
  return late === undefined
    ? null
    : wait('OperationRunning', `inspecting MongoDB ${version} for ${late.member}`);
}
