/** A destination's persisted state, and its pure updates. */

import type { DeliveryStatus } from '../../../api/notifications.ts';
import { backoff } from '../../../base/backoff.ts';
import { equalValues } from '../../../base/equal.ts';
import { formatMoment, type Millis } from '../../../base/units.ts';
import type { Alert, DestinationFormat, Notification } from '../../../protocol/notifications.ts';
import {
  ALERTS_PER_NOTIFICATION,
  DELIVERIES_KEPT,
  FIRST_RETRY,
  GROUP_WAIT,
  MAX_OPEN,
  MAX_OPEN_BYTES,
  MAX_REJECTED,
  MAX_RETRY,
  MAX_RETRY_AFTER,
  PACE,
} from './limits.ts';
import { summaryOf } from './text.ts';
import type { OpenAlerts, Transitions } from './tracker.ts';
import type { SendFailure } from './webhook.ts';

interface Failure {
  readonly message: string;
  readonly attempts: number;
  readonly since: Millis;
  /** The generation of the destination. A change to it ends the backoff. */
  readonly generation: number;
}

interface Rejected extends Failure {
  readonly alert: Alert;
  readonly retryAt: Millis;
}

export interface Outbox {
  readonly open: OpenAlerts;
  readonly queue: readonly Alert[];
  /** Stored before its first attempt, so that every attempt, from any control plane, has the same id and body. */
  readonly sending: Notification | null;
  readonly sendAt: Millis;
  readonly failure: Failure | null;
  /** Alerts that the receiver refused for their content. They are retried singly, while nothing else waits. */
  readonly rejected?: readonly Rejected[];
  /** The most alerts in the next notification, after a larger one was refused. */
  readonly size?: number;
  readonly delivered: DeliveryStatus['delivered'];
}

export const EMPTY_OUTBOX: Outbox = {
  open: {},
  queue: [],
  sending: null,
  sendAt: 0,
  failure: null,
  delivered: [],
};

export const queuedIn = ({ queue, sending }: Outbox): number => queue.length + (sending?.alerts.length ?? 0);

/** The most open alerts. Their size depends on their causes, and a state that is too large to store would stop every alert. */
export const maxOpenIn = ({ open }: Outbox): number =>
  JSON.stringify(open).length < MAX_OPEN_BYTES ? MAX_OPEN : 0;

/**
 * A firing alert replaces the queued ones with its key, so a flapping problem cannot fill the queue. While deliveries
 * work, the end of the previous incident is still sent. So is the resolution with the most updates, because only it
 * ends all their PagerDuty keys.
 */
export function withTransitions(
  outbox: Outbox,
  transitions: Transitions,
  now: Millis,
  grouped: boolean,
): Outbox {
  // A reminder adds nothing to an alert that the receiver has yet to get.
  const waits = (key: string): boolean =>
    [...(outbox.sending?.alerts ?? []), ...outbox.queue].some((alert) => alert.key === key);
  const alerts = transitions.alerts
    .filter(({ key, reminder }) => !reminder || !waits(key))
    .map(({ faults: _, ...alert }) => alert);
  const { open } = transitions;
  if (alerts.length === 0) return equalValues(open, outbox.open) ? outbox : { ...outbox, open };
  const firing = new Set(alerts.filter(({ state }) => state === 'firing').map(({ key }) => key));
  if (grouped && outbox.failure === null)
    for (const { key, state } of outbox.queue) if (state === 'resolved') firing.delete(key);
  const endsOfUpdates = outbox.queue
    .filter(({ state, update }) => state === 'resolved' && update !== undefined)
    .sort((a, b) => (b.update ?? 0) - (a.update ?? 0));
  const stays = (alert: Alert): boolean =>
    !firing.has(alert.key) || alert === endsOfUpdates.find(({ key }) => key === alert.key);
  return {
    ...outbox,
    open,
    queue: [...outbox.queue.filter(stays), ...alerts],
    sendAt: queuedIn(outbox) === 0 ? now + GROUP_WAIT : outbox.sendAt,
  };
}

const retryTime = (rejected: Rejected, generation: number): Millis =>
  rejected.generation === generation ? rejected.retryAt : 0;

const nextRejected = ({ rejected = [] }: Outbox, generation: number): Rejected | undefined =>
  rejected.toSorted((a, b) => retryTime(a, generation) - retryTime(b, generation))[0];

/** A later alert supersedes a rejected one with its key, which must not arrive after it. */
const rejectedWithout = ({ rejected = [] }: Outbox, alerts: readonly Alert[]): readonly Rejected[] =>
  rejected.filter(({ alert }) => !alerts.some(({ key }) => key === alert.key));

/** Infinite if there is nothing to send. */
export function sendTime(outbox: Outbox, generation: number, now = outbox.sendAt): Millis {
  const wasClockPutBack = outbox.sendAt - now > MAX_RETRY + MAX_RETRY_AFTER;
  const hasNewSpec = outbox.failure !== null && outbox.failure.generation !== generation;
  if (queuedIn(outbox) > 0) return wasClockPutBack || hasNewSpec ? 0 : outbox.sendAt;
  const rejected = nextRejected(outbox, generation);
  return rejected ? retryTime(rejected, generation) : Number.POSITIVE_INFINITY;
}

/** With more alerts than one notification holds, the critical ones go first. */
export function withNotification(
  outbox: Outbox,
  id: string,
  format: DestinationFormat,
  generation: number,
): Outbox {
  const rejected = queuedIn(outbox) === 0 && nextRejected(outbox, generation);
  if (rejected) return { ...outbox, sending: { id, alerts: [rejected.alert] } };
  const size = format === 'pagerduty' ? 1 : (outbox.size ?? ALERTS_PER_NOTIFICATION);
  // A larger one was made for the destination's earlier format.
  if (outbox.sending !== null && outbox.sending.alerts.length <= size) return outbox;
  const all = [...(outbox.sending?.alerts ?? []), ...outbox.queue];
  const rank = ({ severity }: Alert): number => Number(all.length > size && severity !== 'critical');
  const alerts = all.toSorted((a, b) => rank(a) - rank(b));
  return { ...outbox, sending: { id, alerts: alerts.slice(0, size) }, queue: alerts.slice(size) };
}

export function withDelivery(
  outbox: Outbox,
  { id, alerts }: Notification,
  now: Millis,
  warning?: string,
): Outbox {
  const delivery = { id, at: formatMoment(now), summary: summaryOf(alerts), ...(warning && { warning }) };
  return {
    ...outbox,
    sending: null,
    sendAt: now + PACE,
    failure: null,
    rejected: rejectedWithout(outbox, alerts),
    size: Math.min(
      ALERTS_PER_NOTIFICATION,
      outbox.queue.length > 0 ? 2 * (outbox.size ?? Infinity) : Infinity,
    ),
    delivered: [delivery, ...outbox.delivered].slice(0, DELIVERIES_KEPT),
  };
}

export function withFailure(outbox: Outbox, failure: SendFailure, generation: number, now: Millis): Outbox {
  const before = outbox.failure?.generation === generation ? outbox.failure : null;
  const attempts = (before?.attempts ?? 0) + 1;
  const asked = Math.min(failure.retryAfter ?? 0, MAX_RETRY_AFTER);
  return {
    ...outbox,
    sendAt: now + Math.max(asked, backoff(attempts, FIRST_RETRY, MAX_RETRY)),
    failure: { message: failure.message, attempts, since: before?.since ?? now, generation },
  };
}

/** Halves a refused notification, and sets a single alert aside. */
export function withRejection(
  outbox: Outbox,
  { alerts }: Notification,
  { message }: SendFailure,
  generation: number,
  now: Millis,
): Outbox {
  const next = { ...outbox, sending: null, failure: null, sendAt: now + PACE };
  const [alert] = alerts;
  if (alert === undefined || alerts.length > 1)
    return { ...next, queue: [...alerts, ...outbox.queue], size: Math.ceil(alerts.length / 2) };
  const before = outbox.rejected?.find(
    (old) => old.alert.key === alert.key && old.alert.state === alert.state,
  );
  const attempts = (before?.attempts ?? 0) + 1;
  const entry = {
    alert,
    attempts,
    generation,
    message: `${message} (${summaryOf(alerts)} was set aside)`,
    since: before?.since ?? now,
    retryAt: now + backoff(attempts, FIRST_RETRY, MAX_RETRY),
  };
  return {
    ...next,
    rejected: [...rejectedWithout(outbox, alerts), entry].slice(-MAX_REJECTED),
    size: outbox.queue.length > 0 ? 1 : ALERTS_PER_NOTIFICATION,
  };
}

export function statusOf(outbox: Outbox): DeliveryStatus {
  const { open, sendAt, delivered, sending } = outbox;
  const failure = outbox.failure ? { ...outbox.failure, retryAt: sendAt } : outbox.rejected?.at(-1);
  return {
    firing: Object.values(open).filter(({ unsent }) => !unsent).length,
    queued: queuedIn(outbox) + rejectedWithout(outbox, sending?.alerts ?? []).length,
    ...(failure && {
      failure: {
        message: failure.message,
        attempts: failure.attempts,
        since: formatMoment(failure.since),
        retryAt: formatMoment(failure.retryAt),
      },
    }),
    delivered,
  };
}
