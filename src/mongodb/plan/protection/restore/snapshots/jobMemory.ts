/** Whether restic and a temporary mongod fit beside the running members. */

import { type Bytes, formatBytes, MIB } from '../../../../../base/units.ts';
import { JOB_MEMORY } from '../../../../../protocol/recovery.ts';
import type { MemberView } from '../../../core/interpret.ts';
import { volumeFreeBytes } from '../../../core/outsideData.ts';
import type { PlannerInput } from '../../../core/planner.ts';

/** A mongod on an empty directory. */
const IDLE_MEMBER: Bytes = 150 * MIB;
/** Enough to replay documents of 16 MiB. The current data is deleted first only if that frees as much. */
const SURE_MEMORY: Bytes = 450 * MIB;
/** A suggested amount is a multiple of this. */
const SUGGESTION_STEP: Bytes = 128 * MIB;

export const neighbours = ({ all }: PlannerInput, { member }: MemberView): readonly MemberView[] =>
  all.filter((other) => other.member.host === member.host);

export const freeSpace = (view: MemberView): Bytes => volumeFreeBytes(view) ?? Number.POSITIVE_INFINITY;

/** The memory that a member has for a job; unlimited if that is unknown. */
export const availableMemory = ({ facts }: MemberView): Bytes =>
  facts?.memory?.availableBytes ?? Number.POSITIVE_INFINITY;

/** A running job uses the memory only for now, and the agent ends a job that takes too much. */
export const hasMemory = (input: PlannerInput, view: MemberView, needed: Bytes): boolean =>
  availableMemory(view) >= needed ||
  neighbours(input, view).some(({ facts }) => facts?.recoveries?.some(({ state }) => state === 'running'));

/** After the members on its host have restarted without their data. */
export const hasMemoryAlone = (input: PlannerInput, view: MemberView): boolean =>
  neighbours(input, view).reduce(
    (sum, { facts }) => sum + Math.max(0, (facts?.memory?.memberBytes ?? 0) - IDLE_MEMBER),
    availableMemory(view),
  ) >= SURE_MEMORY;

/** How many members on this member's host may run a job at the same time. */
export const jobsAtOnce = (view: MemberView): number =>
  Math.max(1, Math.floor(availableMemory(view) / JOB_MEMORY.normal));

export const memoryShortage = (view: MemberView, needed: Bytes): string =>
  `${view.member.name} has ${formatBytes(availableMemory(view))} of memory available and needs about ${formatBytes(needed)} for a temporary mongod`;

export function memoryRemedy({ observed }: PlannerInput, { member, facts }: MemberView): string {
  const { limitBytes, availableBytes = 0 } = facts?.memory ?? {};
  if (limitBytes === undefined) return `free or add memory on host ${member.host}`;
  const needed = limitBytes + Math.max(SUGGESTION_STEP, SURE_MEMORY - availableBytes);
  const limit = `${(Math.ceil(needed / SUGGESTION_STEP) * SUGGESTION_STEP) / MIB}Mi`;
  return observed.capabilities.externalRuntimes
    ? `raise the memory limit of the pods (spec.podSpec.memory) to ${limit} or more`
    : `raise the memory limit of ${member.host} to ${limit} or more`;
}

/** For a job that its agent has ended to protect the member. */
export const withMemoryRemedy = (input: PlannerInput, view: MemberView, reason: string): string =>
  `${reason}; ${memoryRemedy(input, view)}, or restore into a new database with belay restore clone or spec.dataSource`;
