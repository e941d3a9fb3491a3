import type { Millis } from '../../../../base/units.ts';

export type DataMoveStep =
  | { readonly kind: 'copyVolume'; readonly member: string; readonly id: string; readonly directory: string }
  | { readonly kind: 'discardVolumeCopy'; readonly member: string; readonly id: string };

/** The progress of a MoveData operation. Its uid is the id of the agent's job, and the restart token that completes it. */
export interface DataMoveWork {
  readonly kind: 'MoveData';
  readonly directory: string;
  readonly sentAt?: Millis | undefined;
  /** The incarnation of the agent that has accepted the job. */
  readonly acceptedBy?: string;
  /** The copy is ready, so the member's config has the restart token. */
  readonly restarts?: true;
}
