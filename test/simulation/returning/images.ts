/** Images of a simulated host, from which its whole disk or only its data directories go back in time. */
import { DataDirectory } from '../data.ts';
import type { HostDisk, Machine, Volume } from '../machine.ts';

export interface Image {
  readonly machine: Machine;
  readonly disk: Pick<HostDisk, 'services' | 'volumes' | 'goalConfigs' | 'operations' | 'epochs'>;
}

function copyOf(data: DataDirectory): DataDirectory {
  const { config, vote, cloning, rbid, firstFcv, oplogSizeMB, mark } = data;
  const copy = Object.assign(new DataDirectory(), {
    config,
    vote,
    cloning,
    rbid,
    firstFcv,
    oplogSizeMB,
    mark,
  });
  copy.replace(data.log);
  return copy;
}

const copyVolumes = (volumes: ReadonlyMap<string, Volume>): Map<string, Volume> =>
  new Map(
    [...volumes].map(([id, volume]) => [id, { ...volume, data: copyOf(volume.data), setAside: new Map() }]),
  );

export function takeImage(machine: Machine): Image {
  const { services, volumes, goalConfigs, operations, epochs } = machine.disk;
  const disk = {
    services: new Map(services),
    volumes: copyVolumes(volumes),
    goalConfigs: new Map(goalConfigs),
    operations: new Map(operations),
    epochs,
  };
  return { machine, disk };
}

function replaceAll<T>(table: Map<string, T>, rows: ReadonlyMap<string, T>): void {
  table.clear();
  for (const [id, row] of rows) table.set(id, row);
}

/** The host must be off. Returns the data directories that have come back. */
export function putBack(
  { machine: { disk }, disk: old }: Image,
  part: 'host' | 'data',
): readonly DataDirectory[] {
  const volumes = copyVolumes(old.volumes);
  if (part === 'host') {
    replaceAll(disk.services, old.services);
    replaceAll(disk.volumes, volumes);
    replaceAll(disk.goalConfigs, old.goalConfigs);
    replaceAll(disk.operations, old.operations);
    disk.runRecords.clear();
    disk.epochs = old.epochs;
  } else
    for (const [id, volume] of disk.volumes)
      disk.volumes.set(id, { ...volume, data: volumes.get(id)?.data ?? volume.data });
  return [...volumes.values()].map(({ data }) => data);
}
