/** Decides whether a member can stay under `fsyncLock`. It needs no control plane. */
import type { Timestamp } from 'mongodb';
import { type Bytes, type Millis, SECOND } from '../../../../base/units.ts';
import type { OplogLimits, ReplicationStatus, SnapshotServer } from './server.ts';

/** A locked member may fall behind by this share of the primary's oplog. The remainder gives it time to catch up after the unlock. */
const OPLOG_SHARE = 0.5;
/** The time for a secondary to stop replicating from the locked member. Its new sync source shows within two heartbeats. */
const REDIRECT_LIMIT: Millis = 4 * SECOND;

export const primaryIn = ({ members }: ReplicationStatus): ReplicationStatus['members'][number] | undefined =>
  members.find(({ stateStr }) => stateStr === 'PRIMARY');

/** Why the replica set needs this member to keep replicating; null if it does not. */
export function needOf(
  status: ReplicationStatus,
  voters: readonly string[],
  interrupts: boolean,
): string | null {
  const primary = primaryIn(status);
  if (primary === undefined) return 'the replica set has no primary';
  if (interrupts) return null;
  if (primary.self) return 'the member has become primary';
  const others = status.members.filter(
    ({ name, self, stateStr }) =>
      !self && voters.includes(name) && ['PRIMARY', 'SECONDARY'].includes(stateStr),
  );
  return others.length < status.writeMajorityCount
    ? 'majority writes need the member, because another is down'
    : null;
}

/** mongod removes an oplog entry only when the oplog exceeds its size and the entry is older than the minimum retention. */
export const nearsOplogEnd = (behind: Bytes, lastWrite: Timestamp, oplog: OplogLimits): boolean =>
  behind > OPLOG_SHARE * oplog.size &&
  (oplog.minRetention === 0 || oplog.now - lastWrite.t * SECOND > OPLOG_SHARE * oplog.minRetention);

/** Returns the check that says why the snapshot must give up, or null if it can continue. It throws if a server does not answer. */
export function lockCheck(
  server: SnapshotServer,
  interrupts: boolean,
  lastWrite: Timestamp,
  now: () => Millis = () => performance.now(),
): () => Promise<string | null> {
  let counted = lastWrite;
  let behind: Bytes = 0;
  let followedSince: Millis | null = null;
  return async () => {
    if (!(await server.isLocked())) return 'the member restarted, or was unlocked';
    const status = await server.status();
    const voters = await server.voters();
    const need = needOf(status, voters, interrupts);
    const primary = primaryIn(status);
    if (need !== null || primary === undefined || primary.self) return need;
    const follower = dependentVoter(status, voters);
    followedSince = follower === undefined ? null : (followedSince ?? now());
    if (followedSince !== null && now() - followedSince > REDIRECT_LIMIT)
      return `${follower} keeps replicating from the member; check that it can reach the primary`;
    await redirectFollowers(server, status);
    const added = await server.oplogAfter(primary.name, counted);
    counted = added?.end ?? counted;
    behind += added?.bytes ?? 0;
    return nearsOplogEnd(behind, lastWrite, await server.oplogLimits(primary.name))
      ? 'the member was half an oplog behind; enlarge the oplog, or take the snapshot while there are fewer writes'
      : null;
  };
}

/** MongoDB lets a voter replicate from a member without a vote only if it finds no other sync source. */
function dependentVoter({ members }: ReplicationStatus, voters: readonly string[]): string | undefined {
  const self = members.find((member) => member.self)?.name ?? '';
  if (voters.includes(self)) return undefined;
  return members.find(({ name, syncSourceHost }) => syncSourceHost === self && voters.includes(name))?.name;
}

/** A secondary that replicates from the locked member would receive no writes. */
async function redirectFollowers(server: SnapshotServer, status: ReplicationStatus): Promise<void> {
  const self = status.members.find((member) => member.self)?.name;
  for (const { name, stateStr, syncSourceHost } of status.members)
    if (stateStr === 'SECONDARY' && syncSourceHost === self)
      await server.syncFrom(name, primaryIn(status)?.name ?? '');
}
