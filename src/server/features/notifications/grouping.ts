/** Joins the tracker's related alerts into incidents, and selects those that open, worsen or end one. Pure. */
import type { Millis } from '../../../base/units.ts';
import { alertInfo } from '../../../model/kinds/alertTypes.ts';
import type { Alert } from '../../../protocol/notifications.ts';
import {
  identityOf,
  type OpenAlerts,
  type Options,
  resolvedAlert,
  subjectOfKey,
  type Tracker,
  type Transitions,
} from './tracker.ts';

/** `CATEGORY/SUBJECT`, which the alerts of one incident share. */
export const groupOf = (key: string): string =>
  `${alertInfo(identityOf(key).type).category}/${subjectOfKey(key)}`;

const rank = (key: string): number => alertInfo(identityOf(key).type).rank;

/** Like the tracker's transitions, but an alert stays open until its fault has not recurred for the quiet period. */
export function groupedTransitions(
  tracker: Tracker,
  before: OpenAlerts,
  now: Millis,
  options: Options,
): Transitions {
  const single = tracker.transitions(before, now, options);
  const open = { ...single.open };
  const fired = new Map<string, Alert>();
  for (const alert of single.alerts) {
    const { key, resolvedAt } = alert;
    const [was, is] = [before[key], open[key]];
    if (resolvedAt === undefined) fired.set(key, alert);
    else if (was) open[key] = { ...was, causes: [], endedAt: Math.max(was.at, Date.parse(resolvedAt)) };
    if (is && !was) open[key] = { ...is, unsent: true };
  }
  const alerts: Alert[] = [];
  let { nextAt } = single;

  // An alert waits for its worse relatives, and for those that have ended too, so that they share a message.
  const close = (keys: readonly string[]): void => {
    for (const key of keys) {
      const entry = open[key];
      if (entry?.endedAt === undefined) continue;
      const { at, unsent } = entry;
      // A recurrence moves the end, even if it was too short to fire.
      const seen = tracker.lastSeen(key);
      const endedAt = Math.max(entry.endedAt, seen === Infinity ? 0 : seen);
      open[key] = { ...entry, endedAt };
      const ends = keys
        .filter((other) => open[other] && (open[other].endedAt !== undefined || rank(other) > rank(key)))
        .map((other) => Math.max(open[other]?.endedAt ?? Infinity, tracker.lastSeen(other)));
      const closesAt = Math.max(...ends) + tracker.quietPeriod;
      // Its end is stored first.
      if (now < closesAt || before[key]?.endedAt === undefined) nextAt = Math.min(nextAt, closesAt);
      else {
        delete open[key];
        if (!unsent) alerts.push(resolvedAlert(key, at, endedAt, options));
      }
    }
  };

  // Neither a recurrence nor members that fail in turn make it worse.
  const isNews = ({ key, type, reminder }: Alert): boolean =>
    reminder ??
    (type === 'Degraded' ? tracker.firing(key, 0, now).length > 1 : before[key]?.endedAt === undefined);

  const report = (key: string, hasRoom: boolean): void => {
    const entry = open[key];
    if (entry === undefined) return;
    const { unsent, ...sent } = entry;
    const uncovered = unsent && hasRoom && !options.isSilenced?.(subjectOfKey(key));
    const alert = fired.get(key) ?? (uncovered ? tracker.firing(key, sent.at, now)[0] : undefined);
    if (alert === undefined || !(unsent || isNews(alert))) return;
    open[key] = sent;
    alerts.push(alert);
  };

  for (const keys of Map.groupBy(Object.keys(open), groupOf).values()) {
    const hasRoom = alerts.length + fired.size < options.room;
    if (hasRoom) close(keys);
    const worst = Math.max(...keys.filter((key) => key in open).map(rank));
    for (const key of keys) if (rank(key) === worst) report(key, hasRoom);
  }
  return { open, alerts, nextAt };
}

/** For a destination that no longer groups its alerts. */
export const ungrouped = (open: OpenAlerts): OpenAlerts =>
  Object.fromEntries(
    Object.entries(open).flatMap(([key, { endedAt: _, ...alert }]) => (alert.unsent ? [] : [[key, alert]])),
  );
