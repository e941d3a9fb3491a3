/** The causes of failed restores in the reports of agents, and in the output of other programs. */
import type { Millis } from '../base/units.ts';
import type { RestoreCause } from '../model/kinds/restoreCause.ts';

export const UNRELATED: RestoreCause = { code: 'Unrelated' };
export const UNKNOWN: RestoreCause = { code: 'Unknown' };
export const BACKUP_UNUSABLE: RestoreCause = { code: 'BackupUnusable' };
export const REPLAY_FAILED: RestoreCause = { code: 'ReplayFailed' };

/** The saved oplog is intact until `from`. A backup from after `to` does not need the damaged file. */
export const oplogDamaged = (from: Millis, to: Millis): RestoreCause => ({
  code: 'OplogDamaged',
  from: new Date(from).toISOString(),
  to: new Date(to).toISOString(),
});

const HOST_ERRORS = [
  /no space left|quota exceeded|out of memory|cannot allocate|too many open files|input\/output error/i,
  /timed out|i\/o timeout|deadline exceeded|connection (reset|refused)/i,
];
const BAD_FILE = /invalid BSONSize|crc mismatch/i;
const REJECTED_DATA =
  /E11000|\((BadValue|BSONObjectTooLarge|CannotCreateIndex|DocumentValidationFailure|DuplicateKey|ImmutableField|InvalidOptions|Location17419|NamespaceExists|NamespaceNotFound|TypeMismatch|UpdateOperationFailed)\)/;
const FAILED_ENTRY = /\(document omitted\) on .*? at (\d{4}-\S+Z)/;

/** Whether a program's output blames its host or the network. An error about the data may only be the consequence. */
export const showsHostError = (output: string): boolean => HOST_ERRORS.some((error) => error.test(output));

/** Classifies an error of PBM or mongod, which report only text. The documents in `output` must be redacted. */
export function causeOfOutput(output: string): RestoreCause {
  if (showsHostError(output)) return UNRELATED;
  if (!BAD_FILE.test(output) && !REJECTED_DATA.test(output)) return UNKNOWN;
  const inDump =
    output.includes('mongorestore') || (BAD_FILE.test(output) && !output.includes('replay chunk'));
  if (inDump) return BACKUP_UNUSABLE;
  const from = FAILED_ENTRY.exec(output)?.[1];
  return { ...REPLAY_FAILED, ...(from && { from }) };
}
