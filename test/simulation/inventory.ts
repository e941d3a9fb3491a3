/** The services and volumes on a simulated host's disk. */
import type { ServiceRecord } from '../../src/agent/core/host/inventory.ts';
import type { ServiceFacts } from '../../src/protocol/facts.ts';
import type { Machine } from './machine.ts';

export function servicesOn({ disk, name }: Machine): readonly ServiceFacts[] {
  const common = { host: name, sizeBytes: null, masked: false };
  const runtimes = [...disk.services.values()].map(
    (record): ServiceFacts => ({
      ...common,
      kind: 'runtime',
      id: record.id,
      hostname: record.hostname,
      owner: record.owner,
      deployed: record.version !== null,
      port: record.port,
      dataPath: `/volumes/${record.volumeId}`,
    }),
  );
  const volumes = [...disk.volumes.values()].map(
    (volume): ServiceFacts => ({
      ...common,
      kind: 'volume',
      id: volume.id,
      hostname: volume.owner.hostname,
      sizeBytes: volume.sizeBytes ?? null,
      owner: volume.owner,
      deployed: false,
      port: null,
      dataPath: `/volumes/${volume.id}`,
    }),
  );
  return [...runtimes, ...volumes];
}

export function foreignVolume({ disk }: Machine, record: ServiceRecord): string | null {
  const volume = disk.volumes.get(record.volumeId);
  if (volume === undefined) return null;
  const { owner } = volume;
  if (owner?.clusterUid === record.owner?.clusterUid && owner?.member === record.owner?.member) return null;
  return 'the data folder belongs to another cluster';
}
