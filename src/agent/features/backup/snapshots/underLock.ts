/** Runs a part of a snapshot under `fsyncLock`, and ends the lock as soon as it must. */

import { setTimeout as sleep } from 'node:timers/promises';
import { asBelayError } from '../../../../base/error.ts';
import { formatDuration, type Millis, SECOND } from '../../../../base/units.ts';
import { type ActivityKind, meet, type SNAPSHOT_LOCK } from '../../../../protocol/concurrency.ts';
import type { SnapshotMetadata } from '../../../../protocol/snapshot.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { CloneFailure } from './clone.ts';
import type { SnapshotMember } from './context.ts';
import type { Guard } from './guard.ts';
import { holdersIn, type LockRequests, requestLock } from './lockRequests.ts';
import { lockCheck, needOf, primaryIn } from './lockWatch.ts';
import type { Position, SnapshotServer } from './server.ts';
import { untilQuick } from './untilQuick.ts';

const WATCH_INTERVAL: Millis = 500;
const SILENCE_LIMIT: Millis = 15 * SECOND;
/** The work may use this share of a lock's time limit. The remainder is reserved for unlocking the member. */
const WORK_SHARE = 0.9;
const QUICK_FLUSH: Millis = 20;

export interface LockOptions {
  readonly signal: AbortSignal;
  /** The lock is taken even if writes need the member, and may then stall them for any time. */
  readonly interrupts: boolean;
  /** Set for a clone. The `guard` process ends the lock within `limit`, even if the agent dies or hangs. With `stalls`, writes may wait for that long. */
  readonly bound?: { readonly guard: Guard; readonly limit: Millis; readonly stalls: boolean };
}

export type Locked = Pick<
  SnapshotMetadata,
  'mongodbVersion' | 'fcv' | 'lockedMillis' | 'stalledWrites' | 'capturedAt'
> & {
  readonly lastWrite: Position;
};

interface LockSteps extends Pick<LockRequests<unknown>, 'onWait'> {
  /** Takes a checkpoint. */
  readonly flush: () => Promise<unknown>;
}

/** `lockedMillis` includes the requests that were not granted, because writes wait for those too. */
export async function underLock<T>(
  member: SnapshotMember,
  server: SnapshotServer,
  options: LockOptions & LockSteps,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<[T, Locked]> {
  const { bound } = options;
  const interrupts = options.interrupts || bound?.stalls === true;
  const ended = new AbortController();
  const signal = AbortSignal.any([options.signal, ended.signal]);
  let timer: NodeJS.Timeout | undefined;
  let refusedMillis: Millis = 0;

  const startLimit = ({ guard, limit }: NonNullable<typeof bound>): void => {
    const overdue = new CloneFailure(`the clone was not made within ${formatDuration(limit)}`);
    timer = setTimeout(() => ended.abort(overdue), WORK_SHARE * limit);
    guard.order({ kind: 'unlock', within: limit });
  };
  const endLimit = (): void => {
    clearTimeout(timer);
    bound?.guard.order({ kind: 'unlock', within: null });
  };
  const request = async (wait: Millis): Promise<{ requestedAt: Millis; stalls: boolean } | null> => {
    const stalls = await checkLockable(member, server, interrupts);
    signal.throwIfAborted();
    if (bound !== undefined) startLimit(bound);
    const requestedAt = performance.now();
    if (await member.lock.acquire(wait).finally(() => signal.throwIfAborted()))
      return { requestedAt, stalls };
    endLimit();
    refusedMillis += performance.now() - requestedAt;
    return null;
  };

  await checkLockable(member, server, interrupts);
  const isPrimary = primaryIn(await server.status())?.self === true;
  try {
    await member.lock.prepare();
    const { requestedAt, stalls } = await requestLock({
      stallLimit: bound?.stalls ? bound.limit : undefined,
      hasPreparedTransactions: isPrimary && member.config()?.role !== 'replicaSet',
      signal,
      holders: async () => holdersIn(await server.writeLockHolders()),
      flush: () => untilQuick(QUICK_FLUSH, options.flush),
      request,
      onWait: options.onWait,
    });
    // The work may take a while to stop, and the member must not wait for that.
    signal.addEventListener('abort', () => void member.lock.release());
    const [lastWrite, versions] = await Promise.all([server.lastWrite(), server.versions()]);
    const capturedAt = Date.now();
    void watch(lockCheck(server, interrupts, lastWrite.ts), signal).then((reason) =>
      ended.abort(new Error(`given up: ${reason}`)),
    );
    const result = await work(signal);
    const [locked, last] = await Promise.all([server.isLocked(), server.lastWrite()]);
    if (!locked || !last.ts.equals(lastWrite.ts)) {
      signal.throwIfAborted();
      throw new Error('given up: the member restarted, or was unlocked');
    }
    await unlock(member);
    const lockedMillis = Math.round(refusedMillis + performance.now() - requestedAt);
    return [
      result,
      { ...versions, ...(stalls && { stalledWrites: true }), lastWrite, capturedAt, lockedMillis },
    ];
  } finally {
    ended.abort();
    await unlock(member);
    endLimit();
  }
}

type Excluded = {
  [F in keyof typeof SNAPSHOT_LOCK]: (typeof SNAPSHOT_LOCK)[F] extends 'runs' ? never : F;
}[keyof typeof SNAPSHOT_LOCK];

interface Probe {
  readonly kind: ActivityKind;
  readonly text: string;
  readonly isRunning: (server: SnapshotServer) => Promise<boolean>;
}

/** How the server shows each family of work that excludes the lock. */
const PROBES: Readonly<Record<Excluded, Probe>> = {
  Compaction: {
    kind: 'Compact',
    text: 'the member is running compact, and all writes would wait for its end',
    isRunning: (server) => server.isCompacting(),
  },
};

async function workOn(server: SnapshotServer): Promise<readonly Probe[]> {
  const probes = Object.values(PROBES);
  const running = await Promise.all(probes.map(({ isRunning }) => isRunning(server)));
  return probes.filter((_, i) => running[i]);
}

/** Throws if the member must not be locked now. Returns whether majority writes would wait for it. */
async function checkLockable(
  member: SnapshotMember,
  server: SnapshotServer,
  interrupts: boolean,
): Promise<boolean> {
  await member.redirectSecondaries();
  const [status, voters] = [await server.status(), await server.voters()];
  const need = needOf(status, voters, interrupts);
  if (need !== null) throw new Error(`not locked: ${need}`);
  const { refusedBy } = meet('SnapshotLock', await workOn(server));
  if (refusedBy !== undefined) throw new Error(`not locked: ${refusedBy.text}`);
  return needOf(status, voters, false) !== null;
}

/** The attempts continue in the background if mongod does not answer. */
export const unlock = ({ lock }: SnapshotMember): Promise<void> =>
  bounded(systemClock, lock.release(), SILENCE_LIMIT).catch(() => {});

/** Returns why the lock must end. */
async function watch(check: () => Promise<string | null>, signal: AbortSignal): Promise<string> {
  let answeredAt = performance.now();
  for (await sleep(WATCH_INTERVAL); !signal.aborted; await sleep(WATCH_INTERVAL)) {
    try {
      const reason = await check();
      if (reason !== null) return reason;
      answeredAt = performance.now();
    } catch (error) {
      if (performance.now() - answeredAt > SILENCE_LIMIT)
        return `the replica set cannot be observed: ${asBelayError(error).message}`;
    }
  }
  return 'stopped';
}
