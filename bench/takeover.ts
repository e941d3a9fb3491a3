/** The fleet benchmark with two control planes on PostgreSQL. It ends by killing one of them. */
import { startPostgres } from '../test/support/store/postgres.ts';
import { FLEET_OPTIONS, runFleet } from './fleet.ts';
import type { BenchResult } from './lib.ts';

export const name = 'takeover';
export const withoutMongodb = true;

export async function run(): Promise<readonly BenchResult[]> {
  const postgres = await startPostgres();
  try {
    return await runFleet({ ...FLEET_OPTIONS, storeUrl: postgres.url });
  } finally {
    await postgres.stop();
  }
}
