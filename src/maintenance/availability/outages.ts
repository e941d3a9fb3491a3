import type { Millis } from '../../base/units.ts';
import type { Fleet, Item, LockRef } from './fleet.ts';
import { APPROVED_PRIORITY, DEFAULT_DURATION, MEMBER_SETTLE } from './limits.ts';
import { itemsOf, resolve } from './resolve.ts';
import type { Action, Announcement, Permission } from './types.ts';

const endOf = ({ from }: Announcement, { duration }: Action): Millis => from + (duration ?? DEFAULT_DURATION);

/** Announced outages and the settling times after maintenance. They count as locks, but are never refused. */
export class Outages {
  all: readonly Announcement[] = [];

  /** The end of the first outage; infinite if there is none. */
  get nextEnd(): Millis {
    return this.all.reduce(
      (min, a) => a.actions.reduce((m, action) => Math.min(m, endOf(a, action) + 1), min),
      Number.POSITIVE_INFINITY,
    );
  }

  add(announcement: Announcement): void {
    this.all = [...this.all, announcement];
  }

  /** Removes the outages that have ended. */
  expire(now: Millis): void {
    this.all = this.all.filter((a) => a.actions.some((action) => endOf(a, action) >= now));
  }

  /** The outages that overlap the interval, as locks. */
  during(fleet: Fleet, from: Millis, to: Millis): readonly (readonly [Item, LockRef])[] {
    return this.all.flatMap((a) =>
      a.actions.flatMap((action) => {
        const until = endOf(a, action);
        if (a.from > to || until <= from) return [];
        const ref: LockRef = {
          kind: 'announced',
          priority: APPROVED_PRIORITY,
          owner: a.owner,
          until,
          ...(a.after === undefined ? {} : { after: a.after }),
        };
        return itemsOf(fleet, resolve(fleet, action)).map((item) => [item, ref] as const);
      }),
    );
  }
}

/** The outage that keeps a released lock's members unavailable for `MEMBER_SETTLE`; null if it has no members. */
export function settling(
  fleet: Fleet,
  task: string,
  { id, owner, action }: Permission,
  from: Millis,
): Announcement | null {
  const target = action.type === 'lock' ? resolve(fleet, action) : null;
  if (target?.kind !== 'nodes') return null;
  const members = target.nodes.filter((n) => fleet.setOf(n) !== undefined);
  if (members.length === 0) return null;
  const actions = members.map(
    (n): Action => ({
      type: 'lock',
      scope: { kind: 'node', node: fleet.nodes[n]?.key ?? '' },
      duration: MEMBER_SETTLE,
    }),
  );
  return { id: `settle-${id}`, owner, after: task, actions, from };
}
