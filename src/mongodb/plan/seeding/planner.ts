/**
 * Seeds an empty member from a snapshot:
 * 1. Outside the replica set, the member downloads the files and restarts on them.
 * 2. The membership planner adds it, hidden and without a vote.
 * 3. The primary makes a write. When the member has applied it, the seed ends and the member may get its vote.
 */

import { isGivingUpData } from '../core/activity/filling.ts';
import { downloadId, seedingWait } from '../core/activity/seeding.ts';
import { setMembers } from '../core/damage.ts';
import type { Decision } from '../core/decisions.ts';
import {
  configRowOf,
  isHealthy,
  isOutsideSet,
  lagOf,
  type MemberView,
  primaryOf,
} from '../core/interpret.ts';
import { actOn, backingOff, type Planner, type PlannerInput, verdict } from '../core/planner.ts';
import { pendingOf } from '../core/state.ts';
import { memberHost } from '../core/topology.ts';
import { emptyDirectory, nextEpoch } from '../protection/restore/memberData.ts';
import type { Seed, SeedingStep } from './types.ts';
import { downloadState, isDownloaded } from './update.ts';

export const planSeeding: Planner = (input) => verdict(input.all.map((view) => decide(input, view)));

function decide(input: PlannerInput, view: MemberView): Decision | null {
  const { name, seed, stage } = view.member;
  const step = nextStep(input, view);
  if (step === null) return seed && stage !== 'removing' ? seedingWait(input, view) : null;
  return backingOff(input, step.kind, name) ?? actOn(name, 'Seeding', step, describe(step, view));
}

function describe({ kind }: SeedingStep, { member: { initialSync } }: MemberView): string {
  switch (kind) {
    case 'downloadSnapshot':
      return `seed from snapshot ${initialSync?.backup}: ${initialSync?.reason}`;
    case 'cancelDownload':
      return 'remove the download of a snapshot';
    case 'startOnSnapshot':
      return "restart on the snapshot's files, outside the replica set";
    case 'discardSeed':
      return `fall back to initial sync: ${initialSync?.reason}`;
    case 'markOplog':
      return 'write a no-op on the primary';
    case 'confirmSeed':
      return 'check that the no-op has replicated';
  }
}

/** The guards repeat this on a fresh observation. */
export function nextStep(input: PlannerInput, view: MemberView): SeedingStep | null {
  const { state, desired } = input;
  const { member, facts } = view;
  const { name, seed } = member;
  const stale = facts?.recoveries?.find((job) => job.kind === 'seed' && job.requestId !== downloadId(member));
  if ((stale ?? seed) === undefined || desired.suspend || desired.deleting !== null) return null;
  if (facts === null || member.activated === null || pendingOf(state, name) !== null) return null;
  if (stale !== undefined) return { kind: 'cancelDownload', member: name, requestId: stale.requestId };
  return seed === undefined || isGivingUpData(state, member) ? null : seedStep(input, view, seed);
}

function seedStep(input: PlannerInput, view: MemberView, seed: Seed): SeedingStep | null {
  const { state } = input;
  const { member } = view;
  if (seed.phase === 'catchingUp') return proofStep(input, view, seed);
  const delivery = { member: member.name, configVersion: state.configVersion + 1 };
  if (seed.phase === 'discarding') {
    const data = {
      ...emptyDirectory(state, member, nextEpoch(input)),
      replaces: seed.directory,
      discard: true,
    };
    const lacksVote = isOutsideSet(input, member) || configRowOf(view, input.all)?.votes === 0;
    return lacksVote ? { kind: 'discardSeed', ...delivery, data } : null;
  }
  if (seed.phase === 'downloading' && !isDownloaded(view, seed))
    return downloadState(input, view, seed).kind === 'due'
      ? { kind: 'downloadSnapshot', member: member.name, requestId: downloadId(member) }
      : null;
  const data = { ...emptyDirectory(state, member, seed.directory), existing: true };
  return isOutsideSet(input, member) ? { kind: 'startOnSnapshot', ...delivery, data } : null;
}

/** A member is SECONDARY on its old files before it has found out whether it can continue from them. */
function proofStep(input: PlannerInput, view: MemberView, { mark }: Seed): SeedingStep | null {
  const { all, now } = input;
  const member = view.member.name;
  const leader = primaryOf(setMembers(input, view.member));
  const primary = leader && memberHost(leader.member);
  if (primary === null || view.database === null || configRowOf(view, all) === null) return null;
  if (mark === undefined) return { kind: 'markOplog', member, primary };
  const isDue = isHealthy(view, all) && (lagOf(view, all) ?? 0) <= Math.abs(now - mark.at);
  return isDue ? { kind: 'confirmSeed', member, mark: mark.ts } : null;
}
