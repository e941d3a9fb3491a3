import type { ApiObject } from '../../../api/objects.ts';
import type { StatusOf } from '../../../base/objectTypes.ts';
import { formatDuration } from '../../../base/units.ts';

/** The fields that are read without knowing an object's kind. Each kind of job has its own states. */
export type AnyStatus = StatusOf<'MongoDB'> &
  Omit<StatusOf<'Operation'>, 'state'> & { readonly state?: string };

/** An object's status, or an empty one. */
export const statusOf = (object: ApiObject): AnyStatus => object.status ?? {};

/** Shows a lag of less than a second as 0 s. */
export const lag = (millis: number): string => (millis < 1000 ? '0 s' : formatDuration(millis));
