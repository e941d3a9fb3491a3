/** Faults of hosts, members and control planes, from the deterministic simulation. */
import type { Millis } from '../../src/base/units.ts';
import type { StoredObject } from '../../src/engine/store.ts';
import { drawScenario } from '../simulation/draw.ts';
import { objectsOf } from '../simulation/groundTruth.ts';
import { Run } from '../simulation/run.ts';
import type { ScenarioKind } from '../simulation/scenario.ts';
import { type Derived, derive } from './readers.ts';

type Database = StoredObject<'MongoDB'>;

/** The steps, events and alerts of a run, and what follows from each combination of problems in it. */
export async function simulate(seed: number, kind: ScenarioKind) {
  const run = new Run(drawScenario(seed, kind));
  const { sim } = run.ctx;
  const history: unknown[] = [];
  const samples = new Map<string, readonly [Database, Millis]>();
  sim.watch({
    alert: (alert) => history.push(alert),
    committed: (_, { intents = [], events = [] }) => history.push(...intents, ...events),
    second: () => {
      for (const database of objectsOf(sim, 'MongoDB') as readonly Database[]) {
        const { phase, problems = [] } = database.status ?? {};
        const combination = [phase, ...problems.map(({ code }) => code)].join();
        if (phase !== undefined && !samples.has(combination))
          samples.set(combination, [database, sim.timeline.now]);
      }
    },
  });
  await run.play();
  const outcomes: Derived[] = [];
  for (const [database, now] of samples.values())
    outcomes.push(await derive(database, database.status as never, now));
  return { violation: sim.trace.violation?.invariant ?? null, history, outcomes };
}
