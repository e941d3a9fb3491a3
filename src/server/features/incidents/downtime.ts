/** Adds up the time without writes from a database's events. Pure. */
import type { Millis } from '../../../base/units.ts';
import type { Downtime, IncidentRecord, TimelineEntry } from '../../../engine/incidents.ts';
import { MARGIN } from './timeline.ts';

/** An outage ends without the event Writable if the database is suspended meanwhile. */
const ENDS = ['Writable', 'Ready', 'Suspended'];

const ended = ({ millis, since }: Downtime, at: Millis): Downtime => ({
  millis: millis + Math.max(0, at - (since ?? at)),
  since: null,
  countedUntil: at,
});

/** An event that is recorded later can date the start of an outage further back, by one of MongoDB's timeouts. */
function earliestStart(events: readonly TimelineEntry[], since: Millis): Millis {
  const earlier = events.filter(({ at }) => at < since && at >= since - 2 * MARGIN);
  const lastEnd = earlier.findLastIndex(({ reason }) => ENDS.includes(reason));
  return earlier.slice(lastEnd + 1).find(({ reason }) => reason === 'NotWritable')?.at ?? since;
}

/**
 * The downtime of an incident, with each event counted once. The total is stored, because a long incident outlasts its
 * events. A stall is reported only once it has lasted, so the outage in which it is found counts from `stalledSince`.
 */
export function downtimeOf(
  { downtime, startedAt, endedAt }: IncidentRecord,
  entries: readonly TimelineEntry[],
  stalledSince: Millis = Infinity,
): Downtime {
  const events = entries.filter(({ source }) => source === 'event').toSorted((a, b) => a.at - b.at);
  let total = downtime ?? { millis: 0, since: null, countedUntil: startedAt - MARGIN };
  if (total.since !== null) total = { ...total, since: earliestStart(events, total.since) };
  for (const { at, reason } of events) {
    if (at <= total.countedUntil || at > (endedAt ?? Infinity) + MARGIN) continue;
    const start = Math.min(earliestStart(events, at), Math.max(stalledSince, total.countedUntil));
    if (reason === 'NotWritable') total = { ...total, since: total.since ?? start, countedUntil: at };
    else if (total.since !== null && ENDS.includes(reason)) total = ended(total, at);
  }
  return endedAt !== null && total.since !== null && total.since <= endedAt ? ended(total, endedAt) : total;
}

export const millisWithoutWrites = ({ downtime, endedAt }: IncidentRecord, now: Millis): Millis =>
  downtime === undefined ? 0 : Math.round(ended(downtime, endedAt ?? now).millis);
