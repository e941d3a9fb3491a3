/** The fleet benchmark with two control planes on PostgreSQL. It ends by killing one of them. */
import { startPostgres } from '../test/support/store/postgres.ts';
import { FLEET_OPTIONS, runFleet } from './fleet.ts';
import type { BenchResult } from './lib.ts';

export const name = 'takeover';
export const withoutMongodb = true;

export async function run(): Promise<readonly BenchResult[]> {
  const postgres = await startPostgres();
  try {
    const { results } = await runFleet({ ...FLEET_OPTIONS, storeUrl: postgres.url });
    return results;
  } finally {
    await postgres.stop();
  }
}
