/** Planner input and output. */
import type { Millis } from '../../base/units.ts';
import type { BlockReason, Decision, Reason, Step, WaitReason } from './decisions.ts';
import type { MemberView } from './interpret.ts';
import { REQUEUE_PENDING, RETRY_CAP } from './limits.ts';
import { retryOf } from './state.ts';
import type { Desired, Observed, RetryState, State } from './types.ts';

/** The planner input. `all` is `views(state, observed)`. */
export interface PlannerInput {
  readonly observed: Observed;
  readonly desired: Desired;
  readonly state: State;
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

export const wait = (on: WaitReason, until: Millis, detail: string, member?: string): Decision => ({
  kind: 'wait',
  on,
  until,
  detail,
  ...(member === undefined ? {} : { member }),
});

export const blocked = (
  by: BlockReason,
  needs: 'person' | 'spec' | 'capacity',
  detail: string,
  fix: string,
): Extract<Decision, { kind: 'blocked' }> => ({
  kind: 'blocked',
  by,
  needs,
  detail,
  fix,
});

/** The requeue time of a wait that an event will probably end sooner. */
export const soon = (input: PlannerInput): Millis => input.now + REQUEUE_PENDING;

/** A delay above the cap means that the clock was set back. */
export const isDue = ({ nextTryAt }: { readonly nextTryAt: Millis }, now: Millis): boolean =>
  nextTryAt <= now || nextTryAt - now > RETRY_CAP;

/** The wait or block until the action's next retry; null if it may run now. */
export function backingOff(input: PlannerInput, action: string, target: string): Decision | null {
  const retry = retryOf(input.state, action, target);
  if (retry === null || isDue(retry, input.now)) return null;
  if (retry.refused !== undefined) return blockForRetry(input, action, target) ?? refusedFor(retry);
  const times = retry.failures === 1 ? 'failed once' : `failed ${retry.failures} times`;
  return wait('Backoff', retry.nextTryAt, `${action} of ${target} ${times}: ${failureText(retry)}`, target);
}

/** The failure message, for a sentence that already names the member. */
export const failureText = ({ member, message }: Pick<RetryState, 'member' | 'message'>): string =>
  message.startsWith(`${member} `) ? `it${message.slice(member.length)}` : message;

/** Removes elapsed times, which would change the status on every reconcile. */
export const withoutElapsedTime = (text: string): string =>
  text.replace(/ has been running for [^:]*/, ' is in progress');

/** A permanent rejection is retried when the spec or the observation changes (`refusals.ts`). */
const refusedFor = (retry: RetryState): Decision =>
  blocked(
    'Refused',
    'person',
    `${retry.action} of ${retry.member} was refused: ${failureText(retry)}`,
    'correct the spec or the reported cause; Belay retries after any change, or within ten minutes',
  );

/** Failures that need intervention. Retries continue. */
const BLOCKING_FAILURES: Readonly<
  Record<
    string,
    { readonly by: BlockReason; readonly needs: 'person' | 'spec' | 'capacity'; readonly fix: string }
  >
> = {
  PortTaken: { by: 'PortTaken', needs: 'spec', fix: 'free the port, or choose another with spec.port' },
  NoExecutables: {
    by: 'NoExecutables',
    needs: 'person',
    fix: "install the version on the host, or point the agent's --bin-dir at it",
  },
  InstallFailed: {
    by: 'NoExecutables',
    needs: 'person',
    fix: 'repair the install source, run belay install on the host, or change spec.version; the installation is retried',
  },
  OwnershipConflict: {
    by: 'OwnershipConflict',
    needs: 'person',
    fix: 'move the conflicting service or volume elsewhere, or choose another cluster name',
  },
  ForeignData: {
    by: 'ForeignData',
    needs: 'person',
    fix: 'move that data directory elsewhere, or give the member an empty volume',
  },
  VolumeNotFound: {
    by: 'VolumeLost',
    needs: 'person',
    fix: 'restore the volume on its host, or replace the member',
  },
  DataIsNewer: {
    by: 'VersionStep',
    needs: 'spec',
    fix: 'set spec.version to the release series that last opened the data files',
  },
  DiskFull: {
    by: 'DiskFull',
    needs: 'capacity',
    fix: 'free or add disk space on the host; no data was lost',
  },
};

const LOST_CLAIM_FIX =
  'bind the original volume to the claim again; with an empty volume, the member resyncs once its replica set has a primary. To start without the data, delete the MongoDB resource and all its claims, then apply it again';

export const fixOf = (code: 'DiskFull'): string => BLOCKING_FAILURES[code]?.fix ?? '';

/** The block for a failing action that retries alone will not fix. */
export function blockForRetry(input: PlannerInput, action: string, target: string): Decision | null {
  const retry = retryOf(input.state, action, target);
  return retry === null ? null : blockForFailure(input, retry.code, target, retry.message);
}

/** The same for an observed failure. */
export function blockForFailure(
  input: PlannerInput,
  code: string,
  target: string,
  detail: string,
): Decision | null {
  const help = BLOCKING_FAILURES[code];
  if (help === undefined) return null;
  if (help.by === 'VolumeLost' && input.desired.kubernetes !== undefined)
    return blocked(help.by, help.needs, detail, LOST_CLAIM_FIX);
  const verb = help.by === 'VolumeLost' ? `: belay replace ${input.desired.name} ${target}` : '';
  return blocked(help.by, help.needs, detail, `${help.fix}${verb}`);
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
export function verdict(decisions: readonly (Decision | null)[], barrier: boolean): Verdict | null {
  const some = decisions.filter((d): d is Decision => d !== null);
  return some.length === 0 ? null : { decisions: some, barrier };
}

/** Waits for an observation of the latest reconfiguration. */
export const behind = (input: PlannerInput, set: string): Decision =>
  wait('ObservationStale', soon(input), `waiting for ${set} to report its new configuration`);
