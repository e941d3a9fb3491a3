/** The OverrideWindows operation. */

import { belay } from '../../../../base/commandLine.ts';
import { definedFields } from '../../../../base/records.ts';
import { valueOr } from '../../../../base/result.ts';
import type { Millis } from '../../../../base/units.ts';
import { type OperationSpec, parseDuration } from '../../../../model/index.ts';
import type { Desired, Observed, State, WindowOverride } from '../types.ts';
import { end, endedBeforeStart, isEnded } from './ended.ts';
import type { OperationRequest } from './types.ts';

/** An override applies immediately, without queueing behind other operations. */
export function overrideWindows(state: State, desired: Desired, observed: Observed, now: Millis): State {
  let next = state;
  for (const request of observed.requests) {
    const { uid, spec } = request;
    if (spec.type !== 'OverrideWindows' || isEnded(next, uid)) continue;
    const { windowOverride: before, ...rest } = next;
    const override = spec.end === true ? null : longer(before, overrideOf(request, spec, now));
    const message = overrideText(desired, override, override === before, spec);
    const how = { state: 'Succeeded', message } as const;
    const over = { ...endedBeforeStart(uid, how, now), startedAt: now };
    next = end(override === null ? (rest as State) : { ...next, windowOverride: override }, over);
  }
  return next;
}

/** `isKept`: the active override lasts longer, so the new one has no effect. */
function overrideText(
  desired: Desired,
  override: WindowOverride | null,
  isKept: boolean,
  { duration, reason, mongodbResourceRef }: Extract<OperationSpec, { readonly type: 'OverrideWindows' }>,
): string {
  const because = reason === undefined ? '' : `: ${reason}`;
  if (override === null) return `maintenance windows apply again${because}`;
  const told = `maintenance windows are overridden until ${new Date(override.until).toISOString()}`;
  if (!isKept) return `${told}${because}`;
  return `${told} by ${override.operation}, so an override of ${duration} has no effect; to end it early: ${belay(desired.namespace, 'override-windows', mongodbResourceRef.name, '--end')}`;
}

function overrideOf(
  { name, requestedBy }: OperationRequest,
  { duration, reason }: Extract<OperationSpec, { readonly type: 'OverrideWindows' }>,
  now: Millis,
): WindowOverride {
  const until = now + valueOr(parseDuration(duration), 0);
  return { until, operation: name, ...definedFields({ reason, requestedBy }) };
}

/** An override never shortens an earlier one, which may be another user's. */
const longer = (before: WindowOverride | undefined, next: WindowOverride): WindowOverride =>
  before != null && before.until >= next.until ? before : next;
