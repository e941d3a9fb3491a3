/** How an incident follows its alerts. Pure. */
import type { Millis } from '../../../base/units.ts';
import type { IncidentRecord, TimelineEntry } from '../../../engine/incidents.ts';
import { alertInfo } from '../../../model/kinds/alertTypes.ts';
import type { Alert } from '../../../protocol/notifications.ts';
import { shortened } from '../notifications/text.ts';
import { identityOf, type OpenAlerts } from '../notifications/tracker.ts';
import { timelineWith } from './timeline.ts';

const FAULTS = ['MemberUnhealthy', 'MemberUnreachable', 'NotWritable', 'Degraded'];
const RECOVERIES = ['MemberHealthy', 'Writable', 'Ready'];

const worstOf = ({
  type,
  message,
  cause = message,
  impact = alertInfo(type).impact,
}: Alert): IncidentRecord['worst'] => ({ type, impact, cause });

export const opened = (id: string, uid: string, alert: Alert, now: Millis): IncidentRecord => ({
  id,
  uid,
  namespace: alert.namespace,
  database: alert.name,
  category: alertInfo(alert.type).category,
  startedAt: now,
  endedAt: null,
  worsenedAt: now,
  worst: worstOf(alert),
  types: [],
  tracked: {},
  timeline: [],
});

export interface Change {
  /** The incident's alerts. Without any, it is closed. */
  readonly tracked: OpenAlerts;
  /** The firing alerts that are reported now. */
  readonly fired: readonly Alert[];
  readonly activity: readonly TimelineEntry[];
  /** When this control plane had first looked at every database. */
  readonly watchedSince: Millis;
  readonly now: Millis;
}

/** A start or end that a control plane finds when it takes over happened earlier, and the events say when. */
function periodOf(
  old: IncidentRecord,
  { tracked, activity, watchedSince }: Change,
): Pick<IncidentRecord, 'startedAt' | 'endedAt'> {
  const alerts = Object.values(tracked);
  if (alerts.length === 0) return { startedAt: old.startedAt, endedAt: old.endedAt };
  const earlier = activity.filter(
    ({ at, source }) => old.category === 'Availability' && source === 'event' && at < watchedSince,
  );
  const recovery = earlier.findLast(({ reason }) => RECOVERIES.includes(reason))?.at ?? 0;
  const fault = earlier.find(({ at, reason }) => at >= recovery && FAULTS.includes(reason))?.at ?? Infinity;
  const start = Math.min(old.startedAt, ...alerts.map(({ at }) => at));
  const end = Math.max(...alerts.map(({ endedAt = Infinity }) => endedAt));
  const startedAt = Math.trunc(start <= watchedSince ? Math.min(start, fault) : start);
  if (end === Infinity) return { startedAt, endedAt: null };
  return { startedAt, endedAt: end <= watchedSince && recovery > start ? Math.min(end, recovery) : end };
}

export function updated(old: IncidentRecord, change: Change): IncidentRecord {
  const { tracked, fired, activity, now } = change;
  const keys = Object.keys(tracked);
  let { worst, worsenedAt } = old;
  for (const alert of fired) {
    const rise = alertInfo(alert.type).rank - alertInfo(worst.type).rank;
    if (rise >= 0) worsenedAt = now;
    if (rise <= 0) continue;
    const next = worstOf(alert);
    const before = next.cause.includes(worst.cause) ? '' : `; before that, ${worst.cause}`;
    worst = { ...next, cause: shortened(next.cause + before) };
  }
  const incident = { ...old, ...periodOf(old, change) };
  const entries = fired.map(
    ({ type: reason, message, cause = message }): TimelineEntry => ({
      at: now,
      source: 'alert',
      type: 'Warning',
      reason,
      message: cause,
    }),
  );
  const timeline = timelineWith(incident, [...activity, ...entries]);
  // An election is too short for an alert of its own.
  const interrupted = worst.type === 'Degraded' && timeline.some(({ reason }) => reason === 'NotWritable');
  return {
    ...incident,
    worsenedAt,
    worst: interrupted ? { ...worst, impact: 'writes interrupted' } : worst,
    types: [...new Set([...old.types, ...keys.map((key) => identityOf(key).type)])],
    tracked: keys.length === 0 ? null : tracked,
    timeline,
  };
}
