/** Conditions and warnings keep their commands apart from their text, for `status.remedies`. */

import type { Remedy } from '../../../model/remedies/remedy.ts';
import type { Condition } from '../../../model/schema/meta.ts';

export interface Notice {
  readonly reason: string;
  readonly message: string;
  readonly remedies?: readonly Remedy[];
}

export type ConditionDraft = Notice & Pick<Condition, 'type' | 'status'>;

/** Text alone if no command helps. */
export type StatusWarning = string | Notice;

export const warning = (reason: string, message: string, ...remedies: readonly Remedy[]): Notice => ({
  reason,
  message,
  remedies,
});

export const warningText = (warning: StatusWarning): string =>
  typeof warning === 'string' ? warning : warning.message;
