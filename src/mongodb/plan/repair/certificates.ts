/** Renews the certificates that the rollout has not renewed in time, whatever is holding the rollout up. */
import { DAY, type Millis } from '../../../base/units.ts';
import { certificateNeed, hasExpired } from '../core/certificates/need.ts';
import { certificateTarget } from '../core/certificates/supplied.ts';
import type { Step } from '../core/decisions.ts';
import type { MemberView } from '../core/interpret.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict } from '../core/planner.ts';
import { pendingOf, retryOf, withoutRetry } from '../core/state.ts';
import type { MemberState, State } from '../core/types.ts';

/** With this much time left, expiry is a greater risk than a failed renewal. */
const URGENT: Millis = 7 * DAY;
/** Failed attempts to load a certificate online, after which a member with an expired one is restarted. */
const ONLINE_ATTEMPTS = 2;

/** An excluded member is outside the rollout, and cannot rejoin if it has missed a change of the CA. */
export function needsRenewal(
  { state, observed, now }: Omit<PlannerInput, 'all'>,
  { member, facts }: MemberView,
): boolean {
  if (facts === null || !(member.excluded || hasExpired(member, now + URGENT))) return false;
  if (pendingOf(state, member.name) !== null || certificateNeed(state, observed, member, now) === null)
    return false;
  if (member.excluded) return true;
  const offered =
    observed.certificates === undefined
      ? observed.authority
      : certificateTarget(state, observed, member, now)?.certificate;
  return (offered?.notAfter ?? 0) > Math.max(now, member.activated?.certificate?.notAfter ?? 0);
}

/** No client or peer can open a connection to the member, so a restart interrupts little. */
export const mayRestart = (member: MemberState, now: Millis): boolean =>
  hasExpired(member, now) || member.excluded === true;

/** Expired certificates are renewed together, the others one at a time. */
export const planUrgentRenewals: Planner = (input) => {
  const { state, desired, now } = input;
  if (desired.suspend) return null;
  const due = input.all.filter((view) => needsRenewal(input, view)).map(({ member }) => member);
  const held = due.map(({ name }) => backingOff(input, 'renewCertificate', name));
  const ready = due.filter((_, i) => held[i] === null);
  const expired = ready.filter((member) => hasExpired(member, now));
  const batch = expired.length > 0 ? expired : ready.slice(0, 1);
  if (batch.length === 0) return verdict(held);
  const steps = batch.map((member): Step => {
    const failures = retryOf(state, 'renewCertificate', member.name)?.failures ?? 0;
    return {
      kind: 'renewCertificate',
      member: member.name,
      restart: failures >= ONLINE_ATTEMPTS && mayRestart(member, now),
    };
  });
  const detail = `renew the ${expired.length > 0 ? 'expired ' : ''}certificate of ${batch.map(({ name }) => name).join(', ')}`;
  // Later planners would report the symptoms of the expiry as other damage.
  return verdict([act('CertificateExpiring', steps, detail), ...held], expired.length > 0);
};

/** The rollout or a restore may have delivered the certificate instead. */
export const forgetRenewalFailures = (input: PlannerInput): State =>
  input.state.retries
    .filter(({ action }) => action === 'renewCertificate')
    .filter(
      ({ member }) => !input.all.some((view) => view.member.name === member && needsRenewal(input, view)),
    )
    .reduce((state, { action, member }) => withoutRetry(state, action, member), input.state);
