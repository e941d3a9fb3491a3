/** `spec.acceptLoss`, for the clients that can only apply a file: the operator, Compose and the Ops Manager API. */
import { z } from 'zod';
import { isLossKind, LOSS_KINDS, type LossKind } from '../../base/lossKinds.ts';
import { listAt } from '../schema/paths.ts';

export const acceptLossField = z
  .array(
    z
      .string()
      .regex(
        new RegExp(`^(${LOSS_KINDS.join('|')})(/[a-z0-9-]+)?$`),
        `must be one of ${LOSS_KINDS.join(', ')}, optionally with a suffix such as /2`,
      ),
  )
  .optional()
  .describe(
    'Kinds of loss to accept, such as [protection]. An entry counts only in the change that adds it, so it can stay. The refusal of a change gives the value.',
  );

const entriesOf = (spec: unknown): readonly string[] => listAt(spec, 'acceptLoss').map(String);

/** The kinds of the entries that a change adds. */
export const addedAcceptances = (before: unknown, after: unknown): readonly LossKind[] =>
  entriesOf(after)
    .filter((entry) => !entriesOf(before).includes(entry))
    .map((entry) => entry.split('/')[0] ?? '')
    .filter(isLossKind);

/** An entry that accepts the kind in the next change of this spec. */
export function unusedEntry(spec: unknown, kind: LossKind): string {
  let entry: string = kind;
  for (let suffix = 2; entriesOf(spec).includes(entry); suffix++) entry = `${kind}/${suffix}`;
  return entry;
}
