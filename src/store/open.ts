import type { Clock } from '../base/clock.ts';
import type { Dialect } from './dialect.ts';
import { invalidStoreUrl } from './errors.ts';
import { STORE_LIMITS, type StoreLimits } from './limits.ts';
import type { SqlStore } from './sql-store.ts';

export interface StoreOptions {
  readonly clock: Clock;
  /** Other limits than the usual ones, for tests. */
  readonly limits?: Partial<StoreLimits>;
  /** False leaves the store of an earlier release as it is. Only its objects and secrets can then be read. */
  readonly migrate?: boolean;
}

/**
 * Opens the store a URL names and brings its schema up to date: `sqlite:PATH`, a plain path, `sqlite::memory:`,
 * or `postgres://user:password@host:port/database[?schema=belay]`.
 * `InvalidStoreUrl`, `StoreNewer`, `StoreDamaged` (never), `StoreLocked`, `StoreFull`, `StoreUnavailable` (later).
 */
export async function openStore(url: string, options: StoreOptions): Promise<SqlStore> {
  const { openSqlStore } = await import('./sql-store.ts');
  const limits = { ...STORE_LIMITS, ...options.limits };
  return await openSqlStore(await dialectOf(url, options.clock), options.clock, limits, options.migrate);
}

export async function dialectOf(url: string, clock: Clock): Promise<Dialect> {
  const scheme = /^([a-z][a-z0-9+]*):/.exec(url)?.[1];
  switch (scheme) {
    case undefined:
    case 'sqlite':
    case 'file': {
      const path = url.replace(/^(sqlite|file):(\/\/)?/, '');
      if (path === '') throw invalidStoreUrl('the path is missing');
      return await (await import('./sqlite.ts')).openSqlite(path, { clock });
    }
    case 'postgres':
    case 'postgresql':
      return await (await import('./postgres.ts')).openPostgres(url, { clock });
    default:
      throw invalidStoreUrl(`unknown scheme '${scheme}:'`);
  }
}
