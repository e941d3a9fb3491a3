/** The versions that a member has run and may run. */

import { compareSeries, seriesOf, upgradeStep } from '../../../model/index.ts';
import type { MemberRole } from '../../../protocol/goalConfig.ts';
import { type MemberView, primaryOf } from './interpret.ts';
import { membersIn } from './memberIndex.ts';
import type { Desired, MemberState, State } from './types.ts';

/**
 * The newest release series known to have run on the member's data, from the state, the agent and the running process.
 * Null for a router or if unknown; it does not prove that none has run.
 */
export function newestRunOf({ member, facts, database }: MemberView): string | null {
  if (member.role === 'router') return null;
  const known = [member.newestRun, facts?.newestRun, seriesOf(database?.binaryVersion ?? '')];
  return known.reduce<string | null>(
    (newest, series) => (series && (newest === null || compareSeries(series, newest) > 0) ? series : newest),
    null,
  );
}

/** The agent tracks the series that ran on the volume, including runs that the control plane missed. */
export const reportsNewestRun = ({ facts }: MemberView): boolean => typeof facts?.newestRun === 'string';

/**
 * The version for a new runtime. During an upgrade it is the old version while an earlier group still runs that: a
 * shard must not be newer than the config servers, nor a router newer than any mongod. The rollout upgrades it later.
 * Never chooses an old version if a newer series has run on the member's data.
 */
export function firstVersion({ version }: Desired, state: State, member: MemberState): string {
  const registered = new Set(state.replicaSets.filter((r) => r.registered).map((r) => r.name));
  const late = state.members.find(
    (m) =>
      BEFORE[member.role].includes(m.role) &&
      // Routers do not connect to an unregistered shard, and its version may be too old for them.
      (m.role !== 'shardServer' || registered.has(m.replicaSet)) &&
      // A member being removed is not upgraded, but routers connect to it until it has left its shard.
      (m.stage !== 'removing' || m.role === 'shardServer') &&
      m.deployedVersion !== null &&
      m.deployedVersion !== version,
  );
  const older = late?.deployedVersion ?? null;
  const { newestRun } = member;
  const tooOld = older !== null && newestRun !== undefined && upgradeStep(newestRun, older) === 'down';
  return older === null || tooOld ? version : older;
}

/** The roles that are upgraded before each role. */
const BEFORE: Readonly<Record<MemberRole, readonly MemberRole[]>> = {
  replicaSet: [],
  configServer: [],
  shardServer: ['configServer'],
  router: ['configServer', 'shardServer'],
};

/** The feature compatibility version that the primary reports. */
export const fcvOf = (all: readonly MemberView[], set: string): string | null =>
  primaryOf(membersIn(all, set))?.database?.featureCompatibilityVersion ?? null;

/** The config servers' current or last known FCV. */
export function clusterFcv(
  all: readonly MemberView[],
  { replicaSets }: Pick<State, 'replicaSets'>,
): string | null {
  const config = replicaSets.find((r) => r.role === 'configServer');
  return config === undefined ? null : (fcvOf(all, config.name) ?? config.fcv ?? null);
}
