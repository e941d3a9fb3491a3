import type { ObjectChanged } from '../src/engine/informer.ts';
import type { StoredObject } from '../src/engine/store.ts';
import type { TaskSpec } from '../src/maintenance/availability/index.ts';
import { InformerFleet, MaintenanceService } from '../src/maintenance/service/index.ts';
import type { FreshHealth } from '../src/mongodb/plan/core/freshHealth.ts';
import { ManualClock } from '../test/support/engine/clock.ts';
import { quiet } from '../test/support/maintenance/fakeFleet.ts';
import { taskOf } from '../test/support/maintenance/tasks.ts';
import { openMemoryStore } from '../test/support/store/memory.ts';
import { type BenchResult, compared, median } from './lib.ts';

export const name = 'locks';
export const withoutMongodb = true;

const ROUNDS = 300;
const MEMBERS_PER_HOST = 10;

/** The time from a change to one database to the decision on its host, in a small and a large fleet. */
export async function run(): Promise<readonly BenchResult[]> {
  const [small, large] = [await openFleet(1_000), await openFleet(100_000)];
  const results: BenchResult[] = [];
  for (const outcome of ['granted', 'refused'] as const) {
    const [baseline, times]: [number[], number[]] = [[], []];
    for (let round = 0; round < ROUNDS; round++) {
      baseline.push(await small.decide(round, outcome));
      times.push(await large.decide(round, outcome));
    }
    results.push(
      compared(
        `locks: host ${outcome} after one change among 100,000 databases`,
        median(times),
        'ms',
        median(baseline),
        {
          ratioAtMost: 2,
          detail: { against: '1,000 databases', rounds: ROUNDS },
        },
      ),
    );
  }
  await Promise.all([small.close(), large.close()]);
  return results;
}

function database(name: string, hostGroup: number, down = -1): StoredObject {
  const members = [0, 1, 2].map((i) => ({
    name: `${name}-${i}`,
    role: 'replica',
    replicaSet: name,
    hostName: `h${hostGroup}-${i}`,
    health: i === down ? 'unhealthy' : 'healthy',
    stage: 'active',
    votes: 1,
  }));
  const metadata = { namespace: 'default', name, uid: name };
  return { kind: 'MongoDB', metadata, spec: {}, status: { members } } as unknown as StoredObject;
}

/** The agents confirm every member at once. */
class ConfirmedFleet extends InformerFleet {
  override async observe(key: string): Promise<ReadonlyMap<string, FreshHealth>> {
    return new Map([0, 1, 2].map((i) => [`${key.split('/')[1]}-${i}`, { healthy: true, primary: false }]));
  }
}

interface BenchFleet {
  decide(round: number, outcome: 'granted' | 'refused'): Promise<number>;
  close(): Promise<void>;
}

async function openFleet(size: number): Promise<BenchFleet> {
  const groups = size / MEMBERS_PER_HOST;
  const objects = Array.from({ length: size }, (_, i) => database(`db${i}`, i % groups));
  let notify: (change: ObjectChanged) => void = () => {};
  const source = new ConfirmedFleet(
    {
      all: <Kind extends string>(kind: Kind) => (kind === 'MongoDB' ? objects : []) as StoredObject<Kind>[],
      onChange: (listener) => {
        notify = listener;
        return () => {};
      },
    },
    { host: () => null, observe: () => Promise.reject(new Error('no agents')), onChange: () => () => {} },
  );
  const clock = new ManualClock(0);
  const store = openMemoryStore({ clock });
  const service = new MaintenanceService({
    store,
    clock,
    log: quiet,
    source,
    fleetLimit: { nodes: 0, percent: 13 },
  });
  await service.open();
  return {
    close: () => service.close(),
    async decide(round, outcome) {
      const group = (round * 37) % groups;
      const added = database(`new${round}`, group, outcome === 'refused' ? 1 : -1);
      const task: TaskSpec = taskOf('t', [
        [{ type: 'lock', scope: { kind: 'host', host: `h${group}-0` }, duration: null }],
      ]);
      const started = performance.now();
      notify({ before: null, after: added });
      const reply = await service.create(task, undefined);
      const elapsed = performance.now() - started;
      const reason = reply.groups[0]?.[0]?.reason;
      if (reason !== (outcome === 'granted' ? 'OK' : 'WouldLoseMajority'))
        throw new Error(`expected the host to be ${outcome}: ${reason}`);
      notify({ before: added, after: null });
      await service.drop('t');
      await clock.advance(10_000);
      return elapsed;
    },
  };
}
