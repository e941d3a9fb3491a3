/** No running member is stopped for a change until the connected hosts have its binary and that binary accepts its configuration. */

import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import type { ConfigInputs } from '../../../../protocol/goalConfig.ts';
import { parseConfigHash } from '../../core/configHash.ts';
import { configInputs, goalHash, goalOf, stable } from '../../core/configInputs.ts';
import type { Decision } from '../../core/decisions.ts';
import { blockedAt, blockForFailure, memberBlocked, type PlannerInput, wait } from '../../core/planner.ts';
import { isBeingReplaced } from '../../core/topology.ts';
import type { Desired, Observed, State } from '../../core/types.ts';
import { awaitResources } from '../../lifecycle/provisioning/runtimes.ts';

type Preflight = NonNullable<Observed['preflights']>[number];
type PreflightRequest = Pick<Preflight, 'host' | 'only'> & { readonly inputs: ConfigInputs };

/** The target version and configuration of each member that does not have them yet. */
export function preflightsNeeded(state: State, desired: Desired): readonly PreflightRequest[] {
  if (desired.deleting !== null || desired.suspend || desired.paused) return [];
  // Observation comes before the state is updated, so the stored goal may be that of the previous spec.
  const goal = goalOf(state, desired);
  return state.members.flatMap((member): PreflightRequest[] => {
    const { host, activated, deployedVersion, stage } = member;
    if (host === null || activated === null || stage === 'removing' || isBeingReplaced(state, member))
      return [];
    if (deployedVersion === desired.version && activated.configHash === goalHash(goal, member)) return [];
    const inputs = configInputs({ ...state, goal }, desired, member, state.configVersion);
    const target = { ...inputs, version: desired.version };
    const current =
      inputs.version === desired.version ? undefined : parseConfigHash(activated.configHash)?.config;
    if (current === undefined || stable(current) === stable(target.userConfig))
      return [{ host, inputs: target }];
    return [
      { host, inputs: target },
      { host, inputs: { ...target, userConfig: current }, only: 'binary' },
      { host, inputs, only: 'config' },
    ];
  });
}

const isRejected = ({ facts }: Preflight): boolean =>
  facts.kind === 'failed' && facts.code === 'SnapshotRejected';

/** The new binary rejects the member's current options, and its current binary accepts the new ones. */
export function needsConfigFirst({ preflights = [] }: Observed, member: string): boolean {
  const checks = preflights.filter((check) => check.member === member);
  return (
    checks.some((check) => check.only === 'binary' && isRejected(check)) &&
    checks.some((check) => check.only === 'config' && check.facts.kind === 'succeeded')
  );
}

export const CORRECT_OPTION = editSpec(
  'correct that option in additionalMongodConfig, or revert the change; the members keep running',
);

const placeOf = ({ observed }: PlannerInput, member: string, host: string): string =>
  observed.capabilities.schedulesMembers ? member : `host ${host}`;

/** The block or wait that holds the rollout; null when every check has passed. */
export function preflightHold(input: PlannerInput): Decision | null {
  // A failed check of half a change only decides the order.
  const checks = (input.observed.preflights ?? [])
    .filter(({ only, facts }) => only === undefined || facts.kind !== 'failed')
    .filter(({ only, version }) => only || (version ?? input.desired.version) === input.desired.version);
  for (const { member, host, facts } of checks) {
    if (facts.kind !== 'failed') continue;
    if (facts.code === 'SnapshotRejected')
      return blockedAt(
        {
          members: [member],
          cause: `MongoDB ${input.desired.version} rejects the configuration: ${facts.message}`,
        },
        'SnapshotRejected',
        `MongoDB ${input.desired.version} rejects the configuration of ${member}: ${facts.message}`,
        CORRECT_OPTION,
      );
    const detail = `${placeOf(input, member, host)}: ${facts.message}`;
    return (
      blockForFailure(input, facts.code, member, detail) ??
      memberBlocked(
        member,
        'Refused',
        detail,
        manual('repair the host, or revert the change; the check is retried'),
      )
    );
  }
  const pending = checks.find(({ facts }) => facts.kind !== 'succeeded');
  if (pending === undefined) return awaitResources(input);
  const detail =
    pending.facts.kind === 'running' ? pending.facts.detail : 'waiting for the configuration check';
  return wait('OperationRunning', `${placeOf(input, pending.member, pending.host)}: ${detail}`);
}
