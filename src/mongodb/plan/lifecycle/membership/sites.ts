/** Keeps each member's site up to date, and chooses the members to add and remove so that every site has its own. */

import { formatList } from '../../../../base/units.ts';
import { matchSlots, SITE_TAG, siteOf } from '../../../../model/kinds/sites.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import type { Decision } from '../../core/decisions.ts';
import { configOf, type MemberView } from '../../core/interpret.ts';
import { MAX_VOTERS } from '../../core/limits.ts';
import { blockedAt, type Planner, type PlannerInput, verdict } from '../../core/planner.ts';
import { type Group, groupsOf, isInUnknownSite, isRouter, processOf } from '../../core/topology.ts';
import type { DesiredMember, MemberState, State } from '../../core/types.ts';
import { votersOf } from './reconfiguration.ts';

/** The site that a member's host has newly been given, if the spec lacks it. That may be a typing error, so no member moves for it. */
function unlistedSite({ desired, observed }: PlannerInput, member: MemberState): string | undefined {
  const isListed = (site?: string): boolean => desired.sites?.some(({ name }) => name === site) === true;
  const site = siteOf(observed.hosts.find(({ name }) => name === member.host));
  return isListed(member.site) && !isListed(site) ? site : undefined;
}

/** A member keeps its last known site while its host names none, or an unlisted one. */
export function trackSites(input: PlannerInput): State {
  const { state, desired, observed } = input;
  const currentSite = (member: MemberState): string | undefined => {
    if (desired.sites === undefined) return member.host === null ? member.site : undefined;
    const group = groupsOf(desired).find(({ name }) => name === member.replicaSet);
    if (group?.pods !== undefined) return processOf(group, member)?.site ?? member.site;
    if (unlistedSite(input, member) !== undefined) return member.site;
    if (member.host !== null)
      return siteOf(observed.hosts.find(({ name }) => name === member.host)) ?? member.site;
    const isListed = desired.sites.some(({ name }) => name === member.site);
    return isListed || !isRouter(member) ? member.site : undefined;
  };
  if (state.members.every((member) => currentSite(member) === member.site)) return state;
  const members = state.members.map((member): MemberState => {
    const [{ site: _, ...rest }, site] = [member, currentSite(member)];
    return site === member.site ? member : site === undefined ? rest : { ...rest, site };
  });
  return { ...state, members };
}

export interface SiteChanges {
  /** The slots that need a new member. */
  readonly missing: readonly DesiredMember[];
  /** The members without a slot. */
  readonly surplus: readonly MemberState[];
}

/** `staying` is in the order in which members are kept. Nothing changes while a member's site is unknown, because its data may be in place. */
export function siteChanges({ component }: Group, staying: readonly MemberState[]): SiteChanges {
  if (staying.some(isInUnknownSite)) return { missing: [], surplus: [] };
  const { matched, missing } = matchSlots(
    component.members,
    staying.map(({ site }) => site),
  );
  return { missing, surplus: staying.filter((_, i) => matched[i] === undefined) };
}

const SERVING: readonly MemberState['stage'][] = ['active', 'reloading', 'upgrading'];

/**
 * The surplus members that may leave now. They wait until the new members vote, so that a move never lowers the number of votes or
 * copies. With seven voters, one has to make room for a new member that has caught up.
 */
export function removableMembers(
  surplus: readonly MemberState[],
  views: readonly MemberView[],
): readonly MemberState[] {
  const members = views.map(({ member }) => member);
  const isJoining = (m: MemberState): boolean => m.stage !== 'removing' && !SERVING.includes(m.stage);
  const joining = members.filter((m) => isJoining(m) && !surplus.includes(m));
  if (joining.length === 0) return surplus;
  const useless = surplus.filter((m) => m.lost || m.excluded || isJoining(m));
  const isFull = votersOf(configOf(views)?.members ?? []).length >= MAX_VOTERS;
  const needsRoom =
    isFull && joining.some((m) => m.caughtUpSince !== null) && members.every((m) => m.stage !== 'removing');
  return useless.length === 0 && needsRoom ? surplus.slice(-1) : useless;
}

function unlistedSiteBlocks(input: PlannerInput): readonly Decision[] {
  return input.state.members.flatMap((member) => {
    const { name, host, site } = member;
    const named = member.stage === 'removing' ? undefined : unlistedSite(input, member);
    return named === undefined
      ? []
      : blockedAt(
          { members: [name], cause: 'the site is unknown' },
          'SiteUnknown',
          `host ${host} names the site ${named}, which spec.sites lacks, so ${name} still counts for ${site}`,
          manual(`correct spec.failureDomains.${SITE_TAG} of ${host}, list that site, or replace ${name}`),
        );
  });
}

/** Blocks while a host of a member names no site, or has changed to an unlisted one. */
export const planUnknownSites: Planner = (input) => {
  const { state, desired } = input;
  const members = desired.sites ? state.members.filter((m) => isInUnknownSite(m) && !isRouter(m)) : [];
  if (members.length === 0) return verdict(unlistedSiteBlocks(input));
  const names = members.map(({ name }) => name);
  const places = desired.kubernetes
    ? names.map((name) => `the node of ${name}`)
    : members.flatMap(({ host }) => host ?? []);
  const shown = formatList([...new Set(places)].slice(0, 5));
  const fix = desired.kubernetes
    ? `give ${shown} the label topology.kubernetes.io/zone, and let the operator read nodes`
    : `set spec.failureDomains.${SITE_TAG} of ${shown}`;
  return verdict([
    blockedAt(
      { members: names, cause: 'the site is unknown' },
      'SiteUnknown',
      `spec.sites cannot be applied, because no site is known for ${shown}`,
      manual(fix),
    ),
  ]);
};
