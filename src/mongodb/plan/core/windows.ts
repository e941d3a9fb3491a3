/** Maintenance windows: the times when voluntary disruptions are allowed. */

import { Cron } from 'croner';
import type { Millis } from '../../../base/units.ts';
import { CRON_SYNTAX } from '../../../model/schema/schedule.ts';
import type { Desired, DesiredWindow, State, WindowOverride } from './types.ts';

/** `closed` describes the next window. */
export type WindowState =
  | { readonly kind: 'open'; readonly until: Millis }
  | { readonly kind: 'closed'; readonly opensAt: Millis; readonly text: string };
type ClosedWindow = Extract<WindowState, { readonly kind: 'closed' }>;

/** Always open without windows. A cron expression with no next run keeps it closed for a year at a time. */
export function windowAt(windows: readonly DesiredWindow[], now: Millis): WindowState {
  if (windows.length === 0) return { kind: 'open', until: Number.POSITIVE_INFINITY };
  const all = windows.map((window) => ({ window, at: startAfter(window, now - window.durationMillis) }));
  const open = all.filter(({ at }) => at <= now).map(({ window, at }) => at + window.durationMillis);
  if (open.length > 0) return { kind: 'open', until: Math.max(...open) };
  const next = all.reduce((a, b) => (a.at <= b.at ? a : b));
  return { kind: 'closed', opensAt: next.at, text: next.window.text };
}

const YEAR: Millis = 366 * 24 * 3_600_000;

function startAfter(window: DesiredWindow, after: Millis): Millis {
  const next = cronOf(window).nextRun(new Date(after));
  return next === null ? after + window.durationMillis + YEAR : next.getTime();
}

const crons = new Map<string, Cron>();
/** The cache size for parsed cron expressions. Few are distinct. */
const MOST_CRONS = 200;

function cronOf({ cron, timeZone }: Pick<DesiredWindow, 'cron' | 'timeZone'>): Cron {
  const key = `${timeZone} ${cron}`;
  const known = crons.get(key);
  if (known !== undefined) return known;
  if (crons.size >= MOST_CRONS) crons.clear();
  const made = new Cron(cron, { ...CRON_SYNTAX, timezone: timeZone, paused: true });
  crons.set(key, made);
  return made;
}

export function activeOverride(
  { windows }: Pick<Desired, 'windows'>,
  { windowOverride }: Pick<State, 'windowOverride'>,
  now: Millis,
): WindowOverride | null {
  return windows.length > 0 && windowOverride != null && now < windowOverride.until ? windowOverride : null;
}

/** The next window if a voluntary disruption must wait; null if a window is open or an override is active. */
export function closedWindow(
  desired: Pick<Desired, 'windows'>,
  state: Pick<State, 'windowOverride'>,
  now: Millis,
): ClosedWindow | null {
  if (activeOverride(desired, state, now) !== null) return null;
  const at = windowAt(desired.windows, now);
  return at.kind === 'closed' ? at : null;
}

export const formatMinute = (at: Millis): string =>
  `${new Date(at).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

export const closedWindowText = ({ text, opensAt }: ClosedWindow): string =>
  `the maintenance window (${text}), which opens at ${formatMinute(opensAt)}`;

/** The first run of a cron line in UTC after a time. */
export const nextCronRun = (cron: string, after: Millis): Millis =>
  cronOf({ cron, timeZone: 'UTC' }).nextRun(new Date(after))?.getTime() ?? after + YEAR;
