/** S6: A replica set is initiated once. A member with data is never initiated or wiped. */

import { mongodOf, type Part, partOf } from '../groundTruth.ts';
import type { Machine } from '../machine.ts';
import type { Checker } from '../runContext.ts';

export const initiation: Checker = ({ sim }) => {
  /** The replica set id of each part. */
  const made = new Map<string, string>();
  /** Data that a volume held, by machine and volume. */
  const held = new Map<string, unknown>();
  return {
    second: () => {
      for (const machine of sim.machines.values()) {
        for (const { id, data, owner } of machine.disk.volumes.values()) {
          const where = `${machine.name}/${id}`;
          const before = held.get(where);
          if (before !== undefined && before !== data)
            sim.trace.fail('S6', `the data of ${owner?.member} in ${where} was wiped`);
          if (data.hasUserData) held.set(where, data);
        }
      }
    },
    effect: (machine, effect) => {
      if (effect.kind !== 'run' || effect.command.kind !== 'initiate') return;
      const volume = volumeOf(machine, effect.serviceId);
      const run = machine.runs.get(effect.serviceId);
      // A repeated command does nothing. Only data without a configuration is at risk.
      if (volume?.data.hasUserData && mongodOf(run)?.machine.config === null)
        sim.trace.fail('S6', `${machine.name} initiates ${effect.serviceId}, which holds data`);
    },
    member: (mongod, outputs) => {
      for (const output of outputs) {
        const id = output.kind === 'saveConfig' ? output.config.settings.replicaSetId : null;
        if (id === null) continue;
        const set = setOf(mongod.data);
        if (set === null) continue;
        const known = made.get(set);
        made.set(set, known ?? id);
        if (known !== undefined && known !== id)
          sim.trace.fail('S6', `${set} has a second set ${id} besides ${known}, on ${mongod.host}`);
      }
    },
  };

  function volumeOf(machine: Machine, serviceId: string) {
    return machine.disk.volumes.get(machine.disk.services.get(serviceId)?.volumeId ?? '');
  }
  function setOf(data: unknown): Part | null {
    for (const machine of sim.machines.values()) {
      for (const volume of machine.disk.volumes.values()) {
        if (volume.data === data) return volume.owner === null ? null : partOf(volume.owner);
      }
    }
    return null;
  }
};
