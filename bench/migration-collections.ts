/** Compares the cutover of a migration with BELAY_BENCH_COLLECTIONS (5,000) collections with that of a tenth of them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { inLanes } from '../src/base/lanes.ts';
import type { Millis } from '../src/base/units.ts';
import { Pair } from '../test/support/migration/engine.ts';
import { Source } from '../test/support/migration/source.ts';
import { VERSION } from './build.part.ts';
import { type BenchResult, compared, load, round, say } from './lib.ts';

export const name = 'migration-collections';

const COLLECTIONS = Number(process.env['BELAY_BENCH_COLLECTIONS'] ?? 5_000);
const PER_DATABASE = 50;
/** The same number at both sizes. Each of them gets its TTL at the cutover. */
const WITH_TTL = 10;

async function fill({ source }: Pair, from: number, to: number): Promise<void> {
  const numbers = Array.from({ length: to - from }, (_, at) => from + at);
  await inLanes(numbers, 8, async (number) => {
    const collection = source.db(`tenant${Math.floor(number / PER_DATABASE)}`).collection(`c${number}`);
    await collection.insertOne({ number });
    if (number < WITH_TTL) await collection.createIndex({ at: 1 }, { expireAfterSeconds: 3_600 });
  });
}

export async function run(): Promise<BenchResult[]> {
  const servers = await Promise.all([Source.start({ version: VERSION }), Source.start({ version: VERSION })]);
  const pair = await Pair.connect(...servers);
  // A run that follows takes the settings of the earlier cutover back, and copies the new collections.
  const start = pair.migration();
  const timeCutover = async (): Promise<{ total: Millis; afterQuiet: Millis }> => {
    const migration = start();
    while (!migration.progress?.caughtUp) await Promise.race([migration.result, sleep(100)]);
    await pair.source.db('tenant0').collection('c0').insertOne({});
    let quietAt = 0;
    migration.onProgress = ({ stage }) => {
      if (stage === 'cuttingOver') quietAt ||= performance.now();
    };
    const startedAt = performance.now();
    await migration.cutOver();
    return { total: performance.now() - startedAt, afterQuiet: performance.now() - quietAt };
  };
  try {
    say('a tenth of the collections');
    await fill(pair, 0, COLLECTIONS / 10);
    const small = await timeCutover();
    say('all collections');
    await fill(pair, COLLECTIONS / 10, COLLECTIONS);
    const large = await timeCutover();
    const detail = {
      collections: COLLECTIONS,
      afterQuietMillis: round(large.afterQuiet),
      afterQuietAtTenthMillis: round(small.afterQuiet),
      load: load(),
    };
    return [
      compared(`${name}: cutover against a tenth of the collections`, large.total, 'ms', small.total, {
        ratioAtMost: 1.5,
        detail,
      }),
    ];
  } finally {
    await pair.stopRuns();
    await Promise.all(servers.map((server) => server.stop()));
  }
}
