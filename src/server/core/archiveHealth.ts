/** What notifications and metrics read about the oplog archive from a database's status. */

import type { MongoDBStatus } from '../../model/index.ts';
import { WRONG_CLOCK } from '../../model/kinds/clockSkew.ts';
import { SEGMENT_LOST } from '../../protocol/archive.ts';

type Range = NonNullable<MongoDBStatus['backup']>['restorable'][number];

/** The ends of ranges that follow from a user's request to Belay. Other reasons can quote an error, or a name. */
const REQUESTED =
  /^(the database (was restored|continued with)|the feature compatibility|a shard was added|the recovery window was removed)/;

/** The ranges that ended unexpectedly, each with the beginning of the next. A wrong clock has its own alert. */
export function archiveGaps({
  backup,
}: Partial<MongoDBStatus>): readonly (Range & { readonly resumedAt: string | undefined })[] {
  if (backup?.archive === undefined) return [];
  const empty = (backup.damagedAfter ?? []).map(
    (time): Range => ({ from: time, to: time, endReason: SEGMENT_LOST }),
  );
  return [...backup.restorable, ...empty]
    .sort((a, b) => Date.parse(a.from) - Date.parse(b.from))
    .map((range, index, all) => ({ ...range, resumedAt: all[index + 1]?.from }))
    .filter(
      ({ endReason }) => endReason !== undefined && endReason !== WRONG_CLOCK && !REQUESTED.test(endReason),
    );
}

const reasonOf = ({ conditions }: Partial<MongoDBStatus>): string =>
  conditions?.find(({ type }) => type === 'BackupReady')?.reason ?? '';

export const isOplogRunningOut = (status: Partial<MongoDBStatus>): boolean =>
  reasonOf(status) === 'ArchiveOplogRunningOut';

export const isArchiveBehind = (status: Partial<MongoDBStatus>): boolean =>
  status.backup?.archive?.problem !== undefined || isOplogRunningOut(status);
