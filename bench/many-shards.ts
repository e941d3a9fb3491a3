/** A restart of 100 shards against 4 with `maxParallelShards: 100%`, in the deterministic simulation. */
import { restartShards } from '../test/simulation/parallelRestart.ts';
import { type BenchResult, compared } from './lib.ts';

export const name = 'many-shards';
export const withoutMongodb = true;

const SHARDS = Math.round(100 * Number(process.env['BELAY_BENCH_SCALE'] ?? 1));

export async function run(): Promise<readonly BenchResult[]> {
  const [few, many] = [await restartShards(4), await restartShards(SHARDS)];
  const serial = await restartShards(4, 1);
  return [
    compared('many-shards: simulated restart of 4 shards, 100% against 1', few.seconds, 's', serial.seconds, {
      ratioAtMost: 0.65,
    }),
    compared(`many-shards: simulated restart of ${SHARDS} shards against 4`, many.seconds, 's', few.seconds, {
      ratioAtMost: 1.2,
      detail: { few, many },
    }),
  ];
}
