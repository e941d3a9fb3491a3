/** A lease changes its holder only under the write lock, so fenced writes are ordered with it. Renewals need no lock. */
import type { Millis } from '../base/units.ts';
import { HEARTBEAT_RETENTION, LEASE_TTL } from '../engine/limits.ts';
import {
  type Fence,
  type Heartbeat,
  type HeartbeatReply,
  type Lease,
  ROLLBACK_SETTING,
  TIMELINE_SETTING,
} from '../engine/store.ts';
import type { Db, Tx } from './dialect.ts';
import { leaseLost, storeRolledBack } from './errors.ts';
import { rowByKey } from './lookup.ts';
import { decideLeases, FREE, fenceBroken, latestExpiry } from './rules.ts';
import type { Tables } from './schema.ts';
import { chunks, type Write } from './write.ts';

const leaseRow = rowByKey('leases', 'name');
const heartbeatRow = rowByKey('heartbeats', 'holder');
const settingRow = rowByKey('settings', 'name');

export async function checkFence({ tx }: Write, fence: Fence): Promise<void> {
  const row = await leaseRow(tx, fence.lease);
  const broken = fenceBroken(row === undefined ? undefined : decodeLease(row), fence.epoch);
  if (broken !== null) throw leaseLost(fence.lease, fence.epoch, broken);
}

export async function acquireLeases(
  write: Write,
  names: readonly string[],
  ask: { readonly holder: string; readonly expiresAt: number; readonly now: number },
): Promise<readonly Lease[]> {
  const rows: Lease[] = [];
  for (const some of chunks([...new Set(names)])) {
    const found = await write.tx.selectFrom('leases').selectAll().where('name', 'in', some).execute();
    rows.push(...found.map(decodeLease));
  }
  const held = decideLeases(rows, names, ask);
  const values = held.map(({ expiresAt, ...lease }) => ({ ...lease, expires_at: expiresAt }));
  const acquired = new Set<string>();
  for (const some of chunks(values)) {
    const insert = write.tx.insertInto('leases').values([...some]);
    const written = await insert
      .onConflict((on) =>
        on
          .column('name')
          .doUpdateSet((eb) => ({
            holder: eb.ref('excluded.holder'),
            epoch: eb.ref('excluded.epoch'),
            expires_at: eb.ref('excluded.expires_at'),
          }))
          // The holder may have renewed the lease since it was read.
          .where((eb) =>
            eb.or([eb('leases.holder', '=', ask.holder), eb('leases.expires_at', '<=', ask.now)]),
          ),
      )
      .returning('name')
      .execute();
    for (const { name } of written) acquired.add(name);
    write.count(written.length);
  }
  return held.filter(({ name }) => acquired.has(name));
}

/** The epoch stays, so that the next holder gets a higher one. */
export async function releaseLeases(write: Write, holder: string): Promise<void> {
  const { numUpdatedRows } = await write.tx
    .updateTable('leases')
    .set({ holder: FREE, expires_at: 0 })
    .where('holder', '=', holder)
    .executeTakeFirst();
  write.count(numUpdatedRows);
  await write.tx
    .updateTable('heartbeats')
    .set((eb) => ({ expires_at: eb('expires_at', '-', LEASE_TTL) }))
    .where('holder', '=', holder)
    .execute();
}

export async function advanceLeases(write: Write, epoch: number): Promise<void> {
  const { numUpdatedRows } = await write.tx
    .updateTable('leases')
    .set({ holder: FREE, expires_at: 0, epoch })
    .where('epoch', '<', epoch)
    .executeTakeFirst();
  write.count(numUpdatedRows);
}

const decodeLease = ({ expires_at, ...lease }: Tables['leases']): Lease => ({
  ...lease,
  expiresAt: expires_at,
});

export const readLastBeat = async (db: Db | Tx, holder: string): Promise<number> =>
  (await heartbeatRow(db, holder))?.beat ?? 0;

/** Needs no transaction, so a control plane that freezes halfway holds no lock. */
export async function heartbeat(db: Db | Tx, request: Heartbeat, now: Millis): Promise<HeartbeatReply> {
  const { holder, beat, agents } = request;
  const { version } = await db.selectFrom('sequence').select('version').executeTakeFirstOrThrow();
  const lastBeat = await readLastBeat(db, holder);
  if (lastBeat < request.requiredBeat) throw storeRolledBack();
  if (lastBeat === 0)
    await db
      .deleteFrom('heartbeats')
      .where('expires_at', '<', now - HEARTBEAT_RETENTION)
      .execute();
  const expire = async (names: readonly string[], at: Millis): Promise<void> => {
    if (names.length > 0)
      await db
        .updateTable('leases')
        .set({ expires_at: at })
        .where('holder', '=', holder)
        .where('name', 'in', names)
        .execute();
  };
  await expire(request.renew, now + request.ttl);
  await expire(request.release, 0);
  const row = {
    beat,
    agents,
    unreachable: JSON.stringify(request.unreachable),
    expires_at: now + request.ttl,
  };
  await db
    .insertInto('heartbeats')
    .values({ holder, ...row })
    .onConflict((on) => on.column('holder').doUpdateSet(row))
    .execute();
  const peers = await db
    .selectFrom('heartbeats')
    .select(['holder', 'agents', 'unreachable'])
    .where('expires_at', '>', now)
    // After the clock is set back, past control planes would otherwise appear to be running.
    .where('expires_at', '<=', now + 2 * request.ttl)
    .execute();
  const leases = (await db.selectFrom('leases').selectAll().execute()).map(decodeLease);
  const latest = latestExpiry(now, request.ttl);
  if (leases.some(({ expiresAt }) => expiresAt > latest))
    await db
      .updateTable('leases')
      .set({ expires_at: now + request.ttl })
      .where('expires_at', '>', latest)
      .execute();
  return {
    now,
    version,
    leases,
    peers: peers.map((peer) => ({ ...peer, unreachable: JSON.parse(peer.unreachable) })),
    timeline: Number((await settingRow(db, TIMELINE_SETTING))?.value ?? 0),
    rolledBack: (await settingRow(db, ROLLBACK_SETTING)) !== undefined,
  };
}
