import type { Desired, MemberState } from '../../core/types.ts';

/** The names by which peers and clients reach a member. Its certificate, issued or supplied, must cover all of them. */
export function requiredNames(_desired: Desired, member: MemberState): readonly string[] {
  return [...(member.address === null ? [] : [member.address]), ...(member.publicNames ?? [])];
}
