/** Times the findings for one destination, and decides which alerts fire and resolve. It has no I/O and no clock. */
import { formatMoment, type Millis } from '../../../base/units.ts';
import type { Alert, AlertType } from '../../../protocol/notifications.ts';
import type { Finding, Findings } from './conditions.ts';
import { FIRE_AFTER, MAX_CAUSES, MAX_OPEN, MAX_REMEDIES, MAX_TEXT, RESOLVE_AFTER } from './limits.ts';

/** `KIND/NAMESPACE/NAME` */
export type Subject = string;

/** The reported problems, by alert key. */
export type OpenAlerts = Readonly<Record<string, OpenAlert>>;

interface OpenAlert {
  readonly at: Millis;
  readonly causes: readonly string[];
  /** When a critical problem was last reported. */
  readonly sentAt?: Millis;
}

interface Timed {
  readonly finding: Finding;
  readonly startedAt: Millis;
  readonly dueAt: Millis;
}

export interface Transitions {
  readonly open: OpenAlerts;
  readonly alerts: readonly Alert[];
  /** When the next one is due, unless the findings change. */
  readonly nextAt: Millis;
}

const RESOLUTIONS: Readonly<Record<AlertType, string>> = {
  Degraded: 'every member is healthy again',
  NotWritable: 'the database accepts writes again',
  Blocked: 'reconciliation is no longer blocked',
  BackupFailing: 'backups are no longer failing',
  BackupOverdue: 'no backup is overdue',
  DrillFailed: 'restore drills are no longer failing',
  DrillOverdue: 'no restore drill is overdue',
  DiskSpaceLow: 'disk space is no longer low',
  CertificateExpiring: 'no certificate is near its expiry',
  DataAtRisk: 'no deletion in Kubernetes is pending',
  DataMissing: 'the earlier data was restored, or its loss was accepted',
  ReplicationLag: 'no member lags by more than the threshold',
  OplogWindowShort: 'no oplog window is below the threshold',
  ArchiveBehind: 'the oplog archive is no longer behind',
  ArchiveOplogRunningOut: 'the oplog is no longer about to overwrite entries that are not archived',
  RestorableRangeEnded: 'new writes can be restored again',
  Test: '',
};

const CRITICAL: readonly AlertType[] = ['NotWritable', 'DataAtRisk', 'DataMissing', 'ArchiveOplogRunningOut'];

const shortened = (text: string): string =>
  (text.length > MAX_TEXT ? `${text.slice(0, MAX_TEXT)}…` : text).toWellFormed();

const subjectOf = (key: string): Subject => key.slice(key.indexOf('/') + 1);

function identityOf(key: string): Pick<Alert, 'key' | 'type' | 'severity' | 'kind' | 'namespace' | 'name'> {
  const [type, kind, namespace, name] = key.split('/') as [AlertType, Alert['kind'], string, string];
  const severity = CRITICAL.includes(type) ? 'critical' : 'warning';
  return { key, type, severity, kind, namespace, name };
}

const firingAlert = (key: string, { message, remedies }: Finding, since: Millis): Alert => ({
  ...identityOf(key),
  state: 'firing',
  message: shortened(message),
  remedies: remedies
    .slice(0, MAX_REMEDIES)
    .map((remedy) => ({ ...remedy, description: shortened(remedy.description) })),
  startedAt: formatMoment(since),
});

/** Holds only subjects with a problem. After a change of control plane its timers start again, which loses no alert. */
export class Tracker {
  readonly #current = new Map<Subject, { found: readonly Timed[]; undecided: readonly AlertType[] }>();
  /** Immediate findings by alert key and cause, kept until they are stored. */
  readonly #latched = new Map<string, { readonly key: string; readonly timed: Timed }>();
  readonly #clearSince = new Map<string, Millis>();
  /** Conditions that have just ended, by alert key. Each start of a member that keeps crashing ends one for a moment. */
  readonly #interrupted = new Map<string, { readonly timed: Timed; readonly at: Millis }>();
  /** The last finding that fired, by alert key. */
  readonly #fired = new Map<string, Finding>();

  /** True if an alert may fire or resolve as a result. */
  observe(subject: Subject, { found, undecided }: Findings, now: Millis): boolean {
    const before = this.#current.get(subject);
    for (const timed of before?.found ?? [])
      if (timed.finding.since !== undefined && !found.some(({ type }) => type === timed.finding.type))
        this.#interrupted.set(`${timed.finding.type}/${subject}`, { timed, at: now });
    if (found.length + undecided.length === 0) return this.#current.delete(subject);
    let changed = found.length !== before?.found.length || undecided.join() !== before.undecided.join();
    // A condition whose reason keeps changing must still fire.
    const pending = ({ type, since }: Finding): readonly Millis[] =>
      (since === undefined ? [] : (before?.found ?? []))
        .filter(({ finding, dueAt }) => finding.type === type && dueAt > now)
        .map(({ dueAt }) => dueAt);
    const timed = found.map((finding): Timed => {
      const { type, cause, after, since = now } = finding;
      const known = before?.found.find((old) => old.finding.type === type && old.finding.cause === cause);
      if (known !== undefined && known.finding.after <= after)
        return { ...known, finding: { ...finding, after: known.finding.after } };
      changed = true;
      const key = `${type}/${subject}`;
      const ended = this.#interrupted.get(key);
      if (ended?.timed.finding.cause === cause && now < ended.at + RESOLVE_AFTER)
        return { ...ended.timed, finding };
      // A stored status may be stale, so even an old problem must be seen for a while.
      const seenAt = Math.min(now + Math.min(after, FIRE_AFTER), ...pending(finding));
      const dueAt = Math.max(since + after, seenAt);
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

  /** At most `room` alerts. Repeating the call with the same `before` repeats them, so a failed write loses none. */
  transitions(
    before: OpenAlerts,
    room: number,
    now: Millis,
    exists: (subject: Subject) => boolean,
    remindEvery: Millis | null = null,
  ): Transitions {
    const open = { ...before };
    const alerts = new Map<string, Alert>();
    let count = Object.keys(open).length;
    let nextAt = Number.POSITIVE_INFINITY;
    const fire = (key: string, { finding, startedAt, dueAt }: Timed): void => {
      const known = open[key];
      if (known?.causes.includes(finding.cause)) return;
      if (dueAt > now) nextAt = Math.min(nextAt, dueAt);
      if (dueAt > now || (known === undefined && count >= MAX_OPEN)) return;
      if (alerts.size >= room && !alerts.has(key)) return;
      if (known === undefined) count++;
      const at = known?.at ?? startedAt;
      // The oldest causes that have ended make room. One that lasts must stay, or it would fire again.
      const lasting = this.#current.get(subjectOf(key))?.found.map((each) => each.finding.cause) ?? [];
      const causes = [...(known?.causes ?? []), finding.cause].filter(
        (cause, index, all) => index >= all.length - MAX_CAUSES || lasting.includes(cause),
      );
      open[key] = { at, causes, ...(identityOf(key).severity === 'critical' && { sentAt: now }) };
      // Members that fail together are noticed seconds apart, and the first alert already names them all.
      const last = this.#fired.get(key);
      if (last?.message === finding.message && before[key]?.causes.includes(last.cause)) return;
      this.#fired.set(key, finding);
      alerts.set(key, firingAlert(key, finding, at));
    };
    for (const [id, { key, timed }] of this.#latched)
      if (before[key]?.causes.includes(timed.finding.cause)) this.#latched.delete(id);
      else fire(key, timed);
    for (const [subject, { found }] of this.#current)
      for (const timed of found) fire(`${timed.finding.type}/${subject}`, timed);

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
      const { at } = known;
      const identity = identityOf(key);
      const current = this.#current.get(subjectOf(key));
      const lasting = current?.found.find(({ finding }) => finding.type === identity.type);
      if (lasting && remindEvery !== null && identity.severity === 'critical')
        remind(key, known, lasting, remindEvery);
      if (lasting || current?.undecided.includes(identity.type)) continue;
      const since = this.#clearSince.get(key) ?? now;
      this.#clearSince.set(key, since);
      if (now < since + RESOLVE_AFTER) nextAt = Math.min(nextAt, since + RESOLVE_AFTER);
      else if (alerts.size < room && !alerts.has(key)) {
        delete open[key];
        alerts.set(key, {
          ...identity,
          state: 'resolved',
          message: exists(subjectOf(key))
            ? RESOLUTIONS[identity.type]
            : 'it was suspended or deleted, or this destination no longer covers it',
          remedies: [],
          startedAt: formatMoment(at),
          resolvedAt: formatMoment(since),
        });
      }
    }
    for (const key of this.#clearSince.keys()) if (!before[key] && !open[key]) this.#clearSince.delete(key);
    for (const key of this.#fired.keys()) if (!open[key]) this.#fired.delete(key);
    for (const [key, { at }] of this.#interrupted)
      if (now >= at + RESOLVE_AFTER) this.#interrupted.delete(key);
    return { open, alerts: [...alerts.values()], nextAt };
  }
}
