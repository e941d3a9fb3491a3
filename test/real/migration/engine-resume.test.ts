/** The engine of a migration is stopped at seeded random points, and loses both primaries, while a workload writes. */
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { makeRng } from '../../../src/base/rng.ts';
import { Workload } from '../../../src/selftest/workload.ts';
import { type EngineRun, type Item, Pair } from '../../support/migration/engine.ts';
import { Source } from '../../support/migration/source.ts';

const SEED = Number(process.env['BELAY_SEED'] ?? 1);
const STOPS = Number(process.env['BELAY_STOPS'] ?? 12);

let servers: Source[] = [];
let pair: Pair;

beforeAll(async () => {
  const args = ['--setParameter', 'ttlMonitorEnabled=false'];
  servers = await Promise.all([
    Source.start({ args }),
    Source.start({ args }),
    Source.start({ topology: 'standalone', args }),
  ]);
  pair = await Pair.connect(servers[0]!, servers[1]!);
});
afterEach(() => pair.stopRuns());
afterAll(() => Promise.all(servers.map((server) => server.stop())));

/** Stops the run when it has begun or ended this many commands on the target, unless it ends before. */
async function stopAfter(run: EngineRun, events: number, isLongEnough: () => boolean): Promise<void> {
  const names = ['connectionCheckedOut', 'connectionCheckedIn'] as const;
  let left = events;
  const count = (): void => {
    if (--left === 0) run.stop().catch(() => {});
  };
  run.onProgress = () => void (isLongEnough() && run.stop().catch(() => {}));
  for (const name of names) pair.engine.target.on(name, count);
  await run.result.catch(() => {});
  for (const name of names) pair.engine.target.off(name, count);
  await run.stop();
}

test(`ends equal after ${STOPS} stops and the loss of each primary (seed ${SEED})`, async () => {
  const rng = makeRng(SEED);
  const workload = new Workload(pair.source, SEED);
  await workload.round();
  const start = pair.migration('shop', 'crm');
  const stopRepeatedly = async (times: number): Promise<void> => {
    for (let stops = 0; stops < times; stops++) {
      const run = start();
      await stopAfter(run, 1 + rng.below(300), () => run.progress?.caughtUp === true);
    }
  };
  await workload.writeDuring(stopRepeatedly(STOPS / 2), 50);
  await Promise.all([workload.round(), stopRepeatedly(STOPS / 2)]);

  const run = start();
  for (const server of servers.slice(0, 2)) {
    await workload.writeDuring(run.caughtUp(), 50);
    await server.killPrimary();
  }
  await workload.round();
  await run.stop();

  for (let stops = 0; stops < 3; stops++) {
    const cutover = start({ phase: 'cutover' });
    cutover.onProgress = ({ stage }) => {
      if (stage === 'cuttingOver' || stage === 'finishing')
        void stopAfter(cutover, 1 + rng.below(60), () => false).catch(() => {});
    };
    await cutover.result.catch(() => cutover.stop());
  }
  await start().cutOver();
  await pair.expectEqual('shop', 'crm');
});

test('a standalone source has its written collections copied again', async () => {
  const standalone = await Pair.connect(servers[2]!, servers[1]!);
  const db = standalone.source.db('alone');
  await db.createCollection('clustered', {
    clusteredIndex: { key: { _id: 1 }, unique: true },
    expireAfterSeconds: 99,
  });
  for (const name of ['clustered', 'written', 'other'])
    await db.collection<Item>(name).insertOne({ _id: 1, n: 1 });
  const run = standalone.migration('alone')();
  expect(await run.caughtUp()).toMatchObject({ feed: 'none' });
  await db.collection<Item>('written').updateOne({ _id: 1 }, { $inc: { n: 1 } });
  await run.cutOver();
  await standalone.expectEqual('alone');
});
