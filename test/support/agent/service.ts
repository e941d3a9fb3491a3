import type { OwnerMarker } from '../../../src/protocol/facts.ts';
import type { ServiceSpec } from '../../../src/protocol/goalConfig.ts';

/** Whose a service of these tests is. */
export const owner = (change: Partial<OwnerMarker> = {}): OwnerMarker => ({
  installation: 'i1',
  clusterUid: 'uid-1',
  member: 'orders-0',
  hostname: 'orders-0',
  proof: 'proof',
  ...change,
});
/** The specification of a test service. */
export const spec = (change: Partial<ServiceSpec> = {}): ServiceSpec => ({
  hostname: 'orders-0',
  address: 'host-a.test',
  port: 1,
  portFixed: false,
  owner: owner(),
  product: 'mongod',
  environment: {},
  volume: { sizeBytes: null, id: null },
  resources: { cpus: null, memoryBytes: null },
  version: '8.0.32-14',
  ...change,
});
