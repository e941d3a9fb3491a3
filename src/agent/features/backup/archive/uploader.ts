/** What an archiver remembers between its rounds, and how each outcome changes it. Pure; round.ts decides from this state. */
import { type Millis, SECOND } from '../../../../base/units.ts';
import type { RoundState, UploaderRole } from './round.ts';

const RETRY: Millis = 5 * SECOND;
const LEAST_PATIENCE: Millis = 8 * SECOND;
/**
 * The share of the interval after which a secondary uploads again. With the primary's own period, it could always begin during
 * the primary's upload. Its segments would then always end later, and it would never see that the primary is back.
 */
const SECONDARY_PERIOD = 0.9;

export interface Uploader {
  /** The role in which the member took over the uploads; null on standby. */
  readonly role: UploaderRole | null;
  /** The member has not uploaded since it took over. */
  readonly isFirstUpload: boolean;
  /** Since when a standby has seen an upload due. */
  readonly dueSince: Millis | null;
  /** The key of the tip that the member last uploaded or saw, and when. */
  readonly seenTip: string | undefined;
  readonly seenAt: Millis;
}

export const newUploader = (now: Millis): Uploader => ({
  role: null,
  isFirstUpload: true,
  dueSince: null,
  seenTip: undefined,
  seenAt: now,
});

export const afterTakeOver = (uploader: Uploader, role: UploaderRole): Uploader => ({
  ...uploader,
  role,
  isFirstUpload: true,
  dueSince: null,
});

export const afterUpload = (uploader: Uploader, key: string, now: Millis): Uploader => ({
  ...uploader,
  isFirstUpload: false,
  seenTip: key,
  seenAt: now,
});

export const afterSeeing = (uploader: Uploader, tip: string | undefined, now: Millis): Uploader =>
  tip === uploader.seenTip ? uploader : { ...uploader, seenTip: tip, seenAt: now };

export const afterStandBy = (uploader: Uploader, dueSince: Millis | null): Uploader => ({
  ...uploader,
  role: null,
  dueSince,
});

/** The part of a round's state that comes from earlier rounds. `tip` is the key of the last segment that the member knows. */
export const rememberedState = (
  uploader: Uploader,
  tip: string | undefined,
  now: Millis,
): Pick<RoundState, 'uploaderRole' | 'dueSince' | 'advancedAt' | 'advancedByOther'> => ({
  uploaderRole: uploader.role,
  dueSince: uploader.dueSince,
  advancedAt: afterSeeing(uploader, tip, now).seenAt,
  advancedByOther: tip !== uploader.seenTip,
});

/** How long a standby lets a due upload wait. `random`, from 0 to 1, keeps two secondaries from taking over together. */
export const patienceOf = (interval: Millis, random: number): Millis =>
  Math.max(LEAST_PATIENCE, interval) * (1.2 + random);

/** The time from the beginning of one round to that of the next. */
export function roundPeriod({ role, isFirstUpload }: Uploader, interval: Millis, hasFailed: boolean): Millis {
  const period = role === 'secondary' ? SECONDARY_PERIOD * interval : interval;
  const retries = hasFailed || (role !== null && isFirstUpload);
  return retries ? Math.min(period, RETRY) : period;
}
