import type { MongoDBStatus } from '../../../src/model/index.ts';

export type AdvisedRemedy = NonNullable<MongoDBStatus['remedies']>[number];

/** Reading and unspecified manual work repair nothing in a test, and deletion is not a recovery. */
const NEVER_FOLLOWED: ReadonlySet<string> = new Set(['Manual', 'ReadLogs', 'EditSpec', 'DeleteDatabase']);

/**
 * The first remedy that is possible. `canDo` supplies only what Belay cannot know, such as whether a host is gone
 * permanently.
 */
export const nextRemedy = (
  status: Pick<MongoDBStatus, 'remedies'> | null | undefined,
  canDo: (remedy: AdvisedRemedy) => boolean,
): AdvisedRemedy | undefined =>
  status?.remedies?.find((remedy) => !NEVER_FOLLOWED.has(remedy.action) && canDo(remedy));
