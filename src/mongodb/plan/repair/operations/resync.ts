import { type Bytes, formatBytes, formatList } from '../../../../base/units.ts';
import { isAdoptionAt, isBackupsOnly, isTakingOver } from '../../core/activity/adoption.ts';
import { syncPercent } from '../../core/activity/seeding.ts';
import { findView } from '../../core/cluster.ts';
import { hasDamagedFiles, isDamaged, mayHoldOnlyCopy, setMembers } from '../../core/damage.ts';
import {
  configOf,
  configRowOf,
  isHealthy,
  isOnlyElectable,
  type MemberView,
  majority,
  primaryOf,
  quorumOf,
} from '../../core/interpret.ts';
import { ended, type OperationRule } from '../../core/operations/rule.ts';
import { switchRefusal, volumeFreeBytes, volumeUsedBytes } from '../../core/outsideData.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { isBeingReplaced, isRouter } from '../../core/topology.ts';
import { withDamage } from '../damage.ts';
import { removalObstacle } from './replace.ts';

/** Resync: the membership and repair planners act on `MemberState.resync`. */
export const RESYNC: OperationRule<'Resync'> = {
  refuse: (input, { spec }) => {
    const view = findView(input, spec.member);
    if (view === undefined) return `member ${spec.member} does not exist`;
    return (
      rebuildRefusal(input, view) ??
      outsideRefusal(input, view) ??
      (spec.discardData ? null : lackOfSpace(input, view))
    );
  },
  waitFor: (input, { spec }) => rebuildObstacle(input, spec.member),
  kind: (input, { spec }) => {
    const view = findView(input, spec.member);
    return view !== undefined && view.member.resync?.phase !== 'leaving' && isDamaged(input, view)
      ? 'Repair'
      : 'Resync';
  },
  begin: (input, { uid, spec }) => {
    const { member } = findView(input, spec.member) as MemberView;
    const resync = { id: uid, phase: 'leaving', discardData: spec.discardData === true } as const;
    return {
      members: [member.name],
      work: { kind: 'Resync' },
      state: withDamage(input.state, member, 'resync', resync),
    };
  },
  progress: (input, { uid, members }) => {
    const [name = ''] = members;
    const view = findView(input, name);
    const resync = view?.member.resync;
    if (view === undefined || isLeaving(input, view) || (resync !== undefined && resync.id !== uid))
      return ended('Cancelled', `another repair of ${name} has taken over`);
    if (resync === undefined) return { completed: members, ...ended('Succeeded', `${name} was resynced`) };
    return { current: name, percent: syncPercent(view) };
  },
  cancel: (input, { members: [name = ''] }) => {
    const view = findView(input, name);
    if (view === undefined) return input.state;
    return view.member.resync?.phase === 'leaving' && configRowOf(view, input.all) !== null
      ? withDamage(input.state, view.member, 'resync', undefined)
      : `${name} may have left the replica set, so the resync must finish`;
  },
};

/** Why the member's data cannot be copied from its peers yet. */
export function rebuildObstacle(input: PlannerInput, member: string): string | null {
  const view = findView(input, member);
  if (view === undefined) return null;
  // A takeover removes the member when that is safe.
  return isTakingOver(input.state) && isDamaged(input, view) ? null : removalObstacle(input, view.member);
}

const isLeaving = ({ state }: PlannerInput, { member }: MemberView): boolean =>
  member.stage === 'removing' || member.lost === true || isBeingReplaced(state, member);

/** Why the member's data cannot be copied from its peers. */
export function rebuildRefusal(input: PlannerInput, view: MemberView): string | null {
  const { member } = view;
  const { name } = member;
  if (isRouter(member)) return `${name} is a router and has no data`;
  if (isLeaving(input, view)) return `${name} is being replaced or removed`;
  if (isAdoptionAt(input.state, 'Aborting', 'Aborted'))
    return `${name} is not needed, because the adoption is aborted`;
  if (isBackupsOnly(input.state) || (isTakingOver(input.state) && isDamaged(input, view))) return null;
  const members = setMembers(input, member);
  if (members.length === 1)
    return `${name} is the only member, so there is nothing to copy from; restore a backup`;
  const isNeeded =
    isHealthy(view, members) && !hasDamagedFiles(member) && configRowOf(view, members)?.votes === 1;
  if (isNeeded && quorumOf(members).voters === 2)
    return `${name} is healthy and one of only two voting members; repair the other members first`;
  const others = members.filter((other) => other !== view && configRowOf(other, members)?.votes === 1);
  const damaged = others.filter((other) => hasDamagedFiles(other.member)).map((other) => other.member.name);
  if (isNeeded && damaged.length > 0 && others.length - damaged.length < majority(others.length))
    return `without ${name}, the majority would depend on the damaged files of ${formatList(damaged)}; repair those first`;
  const [config, row] = [configOf(members), configRowOf(view, members)];
  return config !== null && row !== null && isOnlyElectable(config, row)
    ? `${name} is the only electable member; give another member a vote and a priority above 0 first`
    : null;
}

function copyBytes(input: PlannerInput, { member, facts }: MemberView): Bytes {
  const source = isBackupsOnly(input.state) ? facts : primaryOf(setMembers(input, member))?.facts;
  return source?.volume?.usedBytes ?? 0;
}

/** The copy goes to the volume, where deleting data that is on other disks makes no room. */
function outsideRefusal(input: PlannerInput, view: MemberView): string | null {
  if (view.facts?.volume?.outside === undefined) return null;
  const [needed, room] = [
    copyBytes(input, view),
    (volumeFreeBytes(view) ?? 0) + (volumeUsedBytes(view) ?? 0),
  ];
  if (room >= needed) return switchRefusal(view);
  return `the copy needs about ${formatBytes(needed)} on the volume of ${view.member.name}, which has room for ${formatBytes(room)}, and does not use the disks that its links or mount points lead to; add space, or replace the member`;
}

function lackOfSpace(input: PlannerInput, view: MemberView): string | null {
  const { member } = view;
  const needed = copyBytes(input, view);
  const free = volumeFreeBytes(view) ?? needed;
  return free >= needed
    ? null
    : `the copy needs about ${formatBytes(needed)}, and the disk of ${member.name} has ${formatBytes(free)} free; add space, or ${input.desired.kubernetes ? 'set spec.discardData' : 'pass --discard-data'} to delete the member's data first${mayHoldOnlyCopy(member) ? ', and lose the writes that only it has' : ''}`;
}
