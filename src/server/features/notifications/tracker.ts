/** Times the findings for one destination or for the incidents, and decides which alerts fire and resolve. It has no I/O and no clock. */

import { formatMoment, type Millis } from '../../../base/units.ts';
import { type AlertType, alertInfo } from '../../../model/kinds/alertTypes.ts';
import type { Alert } from '../../../protocol/notifications.ts';
import type { Finding, Findings } from './conditions.ts';
import {
  FIRE_AFTER,
  MAX_CAUSES,
  MAX_OPEN,
  MAX_OPEN_FOR_BUILDS,
  MAX_REMEDIES,
  OUTAGE_WAIT,
  QUIET_PERIOD,
  RESOLVE_AFTER,
} from './limits.ts';
import { type HealthDetails, shortened } from './text.ts';

/** `KIND/NAMESPACE/NAME` */
export type Subject = string;

/** The reported problems, by alert key. */
export type OpenAlerts = Readonly<Record<string, OpenAlert>>;

export interface OpenAlert {
  readonly at: Millis;
  readonly causes: readonly string[];
  /** When a critical problem was last reported. */
  readonly sentAt?: Millis;
  /** With grouping: it has resolved, and stays for the quiet period. */
  readonly endedAt?: Millis;
  /** With grouping: a worse alert was sent in its place. */
  readonly unsent?: true;
  /** With grouping: the causes that need no further message, as `TYPE/CAUSE`. */
  readonly reported?: readonly string[];
  /** With grouping: how often it was sent again for a new cause, and when. */
  readonly updates?: { readonly count: number; readonly at: Millis };
  /** With grouping: a new cause waits for the next update. */
  readonly held?: true;
}

export interface Options {
  /** The most alerts to return. */
  readonly room: number;
  readonly maxOpen?: number;
  readonly exists?: (subject: Subject) => boolean;
  readonly isSilenced?: (subject: Subject) => boolean;
  readonly remindEvery?: Millis | null;
}

/** Each kind of a finding is timed as a cause of its own. */
interface Tracked extends Finding {
  /** For a kind, the cause of its finding. */
  readonly parent?: string;
}

const withKinds = (finding: Finding): readonly Tracked[] => [
  finding,
  ...(finding.kinds ?? []).map((kind) => ({
    ...finding,
    cause: `${finding.cause}/${kind}`,
    parent: finding.cause,
  })),
];

export type TrackedAlert = Alert & HealthDetails;

interface Timed {
  readonly finding: Tracked;
  readonly startedAt: Millis;
  readonly dueAt: Millis;
}

interface Ended {
  readonly timed: Timed;
  readonly at: Millis;
}

export interface Transitions {
  readonly open: OpenAlerts;
  readonly alerts: readonly TrackedAlert[];
  /** When the next one is due, unless the findings change. */
  readonly nextAt: Millis;
}

export const subjectOfKey = (key: string): Subject => key.slice(key.indexOf('/') + 1);

export function identityOf(
  key: string,
): Pick<Alert, 'key' | 'type' | 'severity' | 'kind' | 'namespace' | 'name'> {
  const [type, kind, namespace, name] = key.split('/') as [AlertType, Alert['kind'], string, string];
  return { key, type, severity: alertInfo(type).severity, kind, namespace, name };
}

const firingAlert = (key: string, { message, remedies, details }: Finding, since: Millis): TrackedAlert => ({
  ...identityOf(key),
  state: 'firing',
  message: shortened(message),
  ...details,
  remedies: remedies
    .slice(0, MAX_REMEDIES)
    .map((remedy) => ({ ...remedy, description: shortened(remedy.description) })),
  startedAt: formatMoment(since),
});

export const resolvedAlert = (
  key: string,
  { at, updates }: OpenAlert,
  to: Millis,
  { exists }: Options,
): Alert => ({
  ...identityOf(key),
  state: 'resolved',
  message:
    exists?.(subjectOfKey(key)) === false
      ? 'it was suspended or deleted, or this destination no longer covers it'
      : alertInfo(identityOf(key).type).resolution,
  remedies: [],
  startedAt: formatMoment(at),
  resolvedAt: formatMoment(to),
  ...(updates && { update: updates.count }),
});

/** The warnings that belong to an outage are noticed at other times than it, and go into its notification. */
function withOutage(timed: Timed, dueAt: Millis | undefined): Timed {
  const { type, after } = timed.finding;
  if (dueAt === undefined || after !== FIRE_AFTER) return timed;
  const joins = type === 'Blocked' || (type === 'Degraded' && dueAt <= timed.dueAt + OUTAGE_WAIT);
  return joins ? { ...timed, dueAt } : timed;
}

const BUILD_ALERTS: readonly AlertType[] = ['CriticalAdvisory', 'PatchFailed'];

/** How many more alerts of each limited type may be opened. */
function roomByType(open: OpenAlerts): Map<AlertType, number> {
  const keys = Object.keys(open);
  const countOf = (type: AlertType): number => keys.filter((key) => key.startsWith(`${type}/`)).length;
  return new Map(BUILD_ALERTS.map((type) => [type, MAX_OPEN_FOR_BUILDS - countOf(type)]));
}

/** Holds only subjects with a problem. After a change of control plane its timers start again, which loses no alert. */
export class Tracker {
  readonly #current = new Map<Subject, { found: readonly Timed[]; undecided: readonly AlertType[] }>();
  /** Immediate findings by alert key and cause, kept until they are stored. */
  readonly #latched = new Map<string, { readonly key: string; readonly timed: Timed }>();
  readonly #clearSince = new Map<string, Millis>();
  /** Conditions that have just ended, by alert key. Each start of a member that keeps crashing ends one for a moment. */
  readonly #interrupted = new Map<string, Ended>();
  /** The last finding that fired, by alert key. */
  readonly #fired = new Map<string, Finding>();

  /** Cumulative findings that ended before they were due, by alert key and then by cause. */
  readonly #paused = new Map<string, Map<string, Ended>>();
  /** Until then, agents are still connecting to a control plane that has just started, which is no recurring fault. */
  #settledAt: Millis | undefined;
  readonly quietPeriod: Millis;

  constructor(quietPeriod: Millis = QUIET_PERIOD) {
    this.quietPeriod = quietPeriod;
  }

  /** True if an alert may fire or resolve as a result. */
  observe(subject: Subject, findings: Findings, now: Millis): boolean {
    const { undecided } = findings;
    const found = findings.found.flatMap(withKinds);
    const before = this.#current.get(subject);
    this.#settledAt ??= now + RESOLVE_AFTER;
    for (const timed of before?.found ?? []) {
      const { type, cause, since, cumulative } = timed.finding;
      const [key, ended] = [`${type}/${subject}`, { timed, at: now }];
      const lasting = found.filter((finding) => finding.type === type);
      if (since !== undefined && lasting.length === 0) this.#interrupted.set(key, ended);
      if (
        cumulative &&
        timed.startedAt >= this.#settledAt &&
        now < timed.dueAt &&
        !lasting.some((finding) => finding.cause === cause)
      )
        this.#paused.set(key, (this.#paused.get(key) ?? new Map()).set(cause, ended));
    }
    if (found.length + undecided.length === 0) return this.#current.delete(subject);
    let changed = found.length !== before?.found.length || undecided.join() !== before.undecided.join();
    // A condition whose reason keeps changing must still fire.
    const pending = ({ type, since }: Finding): readonly Millis[] =>
      (since === undefined ? [] : (before?.found ?? []))
        .filter(({ finding, dueAt }) => finding.type === type && dueAt > now)
        .map(({ dueAt }) => dueAt);
    const timed = found.map((finding): Timed => {
      const { type, cause, after, since = now } = finding;
      const key = `${type}/${subject}`;
      // The reason for an exit can arrive a moment after the exit, and is gone once the member has started.
      const latched = this.#latched.get(`${key}/${cause}`)?.timed;
      if (latched && (finding.details?.cause?.length ?? 0) > (latched.finding.details?.cause?.length ?? 0))
        this.#latched.set(`${key}/${cause}`, { key, timed: { ...latched, finding } });
      const known = before?.found.find((old) => old.finding.type === type && old.finding.cause === cause);
      if (known !== undefined && known.finding.after <= after)
        return { ...known, finding: { ...finding, after: known.finding.after } };
      changed = true;
      const ended = this.#interrupted.get(key);
      if (ended?.timed.finding.cause === cause && now < ended.at + RESOLVE_AFTER)
        return { ...ended.timed, finding };
      const paused = finding.cumulative && this.#paused.get(key)?.get(cause);
      if (paused && now < paused.at + this.quietPeriod) {
        this.#paused.get(key)?.delete(cause);
        return { ...paused.timed, finding, dueAt: now + paused.timed.dueAt - paused.at };
      }
      // A stored status may be stale, so even an old problem must be seen for a while.
      const seenAt = Math.min(now + Math.min(after, FIRE_AFTER), ...pending(finding));
      const dueAt = Math.max(Math.min(since, now) + after, seenAt);
      const fresh = { finding, startedAt: known?.startedAt ?? Math.min(since, now), dueAt };
      if (after === 0) this.#latched.set(`${key}/${cause}`, { key, timed: fresh });
      return fresh;
    });
    this.#current.set(subject, { found: timed, undecided });
    for (const type of [...found.map((finding) => finding.type), ...undecided])
      this.#clearSince.delete(`${type}/${subject}`);
    return changed;
  }

  /** Forgets the subjects that no longer exist or are out of scope. */
  retain(keep: (subject: Subject) => boolean): void {
    for (const subject of this.#current.keys()) if (!keep(subject)) this.#current.delete(subject);
  }

  /** Forgets a deleted subject, whose name another can take. */
  forget(subject: Subject): void {
    this.#current.delete(subject);
    for (const byKey of [this.#clearSince, this.#interrupted, this.#fired, this.#paused])
      for (const key of byKey.keys()) if (subjectOfKey(key) === subject) byKey.delete(key);
    for (const [id, { key }] of this.#latched) if (subjectOfKey(key) === subject) this.#latched.delete(id);
  }

  #found(key: string): readonly Timed[] {
    const { type } = identityOf(key);
    return this.#current.get(subjectOfKey(key))?.found.filter(({ finding }) => finding.type === type) ?? [];
  }

  /** One alert for each present cause that is due. */
  firing(key: string, since: Millis, now: Millis): readonly TrackedAlert[] {
    return this.#found(key).flatMap(({ finding, dueAt }) =>
      dueAt > now || finding.parent !== undefined ? [] : firingAlert(key, finding, since),
    );
  }

  /** What is wrong with a subject at present, whether it is due or not. */
  present(subject: Subject): readonly Finding[] {
    return this.#current.get(subject)?.found.map(({ finding }) => finding) ?? [];
  }

  /** Earlier releases stored a member without the kind of its fault. An upgrade must not report that fault again. */
  #wasReportedWithoutKind({ finding: { parent }, startedAt }: Timed, stored: OpenAlert | undefined): boolean {
    if (parent === undefined || stored === undefined || startedAt >= (this.#settledAt ?? 0)) return false;
    return stored.causes.includes(parent) && !stored.causes.some((cause) => cause.startsWith(`${parent}/`));
  }

  /** The end of the last occurrence that was too short to fire. Infinite during any occurrence. */
  lastSeen(key: string): Millis {
    if (this.#found(key).length > 0) return Infinity;
    return Math.max(0, ...Array.from(this.#paused.get(key)?.values() ?? [], ({ at }) => at));
  }

  /** Repeating the call with the same `before` repeats them, so a failed write loses none. */
  transitions(before: OpenAlerts, now: Millis, options: Options): Transitions {
    const { room, maxOpen = MAX_OPEN, remindEvery = null, isSilenced = () => false } = options;
    const open = { ...before };
    const alerts = new Map<string, TrackedAlert>();
    let count = Object.keys(open).length;
    const typeRoom = roomByType(open);
    let nextAt = Number.POSITIVE_INFINITY;
    const fire = (key: string, timed: Timed): void => {
      const { finding, startedAt, dueAt } = timed;
      const known = open[key];
      if (known?.causes.includes(finding.cause)) return;
      if (dueAt > now) nextAt = Math.min(nextAt, dueAt);
      const left = typeRoom.get(finding.type) ?? Infinity;
      if (dueAt > now || (known === undefined && (count >= maxOpen || left <= 0))) return;
      if (alerts.size >= room && !alerts.has(key)) return;
      if (known === undefined) {
        count++;
        typeRoom.set(finding.type, left - 1);
      }
      const at = known?.at ?? startedAt;
      // The oldest causes that have ended make room. One that lasts must stay, or it would fire again.
      const lasting = this.#current.get(subjectOfKey(key))?.found.map((each) => each.finding.cause) ?? [];
      const causes = [...(known?.causes ?? []), finding.cause].filter(
        (cause, index, all) => index >= all.length - MAX_CAUSES || lasting.includes(cause),
      );
      const { endedAt, ...kept }: Partial<OpenAlert> = known ?? {};
      // A recurrence is not sent, so it does not postpone a reminder.
      const sent = endedAt === undefined && identityOf(key).severity === 'critical';
      open[key] = { ...kept, at, causes, ...(sent && { sentAt: now }) };
      // Members that fail together are noticed seconds apart, and the first alert already names them all.
      const last = this.#fired.get(key);
      if (last?.message === finding.message && before[key]?.causes.includes(last.cause)) return;
      if (this.#wasReportedWithoutKind(timed, before[key])) return;
      this.#fired.set(key, finding);
      alerts.set(key, firingAlert(key, finding, at));
    };
    for (const [id, { key, timed }] of this.#latched)
      if (before[key]?.causes.includes(timed.finding.cause) || isSilenced(subjectOfKey(key)))
        this.#latched.delete(id);
      else fire(key, timed);
    for (const [subject, { found }] of this.#current) {
      if (found.length === 0 || isSilenced(subject)) continue;
      const outage = found.find(({ finding }) => finding.type === 'NotWritable' && finding.cumulative);
      const outageAt = before[`NotWritable/${subject}`] ? undefined : outage?.dueAt;
      for (const timed of found) fire(`${timed.finding.type}/${subject}`, withOutage(timed, outageAt));
    }

    // Only a problem that is still seen is repeated, and not one that a maintenance lock now explains.
    const remind = (key: string, known: OpenAlert, { finding, dueAt }: Timed, every: Millis): void => {
      const remindAt = Math.max((known.sentAt ?? known.at) + every, dueAt);
      if (now < remindAt) nextAt = Math.min(nextAt, remindAt);
      else if (alerts.size < room && !alerts.has(key)) {
        open[key] = { ...known, sentAt: now };
        alerts.set(key, { ...firingAlert(key, finding, known.at), reminder: true });
      }
    };

    for (const [key, known] of Object.entries(open)) {
      if (known.endedAt !== undefined) continue;
      const identity = identityOf(key);
      const current = this.#current.get(subjectOfKey(key));
      const [lasting] = this.#found(key);
      if (
        lasting &&
        remindEvery !== null &&
        identity.severity === 'critical' &&
        !isSilenced(subjectOfKey(key))
      )
        remind(key, known, lasting, remindEvery);
      if (lasting || current?.undecided.includes(identity.type)) continue;
      const since = this.#clearSince.get(key) ?? now;
      this.#clearSince.set(key, since);
      if (now < since + RESOLVE_AFTER) nextAt = Math.min(nextAt, since + RESOLVE_AFTER);
      else if (alerts.size < room && !alerts.has(key)) {
        delete open[key];
        alerts.set(key, resolvedAlert(key, known, since, options));
      }
    }
    for (const key of this.#clearSince.keys()) if (!before[key] && !open[key]) this.#clearSince.delete(key);
    for (const key of this.#fired.keys()) if (!open[key]) this.#fired.delete(key);
    for (const [key, { at }] of this.#interrupted)
      if (now >= at + RESOLVE_AFTER) this.#interrupted.delete(key);
    for (const key of this.#paused.keys())
      if (now >= this.lastSeen(key) + this.quietPeriod) this.#paused.delete(key);
    return { open, alerts: [...alerts.values()], nextAt };
  }
}
