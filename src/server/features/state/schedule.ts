/** The schedule of state backups is a single object of an internal kind. */

import type { StateSchedule } from '../../../api/state.ts';
import { belay } from '../../../base/commandLine.ts';
import { valueOr } from '../../../base/result.ts';
import { HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { parseDuration } from '../../../model/schema/quantity.ts';
import { recordKey } from '../../core/records.ts';

export const SCHEDULE_KIND = 'StateSchedule';
export const SCHEDULE_KEY = recordKey(SCHEDULE_KIND, 'control-plane');
const RETRY: Millis = 5 * MINUTE;

declare module '../../../base/objectTypes.ts' {
  interface ObjectTypes {
    [SCHEDULE_KIND]: {
      /** A new `request` makes a backup due. */
      spec: Omit<StateSchedule, 'pending' | 'last' | 'failure'> & { readonly request: string };
      /** The request and master key of the last attempt. */
      status: Pick<StateSchedule, 'last' | 'failure'> & { readonly request: string; readonly keyId: string };
    };
  }
}

export type StoredSchedule = StoredObject<typeof SCHEDULE_KIND>;

const intervalOf = ({ spec }: StoredSchedule): Millis => valueOr(parseDuration(spec.every), HOUR);

/** A rotated master key opens no earlier backup, so it makes one due. */
export function dueAt(schedule: StoredSchedule, keyId: string): Millis {
  const { spec, status } = schedule;
  if (status?.request !== spec.request || status.keyId !== keyId) return 0;
  if (status.failure) return Date.parse(status.failure.at) + Math.min(RETRY, intervalOf(schedule));
  return status.last ? Date.parse(status.last.at) + intervalOf(schedule) : 0;
}

export function scheduleProblem(schedule: StoredSchedule, now: Millis): string | null {
  const { last, failure } = schedule.status ?? {};
  if (failure) return `the last state backup failed: ${failure.message}`;
  if (last === undefined) return 'the first state backup has not finished';
  return now > Date.parse(last.at) + intervalOf(schedule) + HOUR
    ? `there has been no state backup since ${last.at}`
    : null;
}

export const scheduleCommand = ({
  namespace,
  storage,
}: Pick<StateSchedule, 'namespace' | 'storage'>): string => belay(namespace, 'state', 'schedule', storage);
