/** Keeps a surplus member that may hold the only copy of a write, where the deletion of its volume would lose it. */

import { capabilitiesOf } from '../../../../model/kinds/platforms.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import { mayHoldOnlyCopy } from '../../core/damage.ts';
import type { Decision } from '../../core/decisions.ts';
import { ended, type OperationRule } from '../../core/operations/rule.ts';
import { memberBlocked, type PlannerInput } from '../../core/planner.ts';
import { withMember } from '../../core/state.ts';
import type { MemberState } from '../../core/types.ts';

/** A host preserves such files when it deletes a volume, and Kubernetes keeps the claim. */
export function membersAwaitingConsent({ desired, state }: PlannerInput): readonly MemberState[] {
  const { volumesOnHostDisk, externalRuntimes } = capabilitiesOf(desired);
  if (volumesOnHostDisk || externalRuntimes) return [];
  return state.members
    .filter(({ stage, volumeId, lossAccepted }) => stage === 'removing' && volumeId !== null && !lossAccepted)
    .filter(mayHoldOnlyCopy);
}

/** The runtime stays too, because the files can be copied only from there. */
export function awaitConsent(input: PlannerInput, { name }: MemberState): readonly Decision[] | null {
  if (!membersAwaitingConsent(input).some((member) => member.name === name)) return null;
  return [
    memberBlocked(
      name,
      'UnreplicatedWrites',
      `${name} has left its replica set, but is not deleted: it missed an election, so its volume may hold writes that no other member has`,
      manual(`if you need those writes, copy the data directory of ${name} first`),
      { action: 'AcceptDataLoss', description: `delete ${name} with its volume` },
    ),
  ];
}

/** AcceptDataLoss, while such members wait. */
export const ACCEPT_VOLUME_LOSS: OperationRule = {
  kind: () => 'AcceptMemberLoss',
  begin: (input) => ({
    work: { kind: 'AcceptDataLoss' },
    state: membersAwaitingConsent(input).reduce(
      (state, { name }) => withMember(state, name, { lossAccepted: true }),
      input.state,
    ),
  }),
  progress: () => ended('Succeeded', 'the database continues with its current data'),
};
