/** Decides whether a member's pending config can be applied without a restart. */

import { flattenConfig, managedKey } from '../../../../model/mongodb/managedKeys.ts';
import { type SettingsChange, settingsChange } from '../../../../model/mongodb/runtimeSettings.ts';
import type { Loose } from '../../../../model/schema/paths.ts';
import { RESTART_REQUIRED, SETTING_REFUSED } from '../../../../protocol/settings.ts';
import type { Cluster } from '../../core/cluster.ts';
import { formatConfigHash, parseConfigHash, stable } from '../../core/configHash.ts';
import { goalHash, restartToken } from '../../core/configInputs.ts';
import {
  hasEnded,
  hasUnacknowledgedConfig,
  type MemberView,
  runsAssignedConfig,
  views,
} from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { pendingOf, retryOf } from '../../core/state.ts';
import type { MemberState, RetryState, State } from '../../core/types.ts';

/** The difference between the member's options and the goal's; null if anything else differs too. */
export function optionsChange(state: State, member: MemberState): SettingsChange | null {
  const { activated, deployedVersion } = member;
  if (activated === null || state.goal === null || deployedVersion === null) return null;
  const [from, to] = [activated.configHash, goalHash(state.goal, member)].map(parseConfigHash);
  if (!from || !to) return null;
  const [before, after] = [from.config, to.config];
  const same = formatConfigHash({ ...from, config: after }) === formatConfigHash(to);
  if (!same || activated.restartToken !== restartToken(state, member)) return null;
  // Options that Belay manages, such as the authentication mechanisms, need a restart.
  const change = settingsChange(before, after, deployedVersion);
  return stable(managedOptions(before)) === stable(managedOptions(after)) ? change : null;
}

const managedOptions = (config: Loose): unknown =>
  Object.fromEntries(flattenConfig(config).filter(([key]) => managedKey(key) !== undefined));

const isOutdated = (state: State, member: MemberState): boolean =>
  hasUnacknowledgedConfig(member) ||
  (state.goal !== null && member.activated?.configHash !== goalHash(state.goal, member));

export const settingsRetry = (state: State, { name }: MemberState): RetryState | null =>
  retryOf(state, 'applySettings', name);

const hasFailed = (view: MemberView): boolean => hasEnded(view) || view.facts?.configError != null;

function isSettable({ state, desired }: Cluster, view: MemberView): boolean {
  const { member } = view;
  return (
    member.stage === 'active' &&
    view.observed?.facts != null &&
    isOutdated(state, member) &&
    member.deployedVersion === desired.version &&
    pendingOf(state, member.name) === null &&
    settingsRetry(state, member)?.code !== RESTART_REQUIRED &&
    optionsChange(state, member)?.restart.length === 0
  );
}

/**
 * The member's change is left to `planSettings`. A member that is down gets a new configuration file from the rollout,
 * but only after the running members have shown that the server accepts the values.
 */
export function needsSettings(cluster: Cluster, view: MemberView): boolean {
  if (!isSettable(cluster, view)) return false;
  if (!hasFailed(view)) return true;
  return views(cluster.state, cluster.observed).some(
    (other) =>
      other.member.replicaSet === view.member.replicaSet &&
      runsAssignedConfig(other) &&
      isSettable(cluster, other) &&
      (settingsRetry(cluster.state, other.member)?.code ?? SETTING_REFUSED) === SETTING_REFUSED,
  );
}

/** Why new options restart this running member, as a suffix for the plan; empty if other things change too. */
export function restartCause(state: State, view: MemberView): string {
  const change = optionsChange(state, view.member);
  const retry = settingsRetry(state, view.member);
  if (change === null || hasFailed(view)) return '';
  if (change.restart.length > 0)
    return `; ${change.restart.join(', ')} ${change.restart.length === 1 ? 'needs' : 'need'} a restart`;
  return retry?.code === RESTART_REQUIRED ? `; ${retry.message}` : '';
}

/** A failure counts only for the goal that caused it. */
export function pruneSettingsRetries({ state }: PlannerInput): State {
  const retries = state.retries.filter(
    ({ action, member, tried }) =>
      action !== 'applySettings' ||
      (tried === state.configVersion && state.members.some((m) => m.name === member && isOutdated(state, m))),
  );
  return retries.length === state.retries.length ? state : { ...state, retries };
}
