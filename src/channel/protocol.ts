/**
 * The agent protocol: JSON messages over one WebSocket per agent and control plane, opened by the agent.
 *
 * The agent sends `hello` (its full state), then `report` and `operation` on changes. The control plane sends `welcome`.
 * Either side sends `ask` and receives `reply` or `error` with the same id. Requests with an effect carry a fencing
 * token, and the agent rejects stale epochs. Secrets are revealed only by `encodeAsk` and `revealSnapshot`.
 */

import { z } from 'zod';
import { BelayError, type RetryClass } from '../base/error.ts';
import type { Millis } from '../base/units.ts';
import type { Fence } from '../engine/store.ts';
import { clusterSettingsSchema } from '../model/kinds/databaseSettings.ts';
import { isCidr } from '../model/network.ts';
import type { ConfigSettings } from '../protocol/databaseSettings.ts';
import type { ExternalCommand, InspectRequest } from '../protocol/external.ts';
import type { ConfigMember, HostFacts, OperationFacts } from '../protocol/facts.ts';
import type { ConfigInputs, MemberCommand, MemberGoalConfig } from '../protocol/goalConfig.ts';
import type { StorageCommand } from '../protocol/pbm.ts';
import type { HostOperation, Precondition } from './agents.ts';
import { externalTls, inspectRequest } from './external.ts';
import { keptNote, type MemberItem, owner } from './facts.ts';
import { type MonitorQuery, monitorQuery } from './monitor.ts';
import { pbmGoal, pbmJob, storageCommand } from './pbm.ts';
import { recoveryJob } from './recovery.ts';
import { type TunnelRequest, tunnelRequest } from './tunnel.ts';
import {
  decode,
  flag,
  list,
  number,
  object,
  opaque,
  protocolError,
  reveal,
  secretText,
  text,
  union,
} from './wire.ts';

export interface WireError {
  readonly code: string;
  readonly message: string;
  readonly retry: RetryClass;
  readonly fix?: string;
}

/** `v` is the sender's protocol version; a mismatch is refused. */
export interface Hello {
  readonly t: 'hello';
  readonly v: number;
  /** Changes with every start of the agent's process. */
  readonly session: string;
  readonly host: HostFacts;
  readonly members: readonly MemberItem[];
  /** The mark of the last fenced request. */
  readonly mark?: string;
}
export type AgentMessage =
  | Hello
  | {
      readonly t: 'report';
      readonly host?: HostFacts;
      readonly members?: readonly MemberItem[];
      readonly gone?: readonly string[];
    }
  | {
      readonly t: 'operation';
      readonly id: string;
      readonly clusterUid: string | null;
      readonly facts: OperationFacts;
    }
  | RequestMessage;

export type ServerMessage =
  | { readonly t: 'welcome'; readonly v: number; readonly controlPlane: string }
  | RequestMessage;

export type RequestMessage =
  | { readonly t: 'ask'; readonly id: number; readonly method: string; readonly params: unknown }
  | { readonly t: 'reply'; readonly id: number; readonly result: unknown }
  | { readonly t: 'error'; readonly id: number; readonly error: WireError };

/** A request from the control plane to an agent. */
export type AgentAsk =
  | {
      readonly method: 'publish';
      readonly serviceId: string;
      readonly snapshot: MemberGoalConfig;
      readonly fence: Fence;
      readonly proviso?: Precondition;
    }
  | {
      readonly method: 'run';
      readonly serviceId: string;
      readonly command: MemberCommand;
      readonly timeoutMillis: Millis;
      readonly stepId: string;
      readonly fence: Fence;
    }
  | { readonly method: 'startOperation'; readonly operation: HostOperation; readonly fence: Fence }
  | { readonly method: 'operation'; readonly id: string; readonly fence?: Fence }
  | { readonly method: 'preflight'; readonly inputs: ConfigInputs }
  | {
      readonly method: 'storage';
      readonly command: StorageCommand;
      readonly timeoutMillis: Millis;
      readonly fence?: Fence;
    }
  | { readonly method: 'observe'; readonly serviceId: string }
  | { readonly method: 'inspectExternal'; readonly request: InspectRequest }
  | {
      readonly method: 'runExternal';
      readonly request: ExternalCommand;
      readonly timeoutMillis: Millis;
      readonly fence: Fence;
    }
  | { readonly method: 'services' }
  | { readonly method: 'certificateFile'; readonly path: string }
  | { readonly method: 'monitor'; readonly query: MonitorQuery }
  | { readonly method: 'tunnel'; readonly request: TunnelRequest }
  /** CA rotation: the agent must call `renew` for a new certificate and trust bundle. */
  | { readonly method: 'renewIdentity' };

const port = z.int().min(1).max(65_535);
const login = object({ user: text, db: text, password: secretText });
const roleRefs = list(object({ role: text, db: text }));
const user = object({
  user: text,
  db: text,
  password: secretText.nullable(),
  scramCredentials: secretText.exactOptional(),
  roles: roleRefs,
  options: opaque().exactOptional(),
});
const config = object({ _id: text, version: number, members: list(opaque<ConfigMember>(), 50) });

const expiryGoal = object({ paused: flag, at: z.number() });
const snapshotInputs = object({
  configVersion: number,
  clusterUid: text,
  cluster: text,
  member: text,
  replicaSet: text,
  role: z.enum(['replicaSet', 'shardServer', 'configServer', 'router']),
  product: z.enum(['mongod', 'mongos']),
  configServers: text.exactOptional(),
  version: text,
  run: z.enum(['running', 'stopped']),
  hostname: text,
  port: number,
  bindIp: list(text),
  tlsMode: z.enum(['disabled', 'allowTLS', 'preferTLS', 'requireTLS']),
  cacheGb: number,
  userConfig: opaque(),
  // Keep this order: the agent hashes the JSON of `limits` to decide on a restart.
  limits: object({ memoryBytes: number.nullable(), cpus: number.nullable() }),
  hash: text,
  restartToken: text.nullable().default(null),
  certificatesOnline: flag.default(false),
  shutdownTimeoutMillis: number.exactOptional(),
  data: object({
    epoch: z.int(),
    directory: z.int(),
    replaces: z.int(),
    discard: flag.exactOptional(),
    existing: flag.exactOptional(),
    fcv: text.exactOptional(),
    generation: z.int(),
    kept: list(keptNote).exactOptional(),
  }).exactOptional(),
  expiry: expiryGoal.exactOptional(),
});
const snapshot = snapshotInputs.extend({
  port,
  caPem: text,
  certificatePem: secretText,
  certificateName: text.exactOptional(),
  mutualTls: flag.exactOptional(),
  keyFile: secretText,
  monitor: login,
  nextMonitor: login.nullable().default(null),
});

export const revealSnapshot = (value: MemberGoalConfig): Readonly<Record<string, unknown>> => reveal(value);

/** Reads a member config from the agent's cache. */
export const hideSnapshot = (value: unknown): MemberGoalConfig => decode(snapshot, value, 'snapshot');

const role = object({
  role: text,
  db: text,
  privileges: list(z.unknown()),
  roles: roleRefs,
  authenticationRestrictions: list(z.unknown()).exactOptional(),
});

const command = union<MemberCommand>('kind', {
  initiate: object({ config }),
  createFirstUser: object({ user }),
  reconcileUsers: object({
    as: login,
    roles: list(role),
    users: list(user),
    dropRoles: roleRefs.exactOptional(),
    invalidateCache: flag.exactOptional(),
    drop: list(object({ user: text, db: text })),
  }),
  pbmGoal: object({ goal: pbmGoal }),
  pbmStart: object({ requestId: text, job: pbmJob }),
  pbmCancel: object({ requestId: text }),
  pbmLock: object({ requestId: text }),
  checkData: object({
    as: login,
    requestId: text,
    query: object({ collection: text, filter: text }).exactOptional(),
  }),
  verifyLogin: object({ as: login }),
  killProcess: object({ pid: number }),
  installCertificate: object({
    as: login,
    caPem: text,
    certificatePem: secretText,
    certificateName: text.exactOptional(),
    restart: flag,
  }),
  rotateCertificates: object({ as: login, configVersion: number }),
  reconfig: object({ as: login, config, maxTimeMillis: number, force: z.literal(true).exactOptional() }),
  addShard: object({ as: login, shard: text }),
  setBalancer: object({
    as: login,
    enabled: flag,
    maxTimeMillis: number,
    autoMerge: flag.exactOptional(),
  }),
  checkSelection: object({ as: login, collections: z.record(text, text), since: number }),
  suspendUsers: object({ as: login, except: list(text) }),
  setWriteBlock: object({ as: login, blocked: flag }),
  dropData: object({ as: login, namespaces: list(text) }),
  resetUsers: object({
    roles: list(role),
    users: list(user),
    drop: list(object({ user: text, db: text })),
  }),
  setDefaultConcerns: object({ as: login, concerns: z.record(text, z.unknown()) }),
  restoreConfigSettings: object({ config: opaque<ConfigSettings>(), absent: list(opaque<ConfigMember>()) }),
  restoreClusterSettings: object({
    as: login.exactOptional(),
    cluster: clusterSettingsSchema,
    capacity: object({ members: number, modes: list(text) }),
  }),
  checkRestore: object({
    as: login.exactOptional(),
    requestId: text,
    config: opaque<ConfigSettings>().exactOptional(),
    cluster: clusterSettingsSchema.exactOptional(),
    writeConcern: opaque().exactOptional(),
    namespaces: list(text),
    incomplete: flag,
  }),
  clearPbmConfig: object({}),
  reopenReplicaSet: object({ remove: list(text), epoch: z.int() }),
  setExpiry: object({ expiry: expiryGoal }),
  discardData: object({ epoch: z.int(), directories: list(z.int()) }),
  startRecovery: object({ requestId: text, job: recoveryJob }),
  cancelRecovery: object({ requestId: text }),
  applySettings: object({
    as: login.exactOptional(),
    configVersion: number,
    userConfig: opaque(),
    hash: text,
  }),
  switchover: object({ primary: text, freeze: list(text, 50) }),
  resizeOplog: object({ as: login, sizeMB: number }),
  setFcv: object({ as: login, version: text }),
  stepDown: object({ as: login, forSeconds: number, catchUpSeconds: number }),
});

const fence = object({ lease: text, epoch: number, mark: text.exactOptional() });
const serviceSpec = object({
  hostname: text,
  address: text,
  port,
  portFixed: flag,
  shutdownTimeoutMillis: number.exactOptional(),
  owner,
  product: z.enum(['mongod', 'mongos']),
  environment: z.record(text, text),
  volume: object({ sizeBytes: number.nullable(), id: text.nullable() }),
  resources: object({ cpus: number.nullable(), memoryBytes: number.nullable() }),
  version: text,
});
const operation = union<HostOperation>('kind', {
  import: object({ id: text, spec: serviceSpec }),
  deploy: object({
    id: text,
    serviceId: text,
    spec: serviceSpec,
    unlessPrimary: flag.exactOptional(),
  }),
  growVolume: object({
    id: text,
    volumeId: text,
    clusterUid: text,
    member: text,
    sizeBytes: number,
  }),
  openRoute: object({
    id: text,
    serviceId: text,
    clusterUid: text,
    cidrs: list(text.refine(isCidr)),
    port: port.nullable(),
    reservedPorts: list(number, 65_535),
    firstPort: port,
  }),
  closeRoute: object({ id: text, serviceId: text, clusterUid: text }),
  deleteRuntime: object({ id: text, serviceId: text, clusterUid: text }),
  deleteVolume: object({ id: text, volumeId: text, clusterUid: text, member: text }),
});
const ask = union<AgentAsk, 'method'>('method', {
  publish: object({
    serviceId: text,
    snapshot,
    fence,
    proviso: object({ unlessPrimary: flag.exactOptional() }).exactOptional(),
  }),
  run: object({
    serviceId: text,
    command,
    timeoutMillis: number,
    stepId: text,
    fence,
  }),
  startOperation: object({ operation, fence }),
  operation: object({ id: text, fence: fence.exactOptional() }),
  preflight: object({ inputs: snapshotInputs }),
  storage: object({ command: storageCommand, timeoutMillis: number, fence: fence.exactOptional() }),
  observe: object({ serviceId: text }),
  inspectExternal: object({ request: inspectRequest }),
  runExternal: object({
    request: object({
      host: text,
      tls: externalTls,
      command: command as z.ZodType<ExternalCommand['command']>,
    }),
    timeoutMillis: number,
    fence,
  }),
  services: object({}),
  certificateFile: object({ path: text }),
  monitor: object({ query: monitorQuery }),
  tunnel: object({ request: tunnelRequest }),
  renewIdentity: object({}),
});

export function encodeAsk({ method, ...params }: AgentAsk): {
  readonly method: string;
  readonly params: unknown;
} {
  return { method, params: reveal(params) };
}

/** Throws `ProtocolError` for an unknown method or invalid parameters. */
export function decodeAsk(method: string, params: unknown): AgentAsk {
  return decode(ask, { ...(params as object), method }, 'request');
}

export function encodeError(error: BelayError): WireError {
  const { code, message, retry, fix } = error;
  return fix === undefined ? { code, message, retry } : { code, message, retry, fix };
}

export function decodeError(error: WireError): BelayError {
  const { code, message, retry, fix } = error;
  return new BelayError(code, message, fix === undefined ? { retry } : { retry, fix });
}

const message = union<AgentMessage | ServerMessage, 't'>('t', {
  hello: object({
    v: number,
    mark: text.exactOptional(),
    session: text,
    host: opaque<HostFacts>(),
    members: list(opaque<MemberItem>()),
  }),
  report: object({
    host: opaque<HostFacts>().exactOptional(),
    members: list(opaque<MemberItem>()).exactOptional(),
    gone: list(text).exactOptional(),
  }),
  operation: object({ id: text, clusterUid: text.nullable(), facts: opaque<OperationFacts>() }),
  welcome: object({ v: number, controlPlane: text }),
  ask: object({ id: number, method: text, params: z.unknown().default(undefined) }),
  reply: object({ id: number, result: z.unknown().default(undefined) }),
  error: object({
    id: number,
    error: object({
      code: text,
      message: text,
      retry: z.enum(['later', 'never', 'unknown-outcome']),
      fix: text.exactOptional(),
    }),
  }),
});

/** Validates the envelope; the readers in facts.ts validate the facts in it. */
export function decodeMessage(data: string): AgentMessage | ServerMessage {
  let value: unknown;
  try {
    value = JSON.parse(data);
  } catch {
    throw protocolError('the message is not JSON');
  }
  return decode(message, value, 'message');
}
