import type { Millis } from '../../../base/units.ts';

/** The persisted state of a job that an agent runs in the background. */
export interface JobRecord {
  /** How often the job was sent, and when last. */
  readonly attempts: number;
  readonly sentAt?: Millis;
  readonly silentSince?: Millis | undefined;
}

/** The persisted state of requests that run one at a time. jobQueue.ts advances it. */
export interface JobQueue<Active, Ended> {
  readonly active?: Active;
  /** The results that the requests' objects do not show yet. */
  readonly ended: readonly Ended[];
}
