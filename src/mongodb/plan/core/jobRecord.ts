import type { Millis } from '../../../base/units.ts';

/** The persisted state of a job that an agent runs in the background. */
export interface JobRecord {
  /** How often the job was sent, and when last. */
  readonly attempts: number;
  readonly sentAt?: Millis;
  readonly silentSince?: Millis | undefined;
}
