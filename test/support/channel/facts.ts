/** Small valid facts for tests. */

import type { Log } from '../../../src/base/log.ts';
import { secret } from '../../../src/base/secret.ts';
import { OLDEST_AGENT } from '../../../src/protocol/agentVersion.ts';
import type { HostFacts, MemberFacts } from '../../../src/protocol/facts.ts';
import type { MemberGoalConfig } from '../../../src/protocol/goalConfig.ts';

export const quiet: Log = { debug() {}, info() {}, warn() {}, error() {} };

export const hostFacts = (name: string, change: Partial<HostFacts> = {}): HostFacts => ({
  name,
  address: `${name}.test`,
  agentVersion: OLDEST_AGENT,
  features: [],
  architecture: 'x86_64',
  os: 'Linux',
  cpus: 2,
  memoryBytes: 1024,
  diskTotalBytes: 1024,
  diskFreeBytes: 512,
  fingerprint: null,
  executables: { mongod: ['8.0.32-14'] },
  labels: {},
  ...change,
});

export const memberFacts = (serviceId: string, change: Partial<MemberFacts> = {}): MemberFacts => ({
  serviceId,
  incarnation: 'first',
  features: [],
  configVersion: 1,
  configError: null,
  process: { kind: 'absent' },
  database: null,
  certificate: null,
  volume: null,
  ...change,
});

/** A member config whose secrets are the given text, so that a test can look for it. */
export const goalConfig = (canary: string, change: Partial<MemberGoalConfig> = {}): MemberGoalConfig => ({
  configVersion: 1,
  restartToken: null,
  certificatesOnline: false,
  nextMonitor: null,
  clusterUid: 'uid-1',
  cluster: 'default/orders',
  member: 'orders-0',
  replicaSet: 'orders',
  role: 'replicaSet',
  product: 'mongod',
  version: '8.0.32-14',
  run: 'running',
  hostname: 'orders-0',
  port: 27017,
  bindIp: ['127.0.0.1'],
  tlsMode: 'requireTLS',
  cacheGb: 0.25,
  userConfig: {},
  limits: { memoryBytes: null, cpus: null },
  caPem: 'ca',
  certificatePem: secret(`certificate ${canary}`),
  keyFile: secret(`key ${canary}`),
  monitor: { user: 'clusterMonitor', db: 'admin', password: secret(`monitor ${canary}`) },
  hash: 'hash',
  ...change,
});
