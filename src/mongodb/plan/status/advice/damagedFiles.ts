/** The repairs that depend on what a member's files hold: damage, or the only copy of a write. */

import { capabilitiesOf } from '../../../../model/kinds/platforms.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { DamagedFile } from '../../../../protocol/integrity.ts';
import { mayHoldOnlyCopy, onlyCopyInVolume, setMembers } from '../../core/damage.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { MemberState } from '../../core/types.ts';

/** Another member's collections are intact. An initial sync reads only those, and builds the indexes again. */
export const hasIntactSource = (input: PlannerInput, member: MemberState): boolean =>
  setMembers(input, member).some(
    ({ member: { name, damagedFiles = [] }, database }) =>
      name !== member.name &&
      (database?.state === 'PRIMARY' || database?.state === 'SECONDARY') &&
      damagedFiles.every(({ index }) => index !== undefined),
  );

/** Dropping a collection or an index ends its damage. The index `_id_` cannot be dropped alone. */
function rebuild({ namespace, index }: DamagedFile): readonly Remedy[] {
  if (namespace === undefined || /^(admin|config|local)\./.test(namespace)) return [];
  if (index === undefined)
    return [manual(`get ${namespace} from a backup, or copy its readable documents, and then drop it`)];
  return index === '_id_'
    ? [manual(`copy the documents of ${namespace} to a new collection, and replace it with that copy`)]
    : [manual(`drop index ${index} of ${namespace}, and create it again`)];
}

/** The repairs that need no other member. */
export const rebuildsInPlace = ({ damagedFiles = [] }: MemberState): readonly Remedy[] =>
  damagedFiles.flatMap(rebuild);

export function resyncRemedy(member: MemberState): Remedy {
  const { name, damagedFiles } = member;
  const copy =
    damagedFiles === undefined
      ? `if the data of ${name} is damaged, copy it again from the other members`
      : `copy the data of ${name} again from the other members`;
  const kept = mayHoldOnlyCopy(member) ? ', and keep its old data, which may hold unreplicated writes' : '';
  return { action: 'ResyncMember', member: name, description: `${copy}${kept}` };
}

/** Only a host can keep files after their volume is deleted. */
export function replaceRemedy({ desired, observed }: PlannerInput, member: MemberState): Remedy {
  const { name } = member;
  const { externalRuntimes, volumesOnHostDisk } = capabilitiesOf(desired);
  const description = `if ${name} cannot recover, replace it${externalRuntimes ? ' and delete its volume' : ''}`;
  const remedy = { action: 'ReplaceMember', member: name, description } as const;
  if (volumesOnHostDisk || onlyCopyInVolume(observed, member) === null) return remedy;
  return {
    ...remedy,
    ...(externalRuntimes && { discardData: true }),
    description: `${description}, giving up the writes that only it has`,
    losesData: true,
  };
}
