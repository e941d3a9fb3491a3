/** The copy on which a rehearsal runs: a replica set of one member, whose only address is a Unix socket in the job's directory. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import type { Cursor } from '../../../backup/oplog/cursor.ts';
import { replaySpace } from '../../../backup/oplog/space.ts';
import { CONCERNS_ID } from '../../../backup/settings/cluster.ts';
import { formatDuration, formatMoment, MINUTE, type Millis } from '../../../base/units.ts';
import { timeOf } from '../../../collections/oplog/timestamp.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';
import type { RehearsalJob } from '../../../protocol/recovery.ts';
import { type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { OWN_ADDRESS } from '../../jobs/scratchConfig.ts';
import { withMongod } from '../../jobs/scratchMongod.ts';
import type { LiveMember } from '../profiler/members.ts';
import { dropSourceState, removeWriteBlock } from '../snapshotRestore/dataDirectory.ts';
import { spaceToReplay, withRecoveredData } from '../snapshotRestore/replay.ts';
import { saved } from '../snapshotRestore/savedOplog.ts';
import { findOplogSource, liveEntries, storedSince } from './liveOplog.ts';

const SET_NAME = 'rehearsal';
const ELECTION_LIMIT: Millis = 5 * MINUTE;
const POLL: Millis = 50;

/** The saved oplog is read only if the members no longer have the snapshot's last entry. */
async function* entriesUntilNow(
  context: RecoveryContext,
  { source, time }: RehearsalJob,
  members: readonly LiveMember[],
  last: Cursor,
): AsyncGenerator<RawDocument> {
  try {
    let live = await findOplogSource(members, last);
    if (live === undefined && time !== undefined) {
      yield* saved(context, source, { last, time });
      live = await findOplogSource(members, last);
    }
    if (live !== undefined) return yield* liveEntries(live, last);
  } catch {
    context.signal.throwIfAborted();
  }
  context.warn(
    `the copy has the data and indexes of ${formatMoment(timeOf(last.ts))}, because no oplog leads from there to the current data; take a new snapshot for a current copy`,
  );
}

/** Returns the time of the copy's last write. */
export async function restoreCopy(
  context: RecoveryContext,
  job: RehearsalJob,
  members: readonly LiveMember[],
): Promise<Millis> {
  const entries = (last: Cursor): AsyncGenerator<RawDocument> => entriesUntilNow(context, job, members, last);
  const replayBytes =
    job.time === undefined
      ? replaySpace(await storedSince(members, job.source.restoreTo))
      : await spaceToReplay(context, job);
  // The checks would quote documents in their errors.
  return withRecoveredData(
    context,
    { source: job.source, entries, replayBytes, skipChecks: true },
    async (client, { last }) => {
      // The default write concern may need more members than one.
      await client.db('config').collection<{ _id: string }>('settings').deleteOne({ _id: CONCERNS_ID });
      await removeWriteBlock({ warn: () => {} }, client);
      await dropSourceState(client);
      return timeOf(last.ts);
    },
  );
}

async function becomePrimary(client: MongoClient, signal: AbortSignal): Promise<void> {
  const admin = client.db('admin');
  const stored = await client.db('local').listCollections({ name: 'system.replset' }).hasNext();
  if (!stored)
    await admin.command({ replSetInitiate: { _id: SET_NAME, members: [{ _id: 0, host: OWN_ADDRESS }] } });
  const deadline = performance.now() + ELECTION_LIMIT;
  while (!(await admin.command({ hello: 1 }))['isWritablePrimary']) {
    if (performance.now() > deadline)
      throw new RecoveryFailure(
        'member',
        `the copy did not become primary within ${formatDuration(ELECTION_LIMIT)}`,
      );
    await sleep(POLL, undefined, { signal });
  }
}

/** Runs `work` on the copy, with the binary of `context`. A standalone would have no transactions. */
export function withCopy<T>(context: RecoveryContext, work: (client: MongoClient) => Promise<T>): Promise<T> {
  // Other copies do not inherit this parameter, but it decides whether a sampled query runs.
  const parameters = { notablescan: String(context.options['setParameter.notablescan'] ?? false) };
  const mode = { replicaSet: SET_NAME, parameters, confidential: true };
  return withMongod(context, mode, async (client) => {
    await becomePrimary(client, context.signal);
    return work(client);
  });
}
