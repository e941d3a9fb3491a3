/** Schemas of the facts that an agent reports. */

import { z } from 'zod';
import type {
  DatabaseFacts,
  HostFacts,
  MemberFacts,
  OperationFacts,
  ProcessFacts,
  ServiceFacts,
} from '../protocol/facts.ts';
import type { CommandOutcome } from '../protocol/goalConfig.ts';
import { classifyPbmErrors, pbmFacts } from './pbm.ts';
import { recoveryReport } from './recovery.ts';
import { decode, flag, list, number, object, opaque, text, union } from './wire.ts';

export const keptNote = object({
  uid: text,
  name: text,
  at: number.min(0).max(8e15),
  keepForMillis: number.min(0).max(1e12),
  generation: number,
  directory: number,
  hasData: flag,
  incomplete: flag.exactOptional(),
});

const STATES = [
  'STARTUP',
  'PRIMARY',
  'SECONDARY',
  'RECOVERING',
  'STARTUP2',
  'UNKNOWN',
  'ARBITER',
  'DOWN',
  'ROLLBACK',
  'REMOVED',
] as const;

const process = union<ProcessFacts>('kind', {
  absent: object({}),
  starting: object({ pid: number, since: number }),
  running: object({ pid: number, since: number, adopted: flag }),
  exited: object({
    since: number,
    exitCode: number.nullable(),
    signal: text.nullable(),
    failures: number,
    nextStartAt: number.nullable(),
    message: text,
    code: text.exactOptional(),
    diskFull: z.literal(true).exactOptional(),
    outOfMemory: z.literal(true).exactOptional(),
    dataDamaged: z.literal(true).exactOptional(),
  }),
});

const peer = object({
  id: number,
  host: text,
  state: z.enum(STATES),
  healthy: flag,
  lagMillis: number.nullable(),
  message: text.nullable(),
});

const config = object({
  _id: text,
  version: number,
  members: list(object({ _id: number, host: text, priority: number, votes: z.literal([0, 1]) }), 50),
});

export const database = union<DatabaseFacts>('kind', {
  unreachable: object({ message: text }),
  reachable: object({
    binaryVersion: text,
    featureCompatibilityVersion: text.nullable(),
    initiated: flag.nullable(),
    setName: text.nullable(),
    replicaSetId: text.nullable(),
    state: z.enum(STATES).nullable(),
    term: number.nullable(),
    writablePrimary: flag,
    primary: text.nullable(),
    peers: list(peer, 50),
    config: config.nullable(),
    replication: object({
      defaultWriteConcern: z.union([text, number]).exactOptional(),
      defaultConcerns: z.record(text, z.unknown()).exactOptional(),
      fsyncLocked: flag.exactOptional(),
      frozen: flag.exactOptional(),
      newlyAdded: list(text, 50).exactOptional(),
      syncSource: text.exactOptional(),
    }).exactOptional(),
    initialSyncPercent: number.nullable(),
    authenticated: flag.nullable(),
    usersExist: flag.nullable(),
    indexBuilds: list(object({ namespace: text, indexes: list(text) })).exactOptional(),
  }),
});

const member = object({
  serviceId: text,
  configVersion: number,
  configError: text.nullable(),
  process,
  database: database.nullable(),
  certificate: object({ notAfter: number, fingerprint: text }).nullable(),
  volume: object({
    id: text,
    totalBytes: number,
    freeBytes: number,
    usedBytes: number.exactOptional(),
  }).nullable(),
  newestRun: text.nullable().exactOptional(),
  assigned: object({
    version: text,
    configVersion: number,
    configHash: text,
    tlsMode: z.enum(['disabled', 'allowTLS', 'preferTLS', 'requireTLS']),
    cacheGb: number,
    restartToken: text.nullable(),
  }).exactOptional(),
  features: list(text).exactOptional(),
  memory: object({
    availableBytes: number,
    limitBytes: number.exactOptional(),
    memberBytes: number,
  }).exactOptional(),
  commands: list(text).exactOptional(),
  killed: object({ at: number.min(0).max(8e15), timeoutMillis: number, responsive: flag }).exactOptional(),
  pbm: pbmFacts.exactOptional(),
  recoveries: list(recoveryReport).exactOptional(),
  data: object({
    epoch: number,
    directory: number,
    generation: number,
    setAside: list(number),
    kept: list(keptNote).exactOptional(),
  }).exactOptional(),
  expiry: object({ paused: flag, at: number.min(0).max(8e15), applied: flag }).exactOptional(),
  exposure: object({
    listensPublicly: flag,
    route: object({
      port: number,
      cidrs: list(text),
      mode: z.enum(['nftables', 'proxy']),
      error: text.nullable(),
    }).nullable(),
  }).exactOptional(),
  enforced: object({
    authenticationModes: flag,
    resourceLimits: flag,
    clientCertificates: flag.exactOptional(),
  }).exactOptional(),
});

const host = object({
  name: text,
  address: text,
  publicAddresses: list(text).exactOptional(),
  agentVersion: text,
  features: list(text).exactOptional(),
  os: text,
  cpus: number,
  memoryBytes: number,
  diskTotalBytes: number,
  diskFreeBytes: number,
  fingerprint: text.nullable(),
  executables: z.record(text, list(text)),
  backups: z.enum(['supported', 'simulated']).exactOptional(),
  unusable: list(text).exactOptional(),
  confinesPbm: flag.exactOptional(),
  snapshots: flag.exactOptional(),
  warnings: list(object({ code: text, message: text, fix: text })).exactOptional(),
  installable: list(text).nullable().exactOptional(),
  labels: z.record(text, text),
  identity: object({ notAfter: number, issuer: text.nullable(), trust: text }).exactOptional(),
});

const operation = union<OperationFacts>('kind', {
  running: object({ detail: text }),
  succeeded: object({ result: opaque<Record<string, string | number>>() }),
  failed: object({ code: text, message: text }),
  cancelled: object({ message: text }),
  unknown: object({}),
});

export const owner = object({
  installation: text,
  clusterUid: text,
  member: text,
  hostname: text,
  proof: text,
});

const service = object({
  id: text,
  hostname: text,
  host: text.nullable(),
  kind: z.enum(['runtime', 'volume']),
  owner: owner.nullable(),
  masked: flag,
  deployed: flag,
  port: number.nullable(),
  dataPath: text.nullable(),
  sizeBytes: number.nullable(),
});

const outcome = union<CommandOutcome>('kind', {
  done: object({ result: opaque() }),
  refused: object({
    code: number.nullable(),
    codeName: text,
    message: text,
    class: z.enum(['transient', 'credentials', 'permanent']),
  }),
  unknown: object({ message: text }),
});

/** Returns the value itself, so transforms have no effect: the copy that zod makes has another field order. */
const reader =
  <T>(schema: z.ZodType<T>, name: string) =>
  (value: unknown): T => {
    decode(schema, value, name);
    return value as T;
  };

/** A member's facts and the cluster it belongs to, as one report item. */
export interface MemberItem {
  readonly clusterUid: string | null;
  readonly facts: MemberFacts;
}

const readItem = reader<MemberItem>(object({ clusterUid: text.nullable(), facts: member }), 'member');
const readFacts = reader<MemberFacts>(member, 'member');
const classified = (facts: MemberFacts): MemberFacts =>
  facts.pbm === undefined ? facts : { ...facts, pbm: classifyPbmErrors(facts.pbm) };

export function readMemberItem(value: unknown): MemberItem {
  const item = readItem(value);
  return { ...item, facts: classified(item.facts) };
}

export const readMemberFacts = (value: unknown): MemberFacts => classified(readFacts(value));
export const readHostFacts = reader<HostFacts>(host, 'host');
export const readOperationFacts = reader<OperationFacts>(operation, 'operation');
export const readServices = reader<readonly ServiceFacts[]>(list(service), 'services');
export const readOutcome = reader<CommandOutcome>(outcome, 'outcome');
