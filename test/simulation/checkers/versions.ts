/**
 * S7: Binaries differ by at most one major version, and none is older than the FCV. The routers and registered sets of
 * a cluster are checked together, and an unregistered shard alone.
 */

import type { StoredObject } from '../../../src/engine/store.ts';
import type { DataDirectory } from '../data.ts';
import { membersOf, objectsOf, type Part, registeredSets, routersOf, setsOf } from '../groundTruth.ts';
import { majorOf } from '../majorOf.ts';
import type { Mongod } from '../mongod.ts';
import type { Checker } from '../runContext.ts';
import type { Simulation } from '../simulation.ts';

export const versions: Checker = ({ sim }) => {
  const seen = new WeakMap<DataDirectory, string | null>();
  const check = (running: readonly Mongod[], routers: readonly number[]): void => {
    const majors = running.map((mongod) => majorOf(mongod.options.version) ?? 0);
    if (Math.max(...majors, ...routers) - Math.min(...majors, ...routers) > 1)
      sim.trace.fail('S7', `members run majors ${[...majors, ...routers].join(', ')}`);
    for (const { data, host } of running) {
      const before = seen.get(data);
      seen.set(data, data.fcv);
      if (before == null || data.fcv === before) continue;
      const behind = [...majors, ...routers].filter((major) => major < (majorOf(data.fcv ?? '') ?? 0));
      if (behind.length > 0)
        sim.trace.fail('S7', `${host} has FCV ${data.fcv} while others run major ${behind.join(', ')}`);
    }
  };
  return {
    second: () => {
      for (const object of objectsOf(sim, 'MongoDB')) {
        const together = registeredSets(sim, object);
        check(
          together.flatMap((set) => processesOf(sim, set)),
          routerMajors(sim, object),
        );
        for (const set of setsOf(object)) if (!together.includes(set)) check(processesOf(sim, set), []);
      }
    },
  };
};

const processesOf = (sim: Simulation, set: Part): readonly Mongod[] =>
  membersOf(sim, set).flatMap(({ mongod }) => mongod ?? []);

const routerMajors = (sim: Simulation, object: StoredObject): readonly number[] =>
  membersOf(sim, routersOf(object)).flatMap(({ router }) =>
    router?.phase === 'listening' ? [majorOf(router.options.version) ?? 0] : [],
  );
