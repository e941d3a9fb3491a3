import type { BelayEvent } from '../kinds/event.ts';

/** One event for each stored time of a repeated one, oldest first. */
export const occurrencesOf = <Event extends Pick<BelayEvent, 'spec'>>(
  events: readonly Event[],
): readonly Event[] =>
  events
    .flatMap(
      (event): readonly Event[] =>
        event.spec.timestamps?.map((lastTimestamp) => ({
          ...event,
          spec: { ...event.spec, lastTimestamp },
        })) ?? [event],
    )
    .sort((a, b) => Date.parse(a.spec.lastTimestamp ?? '') - Date.parse(b.spec.lastTimestamp ?? ''));
