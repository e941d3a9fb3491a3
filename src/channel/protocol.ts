/**
 * The agent protocol: JSON messages over one WebSocket per agent and control plane, opened by the agent.
 *
 * The agent sends `hello` (its full state), then `report` and `operation` on changes. The control plane sends `welcome`.
 * Either side sends `ask` and receives `reply` or `error` with the same id. Requests with an effect carry a fencing
 * token, and the agent rejects stale epochs. Secrets are revealed only by `encodeAsk` and `encodeGoalConfig`.
 *
 * Each message of an agent has its `uptime`, a monotonic time. The control plane gives `expiresAt` in that time, so the two need no common clock.
 */

import { z } from 'zod';
import { parseJson } from '../base/attempt.ts';
import { BelayError } from '../base/error.ts';
import type { Fence } from '../engine/store.ts';
import { externalCommand, inspectRequest } from '../protocol/external.ts';
import type { HostFacts, OperationFacts } from '../protocol/facts.ts';
import {
  configInputs,
  type MemberGoalConfig,
  memberCommand,
  memberGoalConfig,
} from '../protocol/goalConfig.ts';
import { hostOperation } from '../protocol/hostOperation.ts';
import { duplicateMark, machineFacts } from '../protocol/machines.ts';
import { monitorQuery } from '../protocol/monitor.ts';
import { preconditionFields } from '../protocol/precondition.ts';
import { list, number, object, opaque, text, type UnionOf, union } from '../protocol/schema.ts';
import { storageCommand } from '../protocol/storageCommands.ts';
import { tunnelRequest } from '../protocol/tunnel.ts';
import type { MemberItem } from './facts.ts';
import { decode, protocolError, reveal } from './wire.ts';

const wireError = object({
  code: text,
  message: text,
  retry: z.enum(['later', 'never', 'unknown-outcome']),
  fix: text.exactOptional(),
});
export type WireError = z.output<typeof wireError>;

const requestMessages = {
  ask: {
    id: number,
    method: text,
    params: z.unknown().default(undefined),
    expiresAt: number.exactOptional(),
  },
  reply: { id: number, result: z.unknown().default(undefined) },
  error: { id: number, error: wireError },
};
export type RequestMessage = UnionOf<typeof requestMessages, 't'>;

const agentMessages = {
  hello: {
    /** The sender's protocol version; a mismatch is refused. */
    v: number,
    /** The mark of the last fenced request. */
    mark: text.exactOptional(),
    /** Changes with every start of the agent's process. */
    session: text,
    machine: machineFacts.exactOptional(),
    host: opaque<HostFacts>(),
    members: list(opaque<MemberItem>()),
  },
  report: {
    host: opaque<HostFacts>().exactOptional(),
    members: list(opaque<MemberItem>()).exactOptional(),
    gone: list(text).exactOptional(),
  },
  operation: { id: text, clusterUid: text.nullable(), facts: opaque<OperationFacts>() },
};
export type AgentMessage = (UnionOf<typeof agentMessages, 't'> | RequestMessage) & {
  readonly uptime?: unknown;
};
export type Hello = Extract<AgentMessage, { readonly t: 'hello' }>;

const serverMessages = {
  welcome: { v: number, controlPlane: text },
  /** Another machine is the host. Sent only to an agent whose hello has `machine`. */
  duplicate: { mark: duplicateMark },
};
export type ServerMessage = UnionOf<typeof serverMessages, 't'> | RequestMessage;

/** Compiled, because every message of every agent passes through it. */
const message = z.compile(union('t', { ...agentMessages, ...serverMessages, ...requestMessages }));

const fence: z.ZodType<Fence> = object({ lease: text, epoch: number, mark: text.exactOptional() });

/** A request from the control plane to an agent. */
const ask = union('method', {
  /** The field names of the member config and of the precondition are those of the first release. */
  publish: {
    serviceId: text,
    snapshot: memberGoalConfig,
    fence,
    proviso: object(preconditionFields).exactOptional(),
  },
  run: {
    serviceId: text,
    command: memberCommand,
    timeoutMillis: number,
    stepId: text,
    fence,
    serving: preconditionFields.serving,
    incarnation: text.exactOptional(),
  },
  startOperation: { operation: hostOperation, fence },
  operation: { id: text, fence: fence.exactOptional() },
  preflight: { inputs: configInputs },
  storage: { command: storageCommand, timeoutMillis: number, fence: fence.exactOptional() },
  observe: { serviceId: text },
  inspectExternal: { request: inspectRequest },
  runExternal: { request: externalCommand, timeoutMillis: number, fence },
  services: {},
  machine: {},
  certificateFile: { path: text },
  expectReleases: { versions: list(text, 100) },
  monitor: { query: monitorQuery },
  tunnel: { request: tunnelRequest },
  /** CA rotation: the agent must call `renew` for a new certificate and trust bundle. */
  renewIdentity: {},
});
export type AgentAsk = z.output<typeof ask>;

/** The control plane's reply to `renew`. */
export interface RenewedIdentity {
  readonly certificatePem: string;
  readonly caPem: string;
}

export const encodeGoalConfig = (value: MemberGoalConfig): Readonly<Record<string, unknown>> => reveal(value);

/** Reads a member config from the agent's cache. */
export const decodeGoalConfig = (value: unknown): MemberGoalConfig =>
  decode(memberGoalConfig, value, 'config');

export function encodeAsk(request: AgentAsk): {
  readonly method: string;
  readonly params: unknown;
} {
  const { method, ...params } = request;
  return { method, params: reveal(params) };
}

/** Throws `ProtocolError` for an unknown method or invalid parameters. */
export function decodeAsk(method: string, params: unknown): AgentAsk {
  return decode(ask, { ...(params as object), method }, 'request');
}

export const encodeError = ({ code, message, retry, fix }: BelayError): WireError => ({
  code,
  message,
  retry,
  ...(fix !== undefined && { fix }),
});

/** The schema keeps unknown fields without validating them, so only the known ones are copied. */
export const decodeError = ({ code, message, retry, fix }: WireError): BelayError =>
  new BelayError(code, message, { retry, fix });

/** Validates the envelope; the readers in facts.ts validate the facts in it. */
export function decodeMessage(data: string): AgentMessage | ServerMessage {
  const value = parseJson(data);
  if (value === undefined) throw protocolError('the message is not JSON');
  return decode(message, value, 'message');
}
