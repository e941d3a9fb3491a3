/** What the agents of one replica set have measured of its majority writes. */
import { MINUTE, type Millis } from '../../../../base/units.ts';
import { capabilitiesOf } from '../../../../model/kinds/platforms.ts';
import type { MajorityWrites } from '../../../../protocol/writes.ts';
import { hasEnded, latestConfigOf, type MemberView, majority, primaryOf } from '../interpret.ts';
import { memberHost } from '../topology.ts';
import type { Desired } from '../types.ts';

/** Without a measurement, a secondary with this lag counts as acknowledging no write. */
export const STALLING_LAG: Millis = MINUTE;

/**
 * Whether a member's agent measures majority writes. A watched member has no agent, and so no service.
 * After a reconnect, the first report has no status yet.
 */
export const measuresWrites = (view: MemberView | null): boolean =>
  view?.database?.config != null && view.facts?.serviceId !== '';

/**
 * What the agents have measured of majority writes. Undefined if the measurements say nothing that the members' states do not.
 * The primary knows best whether writes wait. If it does not say, the secondaries have followed it through their heartbeats.
 */
export function measuredWrites(set: readonly MemberView[]): MajorityWrites | undefined {
  const primary = primaryOf(set);
  const reporters = set.filter(({ member, database }) => database?.majorityWrites && !member.excluded);
  if (reporters.length === 0) return undefined;
  const newestTerm = Math.max(
    ...set.map(({ member, database }) => (member.excluded ? 0 : (database?.term ?? 0))),
  );
  const followsEndedPrimary = ({ database }: MemberView): boolean =>
    set.some((view) => hasEnded(view) && memberHost(view.member) === database?.primary);
  const current = reporters.filter(
    (view) => view.database?.term === newestTerm && !followsEndedPrimary(view),
  );
  const find = (views: readonly MemberView[], kind: MajorityWrites['kind']): MajorityWrites | undefined =>
    views.map(({ database }) => database?.majorityWrites).find((writes) => writes?.kind === kind);
  return (
    find(primary !== null && measuresWrites(primary) ? [primary] : current, 'stalled') ??
    find(current, 'acknowledged')
  );
}

/**
 * The voters that may serve clients out of Belay's sight, if they are a majority; otherwise none. Their agents are silent, and their
 * heartbeats get no answer. A failed site looks the same as a control plane on the minority's side of a broken link.
 * This does not apply to pods and Zerops runtimes: a deleted one is as silent, and has no host that a user could declare lost.
 */
export function unseenMajority(desired: Desired, set: readonly MemberView[]): readonly string[] {
  if (capabilitiesOf(desired).schedulesMembers) return [];
  const config = set[0] && latestConfigOf(set[0], set);
  const voters = config?.members.filter(({ votes }) => votes === 1).map(({ host }) => host) ?? [];
  const isUnseen = ({ member, facts }: MemberView): boolean => {
    const host = memberHost(member) ?? '';
    if (facts !== null || member.lost || !voters.includes(host)) return false;
    const heartbeats = set.flatMap(
      ({ database }) => database?.peers.find((peer) => peer.host === host) ?? [],
    );
    return heartbeats.length > 0 && heartbeats.every(({ unanswered }) => unanswered);
  };
  const unseen = set.filter(isUnseen).map(({ member }) => member.name);
  return unseen.length >= majority(voters.length) ? unseen : [];
}
