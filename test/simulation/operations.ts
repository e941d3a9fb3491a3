/** The disk and operating system of a simulated host, as the agent's operations use them. */
import type { OperationsOptions } from '../../src/agent/features/hostOperations/operations.ts';
import { BelayError } from '../../src/base/error.ts';
import type { Millis } from '../../src/base/units.ts';
import { DataDirectory } from './data.ts';
import type { Machine } from './machine.ts';

/** The injected delay and failure of one operation. */
export interface OperationFaults {
  readonly millis: Millis;
  readonly fails: { readonly code: string; readonly message: string } | null;
}

type Host = Pick<OperationsOptions, 'host' | 'journal' | 'inventory' | 'executables' | 'system' | 'space'>;

export function simulatedHost(machine: Machine, beforeDelete: (volumeId: string) => void): Host {
  const { services, volumes, operations } = machine.disk;
  return {
    host: machine.name,
    journal: { entries: operations, save: (entry) => machine.write(operations, entry.operation.id, entry) },
    inventory: {
      services: () => [...services.values()],
      service: (id) => services.get(id) ?? null,
      putService: (record) => machine.write(services, record.id, record),
      removeService: async (id) => machine.removeService(id),
      volumeIds: () => [...volumes.keys()],
      volume: (id) => volumes.get(id) ?? null,
      volumeExists: (id) => volumes.has(id),
      dataPath: (id) => `/volumes/${id}`,
      createVolume: (id, owner, createdAt, sizeBytes = null) => {
        if (volumes.has(id)) return;
        machine.write(volumes, id, {
          id,
          owner,
          createdAt,
          sizeBytes,
          replicaSetId: null,
          data: new DataDirectory(),
        });
      },
      resizeVolume: (id, sizeBytes) => {
        const volume = volumes.get(id);
        if (volume !== undefined) machine.write(volumes, id, { ...volume, sizeBytes });
      },
      removeVolume: async (id) => {
        beforeDelete(id);
        volumes.delete(id);
      },
    },
    executables: {
      find: async (product, version) => {
        if (machine.versions.includes(version)) return product;
        throw new BelayError('NoExecutables', `no ${product} ${version} on this host`, { retry: 'never' });
      },
    },
    // Only services use ports here, and data takes no space.
    system: {
      newId: (prefix) => machine.newId(prefix),
      portsInUse: () => new Set(),
      listenerFor: () => ({ kind: 'nobody' }),
      isEmpty: () => false,
      usedBytes: async () => 0,
    },
    space: () => ({ totalBytes: machine.facts.diskTotalBytes, freeBytes: machine.facts.diskFreeBytes }),
  };
}
