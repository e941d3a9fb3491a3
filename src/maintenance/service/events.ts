/** Events of maintenance tasks. */

import type { Millis } from '../../base/units.ts';
import type { NewEvent } from '../../engine/store.ts';
import { DEFAULT_NAMESPACE } from '../../model/index.ts';
import { type Action, type Entry, namesText, type Permission } from '../availability/index.ts';
import { type StoredTaskRef, TASK_KIND } from './taskStore.ts';

const nameOf = ({ scope }: Action): string => {
  if (scope.kind === 'host') return `host ${scope.host}`;
  if (scope.kind === 'node') return scope.node;
  return scope.disks
    .map((d) =>
      d.kind === 'id'
        ? `disk ${d.disk} of ${d.node}`
        : d.kind === 'path'
          ? `disk ${d.path} of ${d.host}`
          : `vdisk of ${d.node}`,
    )
    .join(', ');
};

const listText = (held: readonly Pick<Permission, 'action'>[]): string =>
  namesText(held.map((p) => nameOf(p.action)));

/** The event for disabling or enabling new locks. */
export function switchEvent(off: boolean, by: string, at: Millis): NewEvent {
  const who = by === '' ? '' : ` by ${by}`;
  return {
    namespace: DEFAULT_NAMESPACE,
    regarding: { kind: TASK_KIND, name: 'switch', uid: 'maintenance-switch' },
    type: off ? 'Warning' : 'Normal',
    reason: off ? 'MaintenanceSwitchedOff' : 'MaintenanceSwitchedOn',
    message: off
      ? `maintenance switched off${who}: no new locks are granted`
      : `maintenance switched on${who}`,
    at,
  };
}

/**
 * The events between two versions of an entry. A forced grant is a warning, because it skips availability checks. `by`
 * is the requester, or empty if there is none or it is unknown.
 */
export function eventsOf(
  place: StoredTaskRef,
  before: Entry | null,
  after: Entry | null,
  now: Millis,
  by = '',
): readonly NewEvent[] {
  const entry = after ?? before;
  if (entry === null) return [];
  const had = new Set(before?.held.map((p) => p.id));
  const has = new Set(after?.held.map((p) => p.id));
  const granted = (after?.held ?? []).filter((p) => !had.has(p.id));
  const ended = (before?.held ?? []).filter((p) => !has.has(p.id));
  const expired = ended.filter((p) => p.deadline !== null && p.deadline <= now);
  const done = ended.filter((p) => !expired.includes(p));
  const force = entry.mode === 'force';
  const { namespace, kind, name } = place.key;
  const events: NewEvent[] = [];
  const add = (type: NewEvent['type'], reason: string, message: string): void => {
    events.push({ namespace, regarding: { kind, name, uid: place.uid }, type, reason, message, at: now });
  };
  const becameStale = after?.stale === true && before?.stale !== true;
  const waited = before?.pending ?? [];
  const ends = granted.length === 0 && expired.length === 0;
  const dropped = ends && (after?.pending ?? []).length === 0 ? waited : [];
  const who = by === '' ? '' : ` by ${by}`;
  const whose = by === '' || by === entry.owner ? '' : ` (owner ${entry.owner})`;
  const because = entry.description === '' ? '' : ` (${entry.description})`;
  if (granted.length > 0) {
    const message = `${entry.owner} acquired ${listText(granted)} in mode ${entry.mode}${because}`;
    add(force ? 'Warning' : 'Normal', force ? 'MaintenanceForced' : 'MaintenanceGranted', message);
  }
  if (done.length > 0) add('Normal', 'MaintenanceCompleted', `released${who}: ${listText(done)}${whose}`);
  if (dropped.length > 0)
    add('Normal', 'MaintenanceDropped', `pending actions dropped${who}: ${listText(dropped)}${whose}`);
  if (expired.length > 0) add('Warning', 'MaintenanceExpired', `locks expired: ${listText(expired)}`);
  if (becameStale) {
    const message = `not refreshed in time: the pending actions of ${entry.owner} do not block other tasks until the next refresh`;
    add('Warning', 'MaintenanceForgotten', message);
  }
  return events;
}
