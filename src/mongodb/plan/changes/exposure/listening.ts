/** Compares the addresses that members on hosts listen on with their declared ones. */
import type { MemberView } from '../../core/interpret.ts';

export const listensWidely = ({ facts }: MemberView): boolean =>
  (facts?.listening?.undeclared.length ?? 0) > 0;

export const undeclaredText = (views: readonly MemberView[]): string =>
  views
    .map(({ member, facts }) => `${member.name} also listens on ${facts?.listening?.undeclared.join(', ')}`)
    .join('; ');

/** Whether the member's declared address is on none of its host's interfaces. */
export const listensElsewhere = ({ facts }: MemberView): boolean => facts?.listening?.instead !== undefined;

export function elsewhereText({ member, facts }: MemberView): string {
  const addresses = facts?.listening?.instead?.join(', ') || 'loopback only';
  return `${member.nextAddress ?? member.address} is on no interface of host ${member.host}, so ${member.name} listens on ${addresses}`;
}
