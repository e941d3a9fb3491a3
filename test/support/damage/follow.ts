import type { MongoDBStatus } from '../../../src/model/index.ts';

export type AdvisedRemedy = NonNullable<MongoDBStatus['remedies']>[number];

/** Reading and unspecified manual work repair nothing in a test. */
const NEVER_FOLLOWED: ReadonlySet<string> = new Set(['Manual', 'ReadLogs', 'EditSpec', 'TaintNode']);

/**
 * The first remedy that is possible. `canDo` supplies only what Belay cannot know, such as whether a host is gone
 * permanently. Deleting the database is not a recovery.
 */
export const nextRemedy = (
  status: Pick<MongoDBStatus, 'remedies' | 'phase'> | null | undefined,
  canDo: (remedy: AdvisedRemedy) => boolean,
): AdvisedRemedy | undefined =>
  status?.remedies?.find(
    (remedy) =>
      remedy.source === undefined &&
      !NEVER_FOLLOWED.has(remedy.action) &&
      (remedy.action !== 'DeleteDatabase' || status.phase === 'Deleting') &&
      canDo(remedy),
  );
