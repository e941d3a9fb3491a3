/** The restorable time that a change or an operation costs, for the warnings of `belay plan`. */

import type { Warning } from '../../../model/schema/problems.ts';
import type { PlannerInput } from '../core/planner.ts';
import { failureIn, mainLocation } from '../protection/backup/archive/archive.ts';
import { continuedLag, continuedSnapshots, locationOf } from '../protection/backup/archive/coverage.ts';
import { backupState } from '../protection/backup/state.ts';
import type { PreviewStep } from './preview.ts';

const UNTIL_BASE = 'the times from then until the next base backup has finished cannot be restored';

/** `input` has the new spec, and the state before the change. */
export const rangeWarnings = (input: PlannerInput, steps: readonly PreviewStep[]): readonly Warning[] => [
  ...storageWarnings(input).map((message) => ({ path: 'spec.backup.storage', message })),
  ...[...stopWarnings(input), ...stepWarnings(input, steps)].map((message) => ({
    path: 'spec.backup',
    message,
  })),
];

function storageWarnings(input: PlannerInput): readonly string[] {
  const { storage, pitr, continuous } = input.desired.backup ?? {};
  if (!pitr) return [];
  const { config } = backupState(input.state).applied ?? {};
  if (continuous === undefined)
    return config?.pitr.enabled && config.storage !== storage
      ? [`the saving of the oplog to ${config.storage} stops at once, and ${UNTIL_BASE}`]
      : [];
  const snapshots = continuedSnapshots(input);
  const old = snapshots[0]?.status.storage;
  if (old === undefined || snapshots.some((each) => locationOf(input, each) === mainLocation(input)))
    return [];
  const lag = failureIn(continuedLag(input));
  return lag === null ? [] : [`${lag.message}; unless ${old} recovers first, ${UNTIL_BASE}`];
}

function stopWarnings({ desired, state }: PlannerInput): readonly string[] {
  const { target } = backupState(state).archive ?? {};
  return target === undefined || desired.backup?.pitr
    ? []
    : [
        'the oplog archive stops, and the restorable range ends; later writes can be restored only from later backups',
      ];
}

function stepWarnings(input: PlannerInput, steps: readonly PreviewStep[]): readonly string[] {
  const { desired, state } = input;
  if (!desired.backup?.pitr || backupState(state).base === null) return [];
  const verbs = steps.map(({ verb }) => verb);
  const lag = failureIn(continuedLag(input));
  return [
    ...(verbs.includes('addShard')
      ? [`the restorable range ends when the shard is added, and ${UNTIL_BASE}`]
      : []),
    ...(lag !== null ? backlogRisks(verbs).map((risk) => `${lag.message}; ${risk}`) : []),
  ];
}

/** What these steps can do to the oplog entries that are not archived. */
function backlogRisks(verbs: readonly PreviewStep['verb'][]): readonly string[] {
  const deletesData = verbs.includes('deleteVolume') || verbs.includes('resetData');
  const suspends = verbs.includes('deleteRuntime') && !deletesData;
  return [
    suspends && 'those writes are only on the volumes until the database is resumed',
    verbs.includes('resizeOplog') &&
      'a smaller oplog can drop those entries, which ends the restorable range',
    deletesData &&
      "this deletes a member's copy of those entries, and the restorable range ends if the other members' oplogs do not reach back as far",
  ].filter((risk) => risk !== false);
}
