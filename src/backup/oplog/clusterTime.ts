/** Moves on a cluster time that stands still, as it does after a clock was ahead until the time of day reaches it. */

import { Binary, Long, type MongoClient, Timestamp } from 'mongodb';
import { type Millis, SECOND } from '../../base/units.ts';
import { timeLimit } from '../../driver/command.ts';

const COMMAND_LIMIT: Millis = 5 * SECOND;

/**
 * Ends the second that the cluster time is in, unless the clock is about to. That gives the replica sets of a cluster a common
 * timestamp after all their writes. An internal client may send a cluster time without a signature.
 */
export async function endSecond(client: MongoClient, second: Millis): Promise<void> {
  if (second <= Date.now()) return;
  const clusterTime = new Timestamp({ t: second / SECOND + 1, i: 0 });
  const signature = { hash: new Binary(Buffer.alloc(20)), keyId: Long.ZERO };
  await client.withSession((session) => {
    session.advanceClusterTime({ clusterTime, signature });
    return client.db('admin').command({ ping: 1 }, { session, ...timeLimit(COMMAND_LIMIT) });
  });
}

/** Ends the second of a primary's last write. Best effort, because the last upload must follow in any case. */
export const endLastSecond = (client: MongoClient): Promise<void> =>
  client
    .db('admin')
    .command({ hello: 1 }, timeLimit(COMMAND_LIMIT))
    .then(({ lastWrite }) => endSecond(client, lastWrite.opTime.ts.t * SECOND))
    .catch(() => {});
