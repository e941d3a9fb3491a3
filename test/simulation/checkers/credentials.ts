/**
 * S12: Every pair of members always has a key in common and compatible TLS modes, and every agent has a password that
 * its replica set accepts. In a sharded cluster, the pairs span the routers and all registered sets.
 */

import type { StoredObject } from '../../../src/engine/store.ts';
import {
  configOf,
  membersOf,
  objectsOf,
  type Part,
  primaryOf,
  registeredSets,
  routersOf,
  userSetOf,
} from '../groundTruth.ts';
import { shareKey } from '../keyfile.ts';
import { type Mongod, tlsCompatible } from '../mongod.ts';
import type { Router } from '../router.ts';
import type { Checker } from '../runContext.ts';
import type { Simulation } from '../simulation.ts';

export const credentials: Checker = ({ sim }) => ({
  second: () => {
    for (const object of objectsOf(sim, 'MongoDB')) {
      const sets = registeredSets(sim, object);
      for (const set of sets) checkAgentPasswords(sim, set, membersInSet(sim, set));
      checkAgentPasswords(sim, userSetOf(object), routersUp(sim, object));
      const running = sets.flatMap((set) => membersInSet(sim, set));
      everyPair(sim, [...running, ...routersUp(sim, object)]);
    }
  },
});

function membersInSet(sim: Simulation, set: Part): readonly Mongod[] {
  const config = configOf(sim, set);
  return membersOf(sim, set).flatMap(({ mongod }) => {
    const inSet = mongod?.phase === 'listening' && config?.members.some(({ host }) => host === mongod.host);
    return inSet ? [mongod] : [];
  });
}

function everyPair({ trace }: Simulation, running: readonly (Mongod | Router)[]): void {
  for (const a of running) {
    for (const b of running) {
      if (a === b || b.kind === 'router') continue;
      if (!shareKey(a.options.keyFile, b.options.keyFile))
        trace.fail('S12', `${a.host} and ${b.host} have different keyfiles`);
      if (!tlsCompatible(a.options.tlsMode, b.options.tlsMode))
        trace.fail(
          'S12',
          `${a.host} (${a.options.tlsMode}) cannot connect to ${b.host} (${b.options.tlsMode})`,
        );
    }
  }
}

const routersUp = (sim: Simulation, object: StoredObject): readonly Router[] =>
  membersOf(sim, routersOf(object)).flatMap(({ router }) => (router?.phase === 'listening' ? [router] : []));

/** The agents of routers authenticate against the config servers. */
function checkAgentPasswords(sim: Simulation, set: Part, processes: readonly (Mongod | Router)[]): void {
  const accepted = primaryOf(sim, set)?.data.users.get('admin.clusterMonitor')?.password ?? null;
  if (accepted === null) return;
  const uid = set.split('/')[0] as string;
  for (const { machine, record, mongod, router } of membersOf(sim, uid)) {
    const process = mongod ?? router;
    const goalConfig = machine.disk.goalConfigs.get(record.id);
    if (process === null || goalConfig === undefined || !processes.includes(process)) continue;
    const held = [goalConfig.monitor, goalConfig.nextMonitor].map((login) => login?.password.reveal());
    if (held.includes(accepted)) continue;
    sim.trace.fail('S12', `the agent of ${process.host} holds no password that its set accepts`);
  }
}
