/** The rounds that upload the files of a running member before the hold, so that little is left for the spool. Pure. */
import { type Bytes, MIB, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';

/** Another round reads the changed files again and stores another copy of them, which only a long round is worth. */
const QUICK_ROUND: Millis = 2 * MINUTE;
/** Another round follows only if it would upload less than this share of the bytes that the last one uploaded. */
const GAIN = 0.5;
const MAX_ROUNDS = 5;
const NEGLIGIBLE: Bytes = MIB;
/** The average size of the pieces that restic stores again if any of their bytes has changed. */
const RESTIC_BLOB: Bytes = MIB;
/** The rate at which restic reads files on one busy CPU, in bytes a second. */
const SLOW_READING: Bytes = 25 * MIB;

export interface Round {
  readonly millis: Millis;
  /** The data that the repository did not have, before compression. */
  readonly newBytes: Bytes;
  /** What mongod wrote to its data files meanwhile, and in how many blocks. */
  readonly writtenBytes: Bytes;
  readonly writtenBlocks: number;
  readonly journalBytes: Bytes;
}

/**
 * Whether another round should precede the hold. The next pass must store at least the bytes that mongod wrote during the last
 * round. At worst, if the writes are scattered, it stores a whole blob for each written block. Another round follows a long one if even
 * that worst case is less than half of the last round. It also follows if the worst case would not fit into `room`, the space
 * for the spool, as long as the rounds keep shrinking.
 */
export function needsAnotherRound(rounds: readonly Round[], dataBytes: Bytes, room: Bytes): boolean {
  const [last, previous] = rounds.toReversed();
  if (last === undefined) return true;
  const scattered = Math.min(dataBytes, last.writtenBytes + last.writtenBlocks * RESTIC_BLOB);
  const mayShrink =
    last.writtenBytes < GAIN * last.newBytes &&
    last.newBytes < GAIN * (previous?.newBytes ?? Number.POSITIVE_INFINITY);
  const isWorthwhile = scattered > room || (last.millis > QUICK_ROUND && scattered < GAIN * last.newBytes);
  return mayShrink && isWorthwhile && last.writtenBytes > NEGLIGIBLE && rounds.length < MAX_ROUNDS;
}

/** By how much files of this size, with the journal, can grow while checkpoints are paused after this round. */
export function expectedGrowth({ millis, writtenBytes, journalBytes }: Round, dataBytes: Bytes): Bytes {
  const share = Math.min(1, (dataBytes * SECOND) / SLOW_READING / millis);
  return Math.min(dataBytes, share * writtenBytes) + share * journalBytes;
}
