/** Services and volumes of another installation. */
import { DataDirectory } from './data.ts';
import type { Machine } from './machine.ts';
import type { Simulation } from './simulation.ts';

/** Adds a foreign volume with data, named like one of this installation. */
export function foreignVolume(machine: Machine, hostname: string): string {
  const owner = { installation: 'another', clusterUid: 'another', member: hostname, hostname, proof: 'none' };
  const id = machine.newId('vol');
  const data = new DataDirectory();
  data.append({ op: { t: 1, s: 1, i: 1 }, wall: 1000, change: { kind: 'write', id: 1 } });
  machine.disk.volumes.set(id, { id, owner, createdAt: 0, replicaSetId: null, data });
  return id;
}

/** Adds a foreign service with data, under the name of a database's first member. */
export function addForeignService(sim: Simulation, cluster: string): void {
  const machine = [...sim.machines.values()][0];
  if (machine === undefined) return;
  const hostname = `${cluster}-0`;
  const owner = { installation: 'another', clusterUid: 'another', member: hostname, hostname, proof: 'none' };
  const [id, volumeId] = [machine.newId('svc'), foreignVolume(machine, hostname)];
  machine.disk.services.set(id, {
    id,
    owner,
    hostname,
    address: machine.address,
    port: 27017,
    volumeId,
    version: null,
    environment: {},
    resources: { cpus: null, memoryBytes: null },
  });
}
