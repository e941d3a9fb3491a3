/** Belay 0.4.0 and earlier reported and stored only the text of a failure. No other file may match such a text. */
import { SECOND } from '../../../../../base/units.ts';
import type { RestoreCause } from '../../../../../model/kinds/restoreCause.ts';
import {
  BACKUP_UNUSABLE,
  causeOfOutput,
  oplogDamaged,
  REPLAY_FAILED,
  showsHostError,
  UNRELATED,
} from '../../../../../protocol/restoreCause.ts';

const NOT_THE_BACKUP =
  /\.pbm\.json is missing|another release of PBM|could not (take a|check the) safety backup|no progress|stopped responding/;
/** Captures the last intact time, and the seconds of the segment's last entry. */
const DAMAGED_SEGMENT = /after (\S+Z), oplog\/\S+_(\d{10})\.\d{10}\.\d+_[0-9a-f]+_\S+ is missing or damaged/;
const MISSING_OPLOG = /(pbmPitr\/\S+|a segment of the oplog archive) is missing/;
const BAD_BACKUP = /is missing or damaged|deleted and inserted again|which PBM cannot load/;
const MISMATCH = /does not match the (source|saved oplog)/;

export function causeOfReleasedText(message: string): RestoreCause {
  // A rollback reads another backup.
  const [text = ''] = message.split(/; (?:the rollback|warning:) /);
  if (NOT_THE_BACKUP.test(text) || showsHostError(text)) return UNRELATED;
  const [, from, to] = DAMAGED_SEGMENT.exec(text) ?? [];
  if (from !== undefined) return oplogDamaged(Date.parse(from), Number(to) * SECOND);
  if (MISSING_OPLOG.test(text)) return { code: 'OplogMissing' };
  if (BAD_BACKUP.test(text)) return BACKUP_UNUSABLE;
  return MISMATCH.test(text) ? REPLAY_FAILED : causeOfOutput(text);
}

/** The cause of a failed job or Restore. */
export const causeOf = ({
  cause,
  message = '',
}: {
  readonly cause?: RestoreCause | undefined;
  readonly message?: string | undefined;
}): RestoreCause => cause ?? causeOfReleasedText(message);
