/** Blocks of metric history. They are outside the change feed, so no cache holds them. */
import { Buffer } from 'node:buffer';
import type { Millis } from '../base/units.ts';
import { codesFrom } from '../protocol/peaks.ts';
import type { Db, Tx } from './dialect.ts';
import { chunks, type Write } from './write.ts';

export interface MetricBlock {
  /** Begins with the database's uid and a slash. */
  readonly id: string;
  readonly expiresAt: Millis;
  readonly codes: Uint16Array;
  /** Combines the block with the stored one, if keeping the higher codes would be wrong. */
  readonly merge?: (stored: Uint16Array) => Uint16Array;
}

/** The blocks of a database are deleted with it. */
export interface MetricStore {
  /** Keeps the higher of each stored and given code. The ids must differ. Blocks of a deleted database are skipped. */
  mergeBlocks(blocks: readonly MetricBlock[]): Promise<void>;
  /** The blocks with `from <= id < to`. */
  readBlocks(from: string, to: string): Promise<readonly MetricBlock[]>;
  /** Deletes a limited number of expired blocks. */
  expireBlocks(): Promise<void>;
  /** The number of the store's `writes` that these methods have caused. */
  readonly metricWrites: number;
}

const EXPIRED_AT_ONCE = 500;
/** Few sizes of statements keep SQLite's prepared statements in its cache. */
const ROWS_PER_STATEMENT = 32;

const uidOf = ({ id }: MetricBlock): string => id.slice(0, id.indexOf('/'));

export async function mergeBlocks({ tx }: Write, blocks: readonly MetricBlock[]): Promise<void> {
  for (const some of chunks(blocks, ROWS_PER_STATEMENT)) {
    const owners = await tx.selectFrom('objects').select('uid').where('uid', 'in', some.map(uidOf)).execute();
    const ids = some.map(({ id }) => id);
    const stored = await tx.selectFrom('metric_blocks').selectAll().where('id', 'in', ids).execute();
    const uids = new Set(owners.map(({ uid }) => uid));
    const rows = some
      .filter((block) => uids.has(uidOf(block)))
      .map(({ id, expiresAt, codes, merge }) => {
        const old = stored.find((row) => row.id === id);
        const before = old && codesFrom(old.codes);
        const merged =
          (before && merge?.(before)) ?? codes.map((code, i) => Math.max(code, before?.[i] ?? 0));
        return { id, expires_at: expiresAt, codes: Buffer.from(merged.buffer) };
      });
    if (rows.length === 0) continue;
    await tx
      .insertInto('metric_blocks')
      .values(rows)
      .onConflict((conflict) =>
        conflict.column('id').doUpdateSet((eb) => ({ codes: eb.ref('excluded.codes') })),
      )
      .execute();
  }
}

export async function readBlocks(db: Db, from: string, to: string): Promise<readonly MetricBlock[]> {
  const rows = await db
    .selectFrom('metric_blocks')
    .selectAll()
    .where('id', '>=', from)
    .where('id', '<', to)
    .execute();
  return rows.map(({ id, expires_at: expiresAt, codes }) => ({ id, expiresAt, codes: codesFrom(codes) }));
}

export async function expiredBlocks(db: Db, now: Millis): Promise<readonly string[]> {
  const expired = db.selectFrom('metric_blocks').select('id').where('expires_at', '<=', Math.trunc(now));
  return (await expired.orderBy('expires_at').limit(EXPIRED_AT_ONCE).execute()).map(({ id }) => id);
}

export async function deleteBlocks({ tx }: Write, ids: readonly string[]): Promise<void> {
  await tx.deleteFrom('metric_blocks').where('id', 'in', ids).execute();
}

/** `0` is the character after the slash. */
export async function deleteBlocksOf(tx: Tx, uid: string): Promise<void> {
  await tx.deleteFrom('metric_blocks').where('id', '>', `${uid}/`).where('id', '<', `${uid}0`).execute();
}
