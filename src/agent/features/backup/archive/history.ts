/** Finds where a member's oplog passes from one history to the next. Each restore and undo raises the term by an epoch. */

import type { Document } from 'mongodb';
import { type MongoClient, Timestamp } from 'mongodb';
import type { Position } from '../../../../backup/archive/layout.ts';
import { isAnotherHistory } from '../../../../backup/oplog/breaks.ts';
import { oplogOf } from '../../../../driver/oplog.ts';
import { isLaterHistory } from '../../../../protocol/dataDirectory.ts';
import { findPosition, hasEntry, localRead, position, positionRead } from './source.ts';

/** The message of the first oplog entry of restored data. */
export const RESTORED = 'restored from a snapshot';

interface Boundary {
  readonly before: Position;
  readonly after: Position;
}

async function entryFrom(member: MongoClient, ts: bigint): Promise<Position> {
  const entry = await oplogOf(member).findOne({ ts: { $gte: new Timestamp(ts) } }, positionRead());
  if (entry === null) throw new Error('the oplog has changed during the search');
  return position(entry);
}

/** The first entry that `isLater`, which holds for `until` but not for `from`. It bisects, because a scan could read gigabytes. */
export async function findBoundary(
  member: MongoClient,
  from: Position,
  until: Position,
  isLater: (entry: Position) => boolean,
): Promise<Boundary> {
  for (let [before, limit] = [from, until.ts]; ;) {
    const after = await entryFrom(member, before.ts + 1n);
    if (isLater(after)) return { before, after };
    const middle = (after.ts + limit) / 2n;
    const probed = await entryFrom(member, middle);
    [before, limit] = isLater(probed) ? [after, middle] : [probed, limit];
  }
}

/** The contents of a no-op entry. */
export const noteAt = async (member: MongoClient, { ts }: Position): Promise<Document | undefined> =>
  (await oplogOf(member).findOne({ ts: new Timestamp(ts), op: 'n' }, localRead()))?.['o'];

/** The beginning of the history that has the entry `current`; null if the oplog does not reach back to it. */
export async function findHistoryStart(member: MongoClient, current: Position): Promise<Boundary | null> {
  const oldest = await findPosition(member);
  if (oldest === null) return null;
  const isCurrent = ({ ts, term }: Position): boolean =>
    ts > oldest.ts && !isLaterHistory(Number(term), Number(current.term));
  if (!isAnotherHistory(oldest.term, current.term) && (await noteAt(member, oldest))?.['msg'] !== RESTORED)
    return null;
  const start = await findBoundary(member, oldest, current, isCurrent);
  // The oplog may have been truncated between two queries.
  return (await hasEntry(member, start.before)) ? start : null;
}
