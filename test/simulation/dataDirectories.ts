/** The data directories of a simulated volume, switched as src/agent/member/data.ts does. */
import type { ServiceRecord } from '../../src/agent/core/host/inventory.ts';
import type { DataFacts, DataGoal } from '../../src/protocol/dataDirectory.ts';
import { DataDirectory } from './data.ts';
import type { Machine } from './machine.ts';

export function dataFacts({ disk }: Machine, serviceId: string): DataFacts {
  const { volumeId = '', dataEpoch = 0 } = disk.services.get(serviceId) ?? {};
  const volume = disk.volumes.get(volumeId);
  const { epoch = dataEpoch, directory = 0, generation = 0, kept } = volume?.inUse ?? {};
  return {
    epoch,
    directory,
    generation,
    setAside: [...(volume?.setAside?.keys() ?? [])],
    ...(kept && { kept }),
  };
}

export const mustSwitch = (machine: Machine, serviceId: string): boolean =>
  (machine.disk.goalConfigs.get(serviceId)?.data?.epoch ?? 0) > dataFacts(machine, serviceId).epoch;

export function switchDirectory(machine: Machine, service: ServiceRecord, goal: DataGoal | undefined): void {
  const { epoch, directory } = dataFacts(machine, service.id);
  if (goal === undefined || goal.epoch <= epoch) return;
  const { volumes, services } = machine.disk;
  const { volumeId: id, owner } = service;
  const volume = volumes.get(id);
  const setAside = new Map(volume?.setAside);
  if (volume !== undefined && !(goal.discard && directory === goal.replaces))
    setAside.set(directory, volume.data);
  const data = setAside.get(goal.directory) ?? new DataDirectory();
  setAside.delete(goal.directory);
  if (goal.fcv !== undefined) data.open(goal.fcv);
  const empty = { id, owner, createdAt: 0, replicaSetId: null, sizeBytes: volume?.sizeBytes ?? null };
  machine.write(volumes, id, { ...(volume?.data === data ? volume : empty), data, setAside, inUse: goal });
  services.set(service.id, { ...service, dataEpoch: goal.epoch });
}
