/** Which members on this host exempt the agent from their limit on connections. */
import { AGENT_ADDRESS, AGENT_RANGE } from '../../../model/mongodb/agentAddress.ts';
import { readText } from '../../../system/files.ts';

export interface Source {
  readonly localAddress?: string;
}

const exemptPorts = new Set<number>();

/** Reads the file that the process was started with. One that an earlier release started has no exemption. */
export function noteExemption(port: number, configFile: string): void {
  if (readText(configFile)?.includes(AGENT_RANGE)) exemptPorts.add(port);
  else forgoExemption(port);
}

export function forgoExemption(port: number): void {
  exemptPorts.delete(port);
}

/** The socket options for a connection to the member on this port. */
export const sourceFor = (port: number): Source =>
  exemptPorts.has(port) ? { localAddress: AGENT_ADDRESS } : {};
