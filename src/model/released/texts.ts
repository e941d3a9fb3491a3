/**
 * Belay 0.4.0 and earlier stored and sent some causes only as text. `translateReleased` adds their codes in the store's migration,
 * and where such data enters from a storage, an agent's journal or a Kubernetes resource. So no other code matches a text that
 * Belay wrote. The texts here are those of the releases, and never change.
 */
import { SECOND } from '../../base/units.ts';
import type { RangeEndCode } from '../kinds/rangeEnd.ts';
import { causeOfOutput, type RestoreCause, showsHostError } from '../kinds/restoreCause.ts';
import { isMap, type Loose, textAt } from '../schema/paths.ts';

const RANGE_END_CODES: ReadonlyMap<string, RangeEndCode> = new Map([
  ['the database was restored', 'Restored'],
  ['the database continued with other data', 'OtherData'],
  ['the feature compatibility version changed', 'FcvChanged'],
  ['a shard was added', 'ShardAdded'],
  ['a shard was removed', 'ShardRemoved'],
  ['a shard was added or removed', 'ShardsChanged'],
  ['the oplog has a gap, in which it was not saved', 'NotSaved'],
  ['a segment of the oplog archive is missing or damaged', 'SegmentLost'],
]);

/** Returns a function that adds the code to each record, at any depth, that has only the reason for a range's end. */
const addingEndCodes = (reasonField: string, codeField: string) =>
  function translate(value: unknown): unknown {
    if (Array.isArray(value)) return value.map(translate);
    if (!isMap(value)) return value;
    const reason = textAt(value, reasonField);
    if (reason !== undefined)
      return { ...value, [codeField]: value[codeField] ?? RANGE_END_CODES.get(reason) ?? 'Other' };
    let translated = value;
    for (const field in value) {
      const part = translate(value[field]);
      if (part !== value[field]) translated = { ...translated, [field]: part };
    }
    return translated;
  };
const withEndCodes = addingEndCodes('endReason', 'endCode');
const withRangeEndCodes = addingEndCodes('rangeEndReason', 'rangeEndCode');

const NOT_THE_BACKUP =
  /\.pbm\.json is missing|another release of PBM|could not (take a|check the) safety backup|no progress|stopped responding/;
/** Captures the last intact time, and the seconds of the segment's last entry. */
const DAMAGED_SEGMENT = /after (\S+Z), oplog\/\S+_(\d{10})\.\d{10}\.\d+_[0-9a-f]+_\S+ is missing or damaged/;
const MISSING_OPLOG = /(pbmPitr\/\S+|a segment of the oplog archive) is missing/;
const BAD_BACKUP = /is missing or damaged|deleted and inserted again|which PBM cannot load/;
const MISMATCH = /does not match the (source|saved oplog)/;

function restoreCauseOf(message: string): RestoreCause {
  // A rollback reads another backup.
  const [text = ''] = message.split(/; (?:the rollback|warning:) /);
  if (NOT_THE_BACKUP.test(text) || showsHostError(text)) return { code: 'Unrelated' };
  const [, from, to] = DAMAGED_SEGMENT.exec(text) ?? [];
  if (from !== undefined)
    return {
      code: 'OplogDamaged',
      from: new Date(from).toISOString(),
      to: new Date(Number(to) * SECOND).toISOString(),
    };
  if (MISSING_OPLOG.test(text)) return { code: 'OplogMissing' };
  if (BAD_BACKUP.test(text)) return { code: 'BackupUnusable' };
  return MISMATCH.test(text) ? { code: 'ReplayFailed' } : causeOfOutput(text);
}

/** A message began with what failed, and continued with its consequences. */
function withCause(failure: Loose): Loose {
  const text = textAt(failure, 'message') ?? '';
  return { ...failure, cause: failure['cause'] ?? { ...restoreCauseOf(text), message: text.split('; ')[0] } };
}

function withHold(lock: Loose): Loose {
  const [holder, ...why] = (textAt(lock, 'description') ?? '').split(': ');
  return { hold: { holder, why: why.join(': ') }, ...lock };
}

function withUndoNote(status: Loose): Loose {
  if (status['undoUntil'] === undefined || status['undoNote'] !== undefined) return status;
  const [undoNote] = /it can be undone until [^;]*/.exec(textAt(status, 'message') ?? '') ?? [];
  return { ...status, ...(undoNote && { undoNote }) };
}

/** A capitalized name is a kind, whose status is translated. */
const TRANSLATIONS = {
  MongoDB: (status) => (status['backup'] ? { ...status, backup: withEndCodes(status['backup']) } : status),
  Backup: (status) => (status['rangeEndReason'] ? withRangeEndCodes(status) : status),
  BackupStorage: withRangeEndCodes,
  Restore: (status) => withUndoNote(status['state'] === 'Failed' ? withCause(status) : status),
  /** An agent's report or listing. */
  ranges: withEndCodes,
  /** A break in the record of the saved oplog, which agents keep on the storage. */
  oplogBreak: addingEndCodes('reason', 'code'),
  /** A failed job or check of a restore. */
  failure: withCause,
  /** Belay's own request for a maintenance lock. */
  lock: withHold,
} satisfies Record<string, (data: Loose) => unknown>;

/** Returns `data` with the codes that it lacks. The data of any other source needs no translation. */
export function translateReleased<T>(source: keyof typeof TRANSLATIONS | (string & {}), data: T): T {
  if (!isMap(data) || !Object.hasOwn(TRANSLATIONS, source)) return data;
  return TRANSLATIONS[source as keyof typeof TRANSLATIONS](data) as T;
}
