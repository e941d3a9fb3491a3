import type { MemberStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { ConfigMember } from '../../../protocol/facts.ts';

/** A member's entry in the replica set configuration, as its status shows it. */
export function settingsOf({
  votes,
  priority,
  hidden = false,
  secondaryDelaySecs = 0,
  tags = {},
}: ConfigMember): Partial<MemberStatus> {
  return {
    votes,
    priority,
    hidden,
    ...(secondaryDelaySecs > 0 ? { secondaryDelaySecs } : {}),
    ...(Object.keys(tags).length > 0 ? { tags } : {}),
  };
}
