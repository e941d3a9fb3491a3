/** Planner input and output. */

import { perObject } from '../../../base/memo.ts';
import type { Millis } from '../../../base/units.ts';
import { capabilitiesOf } from '../../../model/kinds/platforms.ts';
import { timingOf } from '../../../model/kinds/timing.ts';
import { editSpec, manual, type Remedy } from '../../../model/remedies/remedy.ts';
import type { Cluster } from './cluster.ts';
import type {
  Advice,
  Block,
  BlockReason,
  Decision,
  Reason,
  Step,
  Subject,
  Wait,
  WaitReason,
} from './decisions.ts';
import { type MemberView, views } from './interpret.ts';
import { RETRY_CAP } from './limits.ts';
import { memberOf, retryOf } from './state.ts';
import { stepName, stepText } from './stepNames.ts';
import type { MemberState, RetryState, State } from './types.ts';

/** The planner input. `all` is `views(state, observed)`. */
export interface PlannerInput extends Cluster {
  readonly now: Millis;
  readonly all: readonly MemberView[];
}

/** A planner handles one concern and returns null when it has converged. `barrier` skips all later planners. */
export interface Verdict {
  readonly decisions: readonly Decision[];
  readonly barrier: boolean;
}
export type Planner = (input: PlannerInput) => Verdict | null;

export const act = (because: Reason, steps: readonly Step[], detail: string): Decision => ({
  kind: 'act',
  steps,
  because,
  detail,
});

export const actOn = (member: string, because: Reason, step: Step, change: string): Decision => ({
  kind: 'act',
  steps: [step],
  because,
  detail: `${member}: ${change}`,
  change,
});

/** A wait that an event will probably end. Without one, the database is reconciled again after its pending interval. */
export const wait = (on: WaitReason, detail: string, member?: string): Wait => ({
  kind: 'wait',
  on,
  detail,
  ...(member === undefined ? {} : { member }),
});

export const waitUntil = (on: WaitReason, until: Millis, detail: string, member?: string): Wait => ({
  ...wait(on, detail, member),
  until,
});

export const blocked = (by: BlockReason, detail: string, ...advice: Block['advice']): Block => ({
  kind: 'blocked',
  by,
  detail,
  advice,
});

/** A block that concerns some members or a replica set. */
export const blockedAt = (subject: Subject, ...block: Parameters<typeof blocked>): Block => ({
  ...blocked(...block),
  ...subject,
});

export const memberBlocked = (member: string, ...block: Parameters<typeof blocked>): Block =>
  blockedAt({ members: [member] }, ...block);

/** The target of a step is a member, a replica set or something else. */
export function subjectOf(state: State, target: string): Subject {
  if (memberOf(state, target) !== null) return { members: [target] };
  return state.replicaSets.some(({ name }) => name === target) ? { replicaSet: target } : {};
}

/** Advice for a damaged member. It yields no remedy while none is safe, so it follows another one. */
export const recover = (member: string): Advice => ({ recover: 'member', name: member });

/** Advice for a database whose data is lost or incomplete. */
export const recoverData = (): Advice => ({ recover: 'data' });

/** The requeue time of a wait that an event will probably end sooner. */
export const soon = (input: PlannerInput): Millis => input.now + timingOf(input.desired).pendingInterval;

/** A delay above the cap means that the clock was set back. */
export const isDue = (
  { nextTryAt, longDelay }: Pick<RetryState, 'nextTryAt' | 'longDelay'>,
  now: Millis,
): boolean => nextTryAt <= now || nextTryAt - now > (longDelay ?? RETRY_CAP);

/** The wait or block until the action's next retry; null if it may run now. */
export function backingOff(input: PlannerInput, action: string, target: string): Decision | null {
  const retry = retryOf(input.state, action, target);
  if (retry === null || isDue(retry, input.now)) return null;
  if (retry.refused !== undefined) return blockForRetry(input, action, target) ?? refusedFor(input, retry);
  const times = retry.failures === 1 ? 'failed once' : `failed ${retry.failures} times`;
  return waitUntil(
    'Backoff',
    retry.nextTryAt,
    `${stepText(action, target)} ${times}: ${retry.message}`,
    target,
  );
}

/** A permanent rejection is retried when the spec or the observation changes (`refusals.ts`). */
const refusedFor = ({ state }: PlannerInput, retry: RetryState): Decision =>
  blockedAt(
    {
      ...subjectOf(state, retry.member),
      cause: `step "${stepName(retry.action)}" was refused: ${retry.message}`,
    },
    'Refused',
    `${stepText(retry.action, retry.member)} was refused: ${retry.message}`,
    manual('correct the spec or the reported cause; Belay retries after any change, or within ten minutes'),
  );

/** A suffix for a member's name. The host of a pod or service has only an internal name. */
export const onHost = (
  { observed }: Pick<PlannerInput, 'observed'>,
  { host }: Pick<MemberState, 'host'>,
): string => (host === null || observed.capabilities.schedulesMembers ? '' : ` on host ${host}`);

/** The remedy for a silent agent. */
export const startAgent = ({ desired }: PlannerInput, host: string, member: string): Remedy =>
  capabilitiesOf(desired).schedulesMembers
    ? { action: 'StartAgent', host, member, description: `find out why the agent of ${member} does not run` }
    : { action: 'StartAgent', host, description: `start host ${host} and its agent` };

/** The advice for a member whose disk is full. */
export function freeDisk({ state, desired }: PlannerInput, member: string): Remedy {
  const host = memberOf(state, member)?.host ?? null;
  const description = desired.kubernetes
    ? 'increase the size of the data volumes'
    : `free or add disk space on ${host === null ? 'the host' : `host ${host}`}`;
  return host === null ? manual(description) : { action: 'FreeDisk', host, description };
}

const POD_VERSION = editSpec(
  'change spec.version, use an image with that version, or set BELAY_INSTALL_MIRROR in the pods',
  'spec.version',
);

const LOST_CLAIM = manual('if the original volume was retained, bind it to the claim again');

/** The block for a failing action that retries alone will not fix. */
export function blockForRetry(input: PlannerInput, action: string, target: string): Decision | null {
  const retry = retryOf(input.state, action, target);
  return retry === null ? null : blockForFailure(input, retry.code, target, retry.message);
}

/** The block for an observed failure. Retries continue. */
export function blockForFailure(
  input: PlannerInput,
  code: string,
  target: string,
  detail: string,
): Decision | null {
  // The operator has deleted the claim on purpose.
  if (code === 'VolumeNotFound' && memberOf(input.state, target)?.resync?.newVolume)
    return wait('OperationInProgress', `${target} is being replaced`);
  if (code === 'Superseded' && memberOf(input.state, target)?.resync)
    return wait('OperationInProgress', `${target} is superseded, and is being resynced`);
  const block = failureBlock(input, code, target, detail);
  return block && { ...subjectOf(input.state, target), ...block };
}

function lostVolume(input: PlannerInput, name: string): Block {
  const { state, observed } = input;
  const inPod = observed.capabilities.externalRuntimes;
  const { host = null, volumeId } = memberOf(state, name) ?? {};
  const cause = inPod
    ? `claim data-${name} no longer holds its data`
    : `the data volume${onHost(input, { host })} is missing or empty`;
  const restore = inPod
    ? LOST_CLAIM
    : manual(`restore ${volumeId ? `volume ${volumeId}` : 'the volume'} of ${name} on its host`);
  return blockedAt({ cause }, 'VolumeLost', `${name} cannot start: ${cause}`, restore, recover(name));
}

function failureBlock(input: PlannerInput, code: string, target: string, detail: string): Block | null {
  const { version } = input.desired;
  if (input.observed.capabilities.externalRuntimes && (code === 'NoExecutables' || code === 'InstallFailed'))
    return blocked('NoExecutables', detail, POD_VERSION);
  switch (code) {
    // The failure was committed under the same epoch, so the agent has seen leases that the store has lost.
    case 'StaleEpoch':
      return blocked(
        'StoreRolledBack',
        `the control plane's store is older than the agent of ${target}: ${detail}`,
        manual(
          "run belay state adopt --force --data DIR on a control plane's machine; this pauses every database",
        ),
      );
    case 'PortTaken':
      return blocked(
        code,
        detail,
        manual('free the port'),
        editSpec('choose another with spec.port', 'spec.port'),
      );
    case 'NoExecutables':
      return blocked(
        code,
        detail,
        { action: 'InstallVersion', version, description: 'install the version on the host' },
        manual("point the agent's --bin-dir at it"),
      );
    case 'InstallFailed':
      return blocked(
        'NoExecutables',
        detail,
        manual('repair the install source; the installation is retried'),
        { action: 'InstallVersion', version, description: 'install it on the host' },
        editSpec('change spec.version', 'spec.version'),
      );
    case 'OwnershipConflict':
      return blocked(
        code,
        detail,
        manual('move the conflicting service or volume elsewhere, or choose another cluster name'),
      );
    case 'ForeignData':
      return blocked(
        code,
        detail,
        manual('move that data directory elsewhere, or give the member an empty volume'),
        recover(target),
      );
    case 'Superseded':
      return blocked(
        code,
        detail,
        manual(
          `bring back the members that have the later history, from which ${target} is then resynced; if another control plane has forced a reconfiguration, use that one`,
        ),
        recover(target),
      );
    case 'VolumeNotFound':
      return lostVolume(input, target);
    case 'DataIsNewer':
      return blocked(
        'VersionStep',
        detail,
        editSpec('set spec.version to the release series that last opened the data files', 'spec.version'),
      );
    case 'DiskFull':
      return blocked(code, detail, freeDisk(input, target));
    default:
      return null;
  }
}

/** Merges independent actions, so that replica sets start in parallel. */
export function mergeActions(decisions: readonly (Decision | null)[]): readonly (Decision | null)[] {
  const acts = decisions.filter((d) => d?.kind === 'act');
  const first = acts[0];
  if (first === undefined || acts.length === 1) return decisions;
  const all = act(
    first.because,
    acts.flatMap((a) => a.steps),
    acts.map((a) => a.detail).join(', '),
  );
  return [all, ...decisions.filter((d) => d?.kind !== 'act')];
}

/** Null if there are no decisions. */
export function verdict(decisions: readonly (Decision | null)[], barrier = false): Verdict | null {
  const some = decisions.filter((d): d is Decision => d !== null);
  return some.length === 0 ? null : { decisions: some, barrier };
}

/** Waits for an observation of the latest reconfiguration. */
export const behind = (set: string): Decision =>
  wait('ObservationStale', `waiting for ${set} to report its new configuration`);

/** Adds the views of the members to the input of a guard or a state update. */
export const withViews = (input: Omit<PlannerInput, 'all'>): PlannerInput => ({
  ...input,
  all: views(input.state, input.observed),
});

/** Updates the persisted state from an observation. Returns the same object if nothing changed. */
export type StateUpdate = (input: PlannerInput) => State;

/** The planner input with a changed state. */
export const withState = (input: PlannerInput, state: State): PlannerInput =>
  state === input.state ? input : withViews({ ...input, state });

/** Each update sees the result of the previous one. */
export const applyUpdates = (input: PlannerInput, updates: readonly StateUpdate[]): State =>
  updates.reduce((current, update) => withState(current, update(current)), input).state;

const INPUT_FIELDS = ['desired', 'state', 'now', 'all'] as const;

/** Remembers the results for each observation, so that the state updates, the plan and the status of a round share them. */
export function perInput<Result>(compute: (input: PlannerInput) => Result): (input: PlannerInput) => Result {
  const resultsFor = perObject(
    (_: PlannerInput['observed']): { input: PlannerInput; result: Result }[] => [],
  );
  return (input) => {
    const results = resultsFor(input.observed);
    const known = results.findLast((each) =>
      INPUT_FIELDS.every((field) => each.input[field] === input[field]),
    );
    if (known !== undefined) return known.result;
    const result = compute(input);
    results.push({ input, result });
    return result;
  };
}
