/** The schedule of state backups is an object of an internal kind. Each copy has another one, so no storage delays the others. */

import type { StateSchedule } from '../../../api/state.ts';
import { belay } from '../../../base/commandLine.ts';
import { valueOr } from '../../../base/result.ts';
import { HOUR, MINUTE, type Millis } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { MAX_COPIES } from '../../../model/kinds/recoveryWindow.ts';
import { parseDuration } from '../../../model/schema/quantity.ts';
import { recordKey } from '../../core/records.ts';

export const SCHEDULE_KIND = 'StateSchedule';
export const SCHEDULE_KEY = recordKey(SCHEDULE_KIND, 'control-plane');
export const COPY_KEYS = Array.from({ length: MAX_COPIES }, (_, i) =>
  recordKey(SCHEDULE_KIND, `copy-${i + 1}`),
);
const RETRY: Millis = 5 * MINUTE;

declare module '../../../base/objectTypes.ts' {
  interface ObjectTypes {
    [SCHEDULE_KIND]: {
      /** A new `request` makes a backup due. */
      spec: Omit<StateSchedule, 'pending' | 'last' | 'failure' | 'copies'> & { readonly request: string };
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

/** The problems of all storages, or an empty text. With copies, each names its storage. */
export function schedulesProblem(
  main: StoredSchedule,
  copies: readonly StoredSchedule[],
  now: Millis,
): string {
  const problems = [main, ...copies].flatMap((schedule) => {
    const problem = scheduleProblem(schedule, now);
    if (problem === null) return [];
    return copies.length === 0 ? problem : `on BackupStorage ${schedule.spec.storage}, ${problem}`;
  });
  return problems.join('; ');
}

export const scheduleCommand = ({
  namespace,
  storage,
}: Pick<StateSchedule, 'namespace' | 'storage'>): string => belay(namespace, 'state', 'schedule', storage);
