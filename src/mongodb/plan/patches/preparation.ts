/** What must hold before the first member is restarted for a patch release. */

import { PROBLEMS } from '../../../model/kinds/problemTable.ts';
import { editSpec, manual, type Remedy } from '../../../model/remedies/remedy.ts';
import { restartBlock } from '../changes/rollout/availability.ts';
import { preflightsNeeded } from '../changes/rollout/preflight.ts';
import { withVersion } from '../core/activity/patch.ts';
import { meetingOf } from '../core/activity/underWay.ts';
import { upgradeHold } from '../core/collation.ts';
import { isHealthy } from '../core/interpret.ts';
import { hasPendingChange, needsConfig } from '../core/pendingChange.ts';
import type { PlannerInput } from '../core/planner.ts';
import { isProblem } from '../core/problems.ts';
import type { Desired, Observed, State } from '../core/types.ts';
import { goodBackups } from '../protection/backup/catalog/backups.ts';
import { backupReports } from '../protection/backup/problems.ts';
import { proofSummary } from '../protection/proof/status.ts';

export interface Obstacle {
  readonly message: string;
  /** Present if the obstacle does not end by itself. */
  readonly remedies?: readonly Remedy[];
}

/** Why no patch can begin, apart from its delay and the maintenance windows. */
export function patchObstacle(input: PlannerInput): Obstacle | null {
  const work = otherWork(input);
  return work === null
    ? (interruption(input) ?? missingBackup(input) ?? missingProof(input))
    : { message: work };
}

function otherWork(input: PlannerInput): string | null {
  const { desired, state, all } = input;
  if (desired.deleting !== null) return 'the database is being deleted';
  if (desired.paused || desired.suspend) return `the database is ${desired.paused ? 'paused' : 'suspended'}`;
  const unhealthy = all.find((view) => !isHealthy(view, all))?.member.name;
  const outdated = state.members.find((member) => hasPendingChange(input, member))?.name;
  return (
    meetingOf(input, 'Patch').waitsFor?.text ??
    (unhealthy && `${unhealthy} is not healthy`) ??
    (outdated && `${outdated} has another change pending`) ??
    null
  );
}

/** A rollout that could not finish would leave the members on different builds. */
function interruption(input: PlannerInput): Obstacle | null {
  for (const view of input.all) {
    const block = restartBlock(input, view);
    if (block !== null)
      return { message: block.detail, remedies: block.advice.filter((advice) => 'action' in advice) };
  }
  return null;
}

function missingBackup(input: PlannerInput): Obstacle | null {
  if (input.desired.backup === undefined) return null;
  const problems = backupReports(input).filter(isProblem);
  const fault = problems.find(({ code }) => PROBLEMS[code].source === 'BackupReady');
  if (fault === undefined && goodBackups(input).length > 0) return null;
  const cause = fault ?? problems.find(({ code }) => code === 'NoBackup');
  return {
    message: `it needs a restorable backup${cause === undefined ? '' : `: ${cause.message}`}`,
    remedies: cause?.remedies ?? [],
  };
}

/** A failed proof has already made BackupReady False. A drill of the snapshot serves as its proof. */
function missingProof(input: PlannerInput): Obstacle | null {
  const proof = proofSummary(input);
  if (proof?.state !== 'Pending' && proof?.state !== 'NotProven') return null;
  const { backup, message } = proof;
  if (goodBackups(input).some(({ name, validated }) => name === backup && validated)) return null;
  const remedies: readonly Remedy[] = [
    { action: 'RunDrill', backup, description: 'prove the snapshot with a drill instead' },
    editSpec('to patch without a proof, set spec.backup.proof.enabled to false', 'spec.backup.proof.enabled'),
  ];
  return {
    message: `snapshot ${backup} is not proven: ${message}`,
    ...(proof.state === 'NotProven' && { remedies }),
  };
}

/** The spec whose build the hosts install and check. A change of the user's comes before a patch release. */
export function withReleaseToCheck(desired: Desired, state: State): Desired {
  const attempt = state.patch?.attempt;
  return attempt?.stage === 'Installing' && preflightsNeeded(state, desired).length === 0
    ? withVersion(desired, attempt.version)
    : desired;
}

const checksOf = ({ preflights = [] }: Observed, version: string): NonNullable<Observed['preflights']> =>
  preflights.filter((check) => check.version === version && check.only === undefined);

const collationHold = (input: PlannerInput, version: string): ReturnType<typeof upgradeHold> =>
  upgradeHold({ ...input, desired: withVersion(input.desired, version) }, input.all);

/** Every host has the release, and it accepts the members' options and data. */
export function isPrepared(input: PlannerInput, version: string): boolean {
  const passed = checksOf(input.observed, version).filter(({ facts }) => facts.kind === 'succeeded');
  return passed.length === input.state.members.length && collationHold(input, version) === null;
}

/** Why the release cannot run this database. An option that the user is just changing is not held against it. */
export function rejection(input: PlannerInput, version: string): string | null {
  const { state, observed } = input;
  const checks = checksOf(observed, version);
  for (const { member: name, facts } of checks) {
    if (facts.kind !== 'failed' || facts.code !== 'SnapshotRejected') continue;
    if (!state.members.some((member) => member.name === name && needsConfig(state, member)))
      return `it rejects the configuration of ${name}: ${facts.message}`;
  }
  // Without checks, the collations were read for another build.
  const hold = checks.length === 0 ? null : collationHold(input, version);
  return hold?.kind === 'blocked' ? hold.detail : null;
}

/** The installation has failed on a host, whose agent repeats it. */
export function installFailure({ observed }: PlannerInput, version: string): Obstacle | null {
  for (const { host, facts } of checksOf(observed, version))
    if (facts.kind === 'failed')
      return {
        message: `host ${host}: ${facts.message}`,
        remedies: [
          manual('repair the install source; the installation is retried'),
          { action: 'InstallVersion', version, description: 'install it on the host' },
        ],
      };
  return null;
}
