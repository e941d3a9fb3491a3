/**
 * A dedicated host is an agent that a platform starts for one database, such as a pod. It must never get another
 * database's members or credentials. Its name says so, and the agent's certificate proves the name.
 */
import { createHash } from 'node:crypto';
import { dedicatedPlatformOf } from '../protocol/agentVersion.ts';
import type { Agents, HostReport } from './agents.ts';

/** `owner` is the project or database. The name fits the 63 characters of a certificate subject. */
export function dedicatedHostName(
  platform: 'kubernetes' | 'zerops',
  owner: string,
  hostname: string,
): string {
  const label = (/^[a-z0-9-]*/.exec(hostname)?.[0] ?? '').slice(-35).replace(/^-+/, '') || 'host';
  const hash = createHash('sha256').update(`${owner}\n${hostname}`).digest('hex').slice(0, 16);
  return `${label}.${hash}.${platform}`;
}

export const podHostName = (project: string, hostname: string): string =>
  dedicatedHostName('kubernetes', project, hostname);

export const isDedicatedHost = (name: string): boolean => dedicatedPlatformOf(name) !== undefined;

/** The machines of the `hosts` platform. */
export const sharedHosts = (agents: Pick<Agents, 'hosts'>): readonly HostReport[] =>
  agents.hosts().filter(({ facts }) => !isDedicatedHost(facts.name));
