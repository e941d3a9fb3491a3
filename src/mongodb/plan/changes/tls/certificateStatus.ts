/** The `TLSCertificate` condition: the earliest expiry in the chain, and the progress of renewals. */

import { DAY, formatCount, type Millis } from '../../../../base/units.ts';
import { timingOf } from '../../../../model/kinds/timing.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { brief } from '../../core/brief.ts';
import { certificateNeed } from '../../core/certificates/need.ts';
import { usesTls } from '../../core/certificates/supplied.ts';
import type { Plan } from '../../core/decisions.ts';
import type { MemberView } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { type ConditionState, type ProblemDraft, problem, type Report } from '../../core/problems.ts';

type Input = PlannerInput & { readonly plan: Plan };

const condition = (status: ConditionState['status'], reason: string, message: string): ConditionState => ({
  type: 'TLSCertificate',
  status,
  reason,
  message,
});

const rotate = (description: string): Remedy => ({ action: 'RotateCA', description });

export function certificateReports(input: Input): readonly Report[] {
  const { tlsMode, suppliedCertificates } = input.desired;
  if (tlsMode === 'disabled') return [condition('True', 'TLSDisabled', 'spec.security.tls.mode is disabled')];
  return suppliedCertificates === undefined ? [issuedReport(input)] : suppliedReports(input);
}

function issuedReport(input: Input): Report {
  const { observed, now, all } = input;
  const ends = endings(all);
  if (ends.length === 0) return condition('Unknown', 'NotReported', 'no member has reported its certificate');
  const leaf = ends.reduce((a, b) => (a.at <= b.at ? a : b));
  const work = underWay(input);
  const authority = observed.authority?.notAfter ?? Number.POSITIVE_INFINITY;
  if (authority - now <= timingOf(input.desired).certificateRenewBefore && authority - leaf.at < DAY) {
    const expiring = ending('the certificate authority', authority, now, work);
    return work === null
      ? { ...expiring, remedies: [rotate('rotate the CA, which certificates cannot outlive')] }
      : expiring;
  }
  if (leaf.at - now <= timingOf(input.desired).certificateRenewBefore)
    return ending(`certificate of ${leaf.name}`, leaf.at, now, work);
  const until = `valid until ${dateOf(leaf.at)}`;
  if (work !== null) return condition('True', 'Rotating', brief(`${until}; ${work}`));
  if (!observed.authority?.shared) return condition('True', 'Valid', until);
  return {
    code: 'SharedCa',
    conditionStatus: 'True',
    message: `${until}; uses the control-plane CA`,
    remedies: [rotate("give the database its own CA instead of the control plane's")],
  };
}

const FLAW_CODES = { InvalidCertificate: 'CertificateInvalid', SecretMissing: 'CertificateMissing' } as const;

function suppliedReports(input: Input): readonly Report[] {
  const { observed, state, now } = input;
  const flaw = Object.values(observed.certificates?.problems ?? {}).find(({ unread }) => !unread);
  const flaws = (more = ''): readonly ProblemDraft[] =>
    flaw === undefined ? [] : [problem(FLAW_CODES[flaw.reason], flaw.message + more)];
  const [first] = state.members
    .filter(usesTls)
    .flatMap(({ name, activated }) => (activated?.certificate ? [{ name, ...activated.certificate }] : []))
    .sort((a, b) => a.notAfter - b.notAfter);
  if (first === undefined)
    return [...flaws(), condition('Unknown', 'NotReported', 'no member has a certificate yet')];
  const until = `valid until ${dateOf(first.notAfter)}`;
  const work = underWay(input);
  const what = first.expiringCa === undefined ? `certificate of ${first.name}` : `CA ${first.expiringCa}`;
  const expiry = {
    ...ending(`the supplied ${what}`, first.notAfter, now, flaw?.message ?? work),
    remedies: work === null ? [manual('renew the certificate and update its Secret')] : [],
  };
  if (first.notAfter <= now) return [expiry, ...flaws()];
  const valid =
    work === null
      ? condition('True', 'Valid', `supplied, ${until}`)
      : condition('True', 'Rotating', brief(`${until}; ${work}`));
  const isDue = first.notAfter - now <= timingOf(input.desired).certificateRenewBefore;
  return [...flaws(`; members keep their certificates, ${until}`), isDue ? expiry : valid];
}

/** Uses the certificate that the agent reports, or else the one last sent. */
function endings(all: readonly MemberView[]): readonly { readonly name: string; readonly at: Millis }[] {
  return all.flatMap(({ member, facts }) => {
    const at = facts?.certificate?.notAfter ?? member.activated?.certificate?.notAfter;
    return at === undefined ? [] : [{ name: member.name, at }];
  });
}

function ending(what: string, at: Millis, now: Millis, more: string | null): ProblemDraft {
  const days = Math.floor((at - now) / DAY);
  const left = at <= now ? 'expired' : `expires in ${formatCount(days, 'day')},`;
  const message = `${what} ${left} on ${dateOf(at)}${more === null ? '' : `; ${more}`}`;
  return problem(at <= now ? 'CertificateExpired' : 'CertificateExpiring', brief(message));
}

/** Null if all certificates are current. */
function underWay({ state, observed, plan, now, all }: Input): string | null {
  const lacking = all
    .map((v) => v.member)
    .filter((member) => certificateNeed(state, observed, member, now) !== null)
    .map((member) => member.name);
  if (lacking.length === 0) return null;
  const step = plan.act?.steps[0];
  const doing = step?.kind === 'rotateCertificate' ? step.member : null;
  const waiting = lacking.filter((name) => name !== doing).join(', ');
  const wait = plan.waits.find((w) => w.on !== 'OperationRunning');
  const held = plan.act === null ? (wait?.detail ?? plan.blocks[0]?.detail) : undefined;
  return [
    doing === null ? '' : `renewing the certificate of ${doing}`,
    waiting === '' ? '' : `${waiting} pending`,
    held === undefined ? '' : `waiting: ${held}`,
  ]
    .filter((part) => part !== '')
    .join('; ');
}

const dateOf = (at: Millis): string => new Date(at).toISOString().slice(0, 10);
