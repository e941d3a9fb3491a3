/** Decides which members have room to prepare a snapshot's data, and what happens to the current data. */

import { err, ok, type Result } from '../../../base/result.ts';
import { type Bytes, formatBytes, MIB } from '../../../base/units.ts';
import { lacks } from '../../../protocol/features.ts';
import { type MemberView, majority } from '../interpret.ts';
import type { PlannerInput } from '../planner.ts';
import type { RestoreProblem } from './checks.ts';
import { canPrepare, preparationOf } from './preparation.ts';
import { awaitsClone, damageOf } from './state.ts';
import type { RestoreMethod, RestoreRequest, RestoreSource } from './types.ts';

/** The journal and the replayed oplog, and what the running member needs in the meantime. */
const SPACE_MARGIN: Bytes = 700 * MIB;

const neighbours = ({ all }: PlannerInput, { member }: MemberView): readonly MemberView[] =>
  all.filter((other) => other.member.host === member.host);

/** For all members on this member's host. */
const spaceNeeded = (input: PlannerInput, view: MemberView, { snapshot }: RestoreSource): Bytes =>
  neighbours(input, view).length * ((snapshot?.filesBytes ?? 0) + SPACE_MARGIN);

const freeSpace = ({ facts }: MemberView): Bytes => facts?.volume?.freeBytes ?? Number.POSITIVE_INFINITY;

export const membersWithRoom = (input: PlannerInput, source: RestoreSource): readonly MemberView[] =>
  input.all.filter((view) => canPrepare(view) && freeSpace(view) >= spaceNeeded(input, view, source));

/** `noBackup` says why no safety backup can be taken. */
export function snapshotMethod(
  input: PlannerInput,
  { uid, previousData, skipChecks }: RestoreRequest,
  source: RestoreSource,
  noBackup: string | null,
): Result<RestoreMethod, RestoreProblem> {
  const { state, all } = input;
  const outdated = all.find(({ facts }) => lacks(facts, 'recoveryJobs'))?.member;
  if (outdated !== undefined)
    return err({
      field: 'backup',
      message: `the agent on ${outdated.host} cannot restore snapshots; upgrade it, or restore a logical backup`,
    });
  // The preparation itself uses up the space.
  const { keeps: chosen, before } = preparationOf(state, uid)?.request ?? {};
  if (chosen !== undefined && before !== undefined) return ok({ switches: true, keeps: chosen, before });
  const worthless = awaitsClone(state) || damageOf(state)?.namespaces.length === 0;
  if (previousData === 'Backup' && noBackup !== null)
    return err({
      field: 'previousData',
      message: `${noBackup}; to set the current data aside instead, set previousData to Keep (--previous-data keep)`,
    });
  const keeps = previousData === 'Backup' ? 'backup' : awaitsClone(state) ? 'nothing' : 'directories';
  const able = all.filter(canPrepare);
  const roomy = membersWithRoom(input, source);
  const cramped = able.filter((view) => !roomy.includes(view));
  const [first] = cramped;
  if (first === undefined || roomy.length >= majority(able.length))
    return ok({ switches: true, keeps, before: able.length === 0 ? 'nothing' : 'prepare' });
  const shortage = `the disk of ${first.member.name} has ${formatBytes(freeSpace(first))} free and needs about ${formatBytes(spaceNeeded(input, first, source))} for snapshot ${source.name}`;
  // An agent that has not measured its data yet gets the benefit of the doubt.
  const fitsAlone = (view: MemberView): boolean =>
    neighbours(input, view).reduce(
      (sum, { facts }) => sum + (facts?.volume?.usedBytes ?? Number.POSITIVE_INFINITY),
      freeSpace(view),
    ) >= spaceNeeded(input, view, source);
  if (!able.some(fitsAlone))
    return err({
      field: 'backup',
      message: `${shortage}, which is more than deleting its data would free; free or add disk space`,
    });
  if (keeps === 'backup' || previousData === 'Discard' || worthless)
    return ok({
      switches: true,
      keeps: keeps === 'backup' ? keeps : 'nothing',
      before: skipChecks ? 'nothing' : 'check',
    });
  return err({
    field: 'previousData',
    message: `${shortage}; free or add disk space, or let the restore delete the current data first, with ${noBackup === null ? 'a safety backup (--previous-data backup) or ' : ''}no way back (--previous-data discard)`,
  });
}
