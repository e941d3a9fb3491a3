export {
  type AgentConnection,
  connectAgent,
} from './client.ts';
export { isRejected } from './clientLink.ts';
export type { AgentHandlers, AgentIdentity, AgentState, ConnectOptions } from './clientOptions.ts';
export { makeSigningRequest } from './csr.ts';
export type { MemberItem } from './facts.ts';
export { FenceGate, type FenceMemory } from './fence.ts';
export {
  caFingerprint,
  createJoinHandler,
  type JoinHostOptions,
  type JoinOptions,
  type JoinRequest,
  type JoinResponse,
  joinHost,
} from './join.ts';
export { RENEW_BELOW, RENEW_CHECK } from './limits.ts';
export { decodeGoalConfig, encodeGoalConfig } from './protocol.ts';
export {
  type AgentServer,
  type AgentServerOptions,
  createAgentServer,
  type PeerIdentity,
} from './server.ts';
export type { RenewedIdentity } from './serverLink.ts';
