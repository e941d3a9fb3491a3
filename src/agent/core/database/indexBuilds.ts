import type { Document, MongoClient } from 'mongodb';
import type { IndexBuild } from '../../../protocol/facts.ts';

/** MongoDB runs three at a time by default. */
const MAX_REPORTED = 10;

/** The member's index builds, including those that wait for their commit quorum. */
export async function readIndexBuilds(client: MongoClient): Promise<readonly IndexBuild[]> {
  const reply = await client.db('admin').command({
    aggregate: 1,
    pipeline: [
      { $currentOp: { allUsers: true } },
      {
        $match: {
          $or: [
            // The building thread is not listed while it waits for the commit quorum, but the client's command is.
            { 'command.createIndexes': { $exists: true } },
            // A build that was resumed at startup may have no command.
            { msg: /^Index Build/ },
          ],
        },
      },
      { $sort: { opid: 1 } },
      { $project: { command: 1, ns: 1, msg: 1 } },
      { $limit: MAX_REPORTED },
    ],
    cursor: {},
    maxTimeMS: 1_000,
  });
  return (reply['cursor'].firstBatch as Document[]).map(({ command = {}, ns, msg = '' }) => ({
    namespace:
      command.$db && command.createIndexes ? `${command.$db}.${command.createIndexes}` : ns || 'a collection',
    indexes: ((command.indexes ?? []) as Document[]).flatMap(({ name }) =>
      typeof name === 'string' ? name : [],
    ),
    ...(msg.includes('draining') && { draining: true }),
  }));
}
