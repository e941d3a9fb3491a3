/** The timestamp and the read concern of a position, and the failures of one that cannot be continued. */
import { type Document, Timestamp } from 'mongodb';
import { formatMoment } from '../../base/units.ts';
import { timeOf } from '../../collections/oplog/timestamp.ts';
import { MigrationFailure } from '../failure.ts';
import type { FeedPosition } from './types.ts';

/** Zero without a feed. */
export const timestampOf = ({ time = '0' }: FeedPosition): bigint => BigInt(time);

/** A read with this concern sees every change up to the position, and none that an election can undo. */
export function readConcernAt(position: FeedPosition): Document {
  if (position.kind === 'none') return { level: 'local' };
  return { level: 'majority', afterClusterTime: new Timestamp(timestampOf(position)) };
}

export const historyLost = (ts: bigint): MigrationFailure =>
  new MigrationFailure(
    'SourceHistoryLost',
    `the source's oplog no longer reaches back to ${formatMoment(timeOf(ts))}, so changes would be missed`,
  );

export const sourceReplaced = (ts: bigint): MigrationFailure =>
  new MigrationFailure(
    'SourceReplaced',
    `the source has another history than at ${formatMoment(timeOf(ts))}: it was replaced, restored or rolled back`,
  );
