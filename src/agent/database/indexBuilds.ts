import type { Document, MongoClient } from 'mongodb';
import type { IndexBuild } from '../../protocol/facts.ts';

/** MongoDB runs three at a time by default. */
const MAX_REPORTED = 10;

/** The member's index builds, including those that wait for their commit quorum. */
export async function readIndexBuilds(client: MongoClient): Promise<readonly IndexBuild[]> {
  const reply = await client.db('admin').command({
    aggregate: 1,
    pipeline: [
      { $currentOp: { allUsers: true } },
      // The threads that build. A client's createIndexes command only waits for one of them.
      { $match: { desc: /^IndexBuildsCoordinator/, ns: /\./ } },
      { $project: { ns: 1, names: '$command.indexes.name' } },
      { $sort: { ns: 1, names: 1 } },
      { $limit: MAX_REPORTED },
    ],
    cursor: {},
    maxTimeMS: 1_000,
  });
  return (reply['cursor'].firstBatch as Document[]).map(({ ns, names = [] }) => ({
    namespace: ns,
    indexes: names,
  }));
}
