/** Remembers which members have damaged files, and which may hold the only copy of a write. Both outlast the agent's reports. */

import { formatList } from '../../../base/units.ts';
import type { PeerFacts } from '../../../protocol/facts.ts';
import type { DamagedFile } from '../../../protocol/integrity.ts';
import { isGettingNewData, isGivingUpData } from '../core/activity/filling.ts';
import { setMembers } from '../core/damage.ts';
import type { Decision } from '../core/decisions.ts';
import { type MemberView, primaryOf } from '../core/interpret.ts';
import { memberBlocked, type Planner, type PlannerInput, recover, verdict } from '../core/planner.ts';
import { memberHost } from '../core/topology.ts';
import type { State } from '../core/types.ts';
import { withDamage } from './damage.ts';
import type { OplogEnd } from './types.ts';

export function trackIntegrity(input: PlannerInput): State {
  return input.all.reduce((state, view) => {
    const { member, facts } = view;
    const damagedFiles = facts === null ? member.damagedFiles : facts.damagedFiles;
    const next = withDamage(state, member, 'damagedFiles', damagedFiles);
    return withDamage(next, member, 'oplogEnd', oplogEndOf(input, view));
  }, input.state);
}

/**
 * A member whose last write is of the primary's term has nothing that the primary lacks. One that missed an election may, until
 * it has applied a write of the new term. Its state does not show that, because it is SECONDARY before its rollback begins.
 */
function oplogEndOf(input: PlannerInput, view: MemberView): OplogEnd | undefined {
  const { member, facts, database } = view;
  const { epoch: reported = 0, directory = member.oplogEnd?.directory ?? 0 } = facts?.data ?? {};
  // The member has yet to switch to that directory, or its volume went back in time.
  if (reported < (member.oplogEnd?.epoch ?? 0)) return member.oplogEnd;
  const known = member.oplogEnd?.directory === directory ? member.oplogEnd : undefined;
  if (isGettingNewData(member)) return known;
  const term = database?.appliedTerm ?? known?.term;
  if (term === undefined) return undefined;
  const epoch = database ? reported : known?.epoch;
  const end = { directory, ...(epoch ? { epoch } : {}), term };
  const primaryView = primaryOf(setMembers(input, member));
  const primary = primaryView?.database;
  if (primary?.term == null)
    return {
      ...known,
      ...end,
      ...(known?.primary && { primary: { until: input.now, ...known.primary } }),
    };
  if (primaryView?.member.name === member.name) return { ...end, primary: {} };
  const mayDiverge = term < primary.term && (known?.mayDiverge === true || isAbsent(view, primary.peers));
  return { ...end, ...(mayDiverge && { mayDiverge }) };
}

/** A member that steps down and leaves as planned is never absent, even if it has not reported the new term by then. */
function isAbsent({ member }: MemberView, peers: readonly PeerFacts[]): boolean {
  const peer = peers.find(({ host }) => host === memberHost(member));
  return peer === undefined ? member.excluded === true : peer.state !== 'SECONDARY';
}

function fileText({ file, namespace, index }: DamagedFile): string {
  if (namespace === undefined) return file;
  return `${index === undefined ? '' : `index ${index} of `}${namespace} (${file})`;
}

function damagedFilesBlock({ member: { name, damagedFiles } }: MemberView): Decision | null {
  if (damagedFiles === undefined) return null;
  const detail = `${name} has damaged data files: ${formatList(damagedFiles.map(fileText))}`;
  return memberBlocked(name, 'MemberDamaged', detail, recover(name));
}

/** A member with damaged files serves until it reads them again, so its health does not show them. */
export const planDamagedFiles: Planner = ({ desired, state, all }) => {
  if (desired.deleting !== null || desired.suspend) return null;
  const staying = all.filter(({ member }) => !isGivingUpData(state, member));
  return verdict(staying.map(damagedFilesBlock));
};
