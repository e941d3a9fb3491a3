/**
 * S11: Paused and suspended databases, and foreign resources, get no effects.
 *
 * An effect that was planned just before the pause may still arrive within its timeout of 30 s.
 */

import { clusterOf } from '../../../src/agent/features/hostOperations/operations.ts';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { AgentEffect } from '../agentHooks.ts';
import { clusterByUid, objectsOf, specOf } from '../groundTruth.ts';
import type { Machine } from '../machine.ts';
import type { Checker } from '../runContext.ts';

const IN_FLIGHT: Millis = 35 * SECOND;

export const pausedAndForeign: Checker = ({ sim }) => {
  const since = new Map<string, { readonly paused: Millis | null; readonly suspended: Millis | null }>();
  const foreign = new Map<string, string>();
  let recorded = false;
  return {
    second: () => {
      remember();
      const { now } = sim.timeline;
      for (const object of objectsOf(sim, 'MongoDB')) {
        const { uid, deletionTimestamp } = object.metadata;
        const { paused, suspend } = specOf(object);
        const known = since.get(uid);
        const alive = deletionTimestamp === null;
        since.set(uid, {
          paused: paused && alive ? (known?.paused ?? now) : null,
          suspended: suspend && alive ? (known?.suspended ?? now) : null,
        });
      }
      foreign.forEach((text, where) => {
        if (foreignText(where) !== text) sim.trace.fail('S11', `a foreign service was changed: ${where}`);
      });
    },
    effect: (machine, effect) => {
      remember();
      const uid = uidOf(machine, effect);
      const times = uid === null ? undefined : since.get(uid);
      if (uid === null || times === undefined) return;
      const late = (at: Millis | null): boolean => at !== null && sim.timeline.now - at > IN_FLIGHT;
      const object = clusterByUid(sim, uid);
      if (object === null || object.metadata.deletionTimestamp !== null) return;
      if (late(times.paused) && specOf(object).paused && effect.kind !== 'stop')
        sim.trace.fail(
          'S11',
          `${machine.name} gets ${effect.kind} for ${object.metadata.name}, which is paused`,
        );
      const building = effect.kind === 'publish' || (effect.kind === 'operate' && 'spec' in effect.operation);
      if (late(times.suspended) && specOf(object).suspend && building)
        sim.trace.fail(
          'S11',
          `${machine.name} gets ${effect.kind} for ${object.metadata.name}, which is suspended`,
        );
    },
  };

  /** Records the foreign services, which exist from the start. */
  function remember(): void {
    if (recorded) return;
    recorded = true;
    for (const machine of sim.machines.values()) {
      for (const id of machine.disk.services.keys()) {
        const where = `${machine.name}/${id}`;
        if (machine.disk.services.get(id)?.owner?.installation !== 'world' && !foreign.has(where))
          foreign.set(where, foreignText(where));
      }
    }
  }
  function foreignText(where: string): string {
    const [host = '', id = ''] = where.split('/');
    const machine = sim.machines.get(host);
    const record = machine?.disk.services.get(id);
    return JSON.stringify([record, machine?.disk.volumes.has(record?.volumeId ?? '')]);
  }
};

function uidOf(machine: Machine, effect: AgentEffect): string | null {
  switch (effect.kind) {
    case 'publish':
      return effect.goalConfig.clusterUid;
    case 'run':
      return machine.disk.services.get(effect.serviceId)?.owner?.clusterUid ?? null;
    case 'operate':
    case 'deleteVolume':
      return clusterOf(effect.operation);
    case 'stop':
      return effect.record?.owner?.clusterUid ?? null;
  }
}
