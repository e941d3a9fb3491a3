/** S6: A replica set is initiated once. A member with data is never initiated. It is wiped only without a vote, by a resync or after a failed seed. */

import type { DataDirectory } from '../data.ts';
import { configOf, mongodOf, type Part, partOf } from '../groundTruth.ts';
import type { Machine } from '../machine.ts';
import type { Checker } from '../runContext.ts';

export const initiation: Checker = ({ sim, users }) => {
  /** The replica set id of each part. */
  const made = new Map<string, string>();
  /** Data that a volume held, by machine and volume. */
  const held = new Map<string, DataDirectory>();
  const checkVolumes = (): void => {
    for (const machine of sim.machines.values()) {
      for (const { id, data, owner } of machine.disk.volumes.values()) {
        const where = `${machine.name}/${id}`;
        const before = held.get(where);
        if (before !== undefined && before !== data && !mayBeWiped(machine, id, before))
          sim.trace.fail('S6', `the data of ${owner?.member} in ${where} was wiped`);
        if (data.hasUserData) held.set(where, data);
        else held.delete(where);
      }
    }
  };
  return {
    second: checkVolumes,
    effect: (machine, effect) => {
      if (effect.kind !== 'run' || effect.command.kind !== 'initiate') return;
      const volume = volumeOf(machine, effect.serviceId);
      const run = machine.runs.get(effect.serviceId);
      // A repeated command does nothing. Only data without a configuration is at risk.
      if (volume?.data.hasUserData && mongodOf(run)?.machine.config === null)
        sim.trace.fail('S6', `${machine.name} initiates ${effect.serviceId}, which holds data`);
    },
    member: (mongod, outputs) => {
      // A resync can end within a second.
      if (outputs.some(({ kind }) => kind === 'clone')) checkVolumes();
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

  function mayBeWiped({ disk }: Machine, volumeId: string, { seeded }: DataDirectory): boolean {
    const service = [...disk.services.values()].find((each) => each.volumeId === volumeId);
    if (service === undefined || !(seeded || users.edits.some(({ what }) => what === 'Resync'))) return false;
    const rows = configOf(sim, partOf(service.owner))?.members ?? [];
    return !rows.some(({ host, votes }) => votes > 0 && host === `${service.address}:${service.port}`);
  }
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
