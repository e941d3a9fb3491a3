/** Runs an archiver for each storage in a member's goal. They share only reads of the oplog, so one storage cannot delay another. */

import type { MongoClient } from 'mongodb';
import { succeeds } from '../../../../base/attempt.ts';
import { equalValues } from '../../../../base/equal.ts';
import { asBelayError } from '../../../../base/error.ts';
import type { Log } from '../../../../base/log.ts';
import { formatPosition, parsePosition, timestampOf } from '../../../../base/oplogPosition.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { reveal } from '../../../../channel/wire.ts';
import { MAX_COPIES } from '../../../../model/kinds/recoveryWindow.ts';
import {
  type ArchiveFacts,
  type ArchiveFields,
  type ArchiveGoal,
  archiveFields,
  archivesIn,
} from '../../../../protocol/archive.ts';
import type { BackupGoal } from '../../../../protocol/backups.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import {
  ClientPool,
  dropClient,
  endpointOf,
  internalLogin,
  memberEndpoint,
  openClient,
} from '../../../core/database/mongo.ts';
import { DEFAULT_QUIESCE, quiesceMillis } from '../../../core/process/quiesce.ts';
import type { BackupMember, BackupMethod, Convergence, MemberStop } from '../method.ts';
import { type ArchiveMember, Archiver, type Role } from './archiver.ts';
import { SharedReads } from './sharedReads.ts';
import { commitPoint, hasWritesFrom } from './source.ts';
import { answers, type Delays, type StoppedWrites, stopWrites, stopWritesAtOnce } from './stopWrites.ts';

interface RunningArchive {
  /** Absent once the archiver has been told to finish. */
  readonly goal?: ArchiveGoal;
  readonly archiver: Archiver;
}

export class MemberArchive implements BackupMethod {
  readonly #member: BackupMember;
  /** A long upload keeps its client, so none is closed for being idle. */
  readonly #clients = new ClientPool({ now: systemClock.now, at: () => () => {} });
  readonly #shared = new SharedReads();
  /** The archives of the goal, and then those that have left it and report their last upload. */
  #archives: readonly RunningArchive[] = [];
  /** A goal that has arrived before the member's configuration. */
  #waitingGoal: BackupGoal | null = null;

  constructor(member: BackupMember) {
    this.#member = member;
  }

  facts(): ArchiveFields<ArchiveFacts> {
    return archiveFields(this.#archives.map(({ archiver }) => archiver.facts));
  }

  /** An archiver whose goal is unchanged keeps running, also when its place in the list changes. */
  follow(backupGoal: BackupGoal): void {
    const config = this.#member.config();
    this.#waitingGoal = config === null ? backupGoal : null;
    if (config === null) return;
    const goals = archivesIn(backupGoal);
    const locations = goals.map(({ storage }) => storageLocation(storage));
    const leaving = this.#archives.filter(({ archiver }) => !locations.includes(archiver.facts.location));
    for (const { archiver } of leaving) void archiver.finish();
    this.#archives = [
      ...goals.map((goal) => this.#archiveFor(goal, config)),
      ...leaving.slice(0, MAX_COPIES + 2).map(({ archiver }) => ({ archiver })),
    ];
  }

  async converge(): Promise<Convergence> {
    if (this.#waitingGoal !== null) this.follow(this.#waitingGoal);
    return this.#waitingGoal === null ? 'reached' : 'pending';
  }

  databaseChanged(): void {
    for (const { archiver } of this.#archives) archiver.wake();
  }

  async uploadWrites(location: string, from: string): Promise<string | null> {
    this.#archives.find(({ archiver }) => archiver.facts.location === location)?.archiver.beginRound();
    const [config, start] = [this.#member.config(), parsePosition(from)];
    if (config === null || start === undefined) return null;
    const client = this.#client(config, undefined);
    const { ts } = await commitPoint(client);
    return (await hasWritesFrom(client, timestampOf(start), ts)) ? formatPosition(ts) : null;
  }

  close(): void {
    this.forget();
  }

  /** Stops at once. */
  forget(): void {
    for (const { archiver } of this.#archives) archiver.close();
    this.#clients.clear();
    this.#archives = [];
  }

  #archiveFor(goal: ArchiveGoal, config: MemberGoalConfig): RunningArchive {
    const location = storageLocation(goal.storage);
    const running = this.#archives.find(({ archiver }) => archiver.facts.location === location);
    if (running !== undefined && equalValues(reveal([goal]), reveal([running.goal]))) return running;
    running?.archiver.close();
    const member: ArchiveMember = {
      ...this.#member,
      replicaSet: config.replicaSet,
      sharded: config.role !== 'replicaSet',
      role: () => this.#role(),
      shared: () => (this.#archives.filter((each) => each.goal).length > 1 ? this.#shared : undefined),
      client: (peer) => this.#client(this.#member.config() ?? config, peer),
    };
    return { goal, archiver: new Archiver(member, goal) };
  }

  /** Ends the writes of a member with an archive, and uploads the last ones. */
  beforeMongodStops(stop: MemberStop): Promise<void> {
    const archivers = this.#archives.map(({ archiver }) => archiver);
    return archiveLastWrites(archivers, stop, this.#member.log);
  }

  #role(): Role | null {
    const database = this.#member.mayBeCopy?.() ? null : this.#member.database();
    if (database?.kind === 'reachable' && (database.writablePrimary || database.state === 'SECONDARY')) {
      const { writablePrimary: isPrimary, primary, peers } = database;
      const isLocked = database.replication?.fsyncLocked === true;
      return { isPrimary, primary, isLocked, members: peers.map(({ host }) => host) };
    }
    this.#clients.clear();
    return null;
  }

  #client(config: MemberGoalConfig, peer: string | undefined): MongoClient {
    return this.#clients.get(memberEndpoint(config, peer), internalLogin(config));
  }
}

/** Pods that are deleted together get their signals within about this time. */
const SIGNAL_SPREAD: Millis = 3 * SECOND;

/**
 * A sharded cluster can be restored only to a point that all of its archives reach. So its primaries outlast the routers, which
 * serve until their quiesce period ends. The secondaries have the same period, and must outlast the primary's last entry.
 */
function delaysOf({ config, uncoordinated }: MemberStop): Delays {
  if (config.role === 'replicaSet' || !uncoordinated) return { asPrimary: 0, asSecondary: 0 };
  return { asPrimary: (quiesceMillis() ?? DEFAULT_QUIESCE) + SIGNAL_SPREAD, asSecondary: 2 * SIGNAL_SPREAD };
}

/** How long a storage that has been failing may prolong a stop, once another one has the last writes. */
const FAILING_STORAGE_GRACE: Millis = SECOND;

/** Tries every storage, because a failing one may have recovered, and a working one may just have failed. */
async function uploadToAll(
  archivers: readonly Archiver[],
  client: MongoClient,
  stopped: StoppedWrites,
): Promise<void> {
  const uploads = archivers.map((archiver) => archiver.uploadBeforeStop(client, stopped));
  const ofWorking = await Promise.all(
    uploads.filter((_, index) => archivers[index]?.facts.error === undefined),
  );
  const all = Promise.all(uploads);
  await (ofWorking.includes(true) ? succeeds(bounded(systemClock, all, FAILING_STORAGE_GRACE)) : all);
}

/** Archives a member's last writes, because its volume may be deleted right after the stop. Every step has a time limit. Never rejects. */
async function archiveLastWrites(archivers: readonly Archiver[], stop: MemberStop, log: Log): Promise<void> {
  const expecting = archivers.filter((archiver) => archiver.expectsLastWrites(stop));
  if (expecting.length === 0) return;
  const client = openClient(endpointOf(stop.config), internalLogin(stop.config));
  try {
    // The repair of an unresponsive member must not wait. A terminating pod does wait, because its volume may be deleted with it.
    if (stop.isSilent && !stop.uncoordinated && !(await answers(client))) return;
    const stopped = await (stop.switchesData ? stopWritesAtOnce(client) : stopWrites(client, delaysOf(stop)));
    if (stopped !== null) await uploadToAll(expecting, client, stopped);
  } catch (error) {
    log.warn('cannot archive the last writes', { error: asBelayError(error).message });
  } finally {
    dropClient(client);
  }
}
