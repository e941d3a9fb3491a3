/** Decides which of two machines is a host, when a copy of the host's disk runs beside it. See decision 66. */

import type { z } from 'zod';
import { MINUTE, type Millis, SECOND } from '../base/units.ts';
import type { HostWarning } from './facts.ts';
import { flag, list, number, object, text } from './schema.ts';
import { DUPLICATE_HOST } from './serving.ts';

/** What an agent says of the machine on which it runs. */
export const machineFacts = object({
  /** Changes with every start of the agent. */
  session: text,
  hostname: text,
  /** Its IP addresses, without those of loopback and of local bridges. */
  addresses: list(text),
  /** The highest epoch of a data directory, and the time of the newest write of an application, that its members have had. */
  epoch: number,
  lastWriteAt: number,
  /** The name of its members resolves to one of `addresses`. */
  hasAddress: flag,
  machineUptime: number,
  agentUptime: number,
  /** While this file exists, the machine is a duplicate. */
  markFile: text,
  /** Present on a duplicate: the `machineId` of the machine that was kept. */
  lostTo: text.exactOptional(),
  /** A later agent uses the very same directory, as when a container's successor starts before it has ended. */
  hasSuccessor: flag.exactOptional(),
});
export type MachineFacts = z.output<typeof machineFacts>;

/** An agent that presents a host's certificate. One of 0.8.0 has only a session. */
export type Claim = MachineFacts | { readonly session: string };

/** Why an agent runs no member. It is stored on that machine. */
export const duplicateMark = object({ lostTo: text, message: text });
export type DuplicateMark = z.output<typeof duplicateMark>;

export type HostChoice =
  /** The new connection counts, and replaces any other. */
  | { readonly kind: 'admit' }
  /** The new connection does not count, and nothing is known that would justify stopping a member. */
  | { readonly kind: 'refuse' }
  /** The other machine stops its members and its backups. */
  | { readonly kind: 'keep'; readonly kept: 'connected' | 'arriving' };

const hasFacts = (claim: Claim): claim is MachineFacts => 'addresses' in claim;

/** A copy of a running machine has its session too, but no address in common. */
export const machineId = (claim: Claim): string =>
  hasFacts(claim) ? `${claim.session} ${claim.addresses.join()}` : claim.session;

function isSameAgent(a: Claim, b: Claim): boolean {
  if (a.session !== b.session) return false;
  if (!hasFacts(a) || !hasFacts(b) || a.addresses.length === 0 || b.addresses.length === 0) return true;
  return a.addresses.some((ip) => b.addresses.includes(ip));
}

/** A copy of a secondary may replicate too, and the two machines are not read at the same moment. */
const WRITE_TOLERANCE: Millis = MINUTE;
const UPTIME_TOLERANCE: Millis = 15 * SECOND;

const beyond = (tolerance: Millis, difference: Millis): number =>
  Math.abs(difference) > tolerance ? difference : 0;

/** Positive if `a` is kept. The order of the arrivals does not count, so that all control planes agree. */
const compare = (a: MachineFacts, b: MachineFacts): number =>
  Number(b.lostTo !== undefined) - Number(a.lostTo !== undefined) ||
  a.epoch - b.epoch ||
  beyond(WRITE_TOLERANCE, a.lastWriteAt - b.lastWriteAt) ||
  Number(a.hasAddress) - Number(b.hasAddress) ||
  a.lastWriteAt - b.lastWriteAt ||
  beyond(UPTIME_TOLERANCE, a.machineUptime - b.machineUptime) ||
  beyond(SECOND, a.agentUptime - b.agentUptime) ||
  (machineId(a) < machineId(b) ? 1 : -1);

/**
 * `connected` is the host's agent if it has answered after the arrival, so only two agents that run at once are compared.
 * `duplicates` are the machines that were turned away lately.
 */
export function chooseMachine(
  arriving: Claim,
  connected: Claim | null,
  duplicates: readonly Claim[],
): HostChoice {
  if (hasFacts(arriving) && arriving.hasSuccessor) return { kind: 'refuse' };
  const rival = connected && !isSameAgent(arriving, connected) ? connected : null;
  if (rival === null || (hasFacts(rival) && rival.hasSuccessor))
    return { kind: mayBeHost(arriving, duplicates) ? 'admit' : 'refuse' };
  if (!hasFacts(arriving) || !hasFacts(rival)) return { kind: 'refuse' };
  return { kind: 'keep', kept: compare(arriving, rival) > 0 ? 'arriving' : 'connected' };
}

/**
 * A duplicate stays one while the host is away, because the host may only be rebooting. If two control planes have each kept
 * another machine, both are duplicates, and are compared again.
 */
function mayBeHost(claim: Claim, duplicates: readonly Claim[]): boolean {
  if (!hasFacts(claim) || claim.lostTo === undefined) return true;
  const kept = duplicates.filter(hasFacts).find((other) => machineId(other) === claim.lostTo);
  return kept?.lostTo === machineId(claim) && compare(claim, kept) > 0;
}

export function describeMachine(claim: Claim): string {
  if (!hasFacts(claim)) return 'a machine with an agent of an earlier release';
  return `machine ${claim.hostname}${claim.addresses.length > 0 ? ` at ${claim.addresses.slice(0, 3).join(', ')}` : ''}`;
}

/** `kept` is null while no other agent of the host is connected. */
export function duplicateFinding(host: string, kept: Claim | null, other: Claim): HostWarning {
  const finding = (message: string, fix: string): HostWarning => ({ code: DUPLICATE_HOST, message, fix });
  const both = `two machines have the identity of host ${host}`;
  const uses =
    kept === null ? 'the one that Belay has kept is not connected' : `Belay uses ${describeMachine(kept)}`;
  if (!hasFacts(other) || other.lostTo === undefined)
    return finding(
      `${both}: ${uses}, and ignores ${describeMachine(other)}, whose members it cannot stop`,
      'shut down the machine that is the copy',
    );
  return finding(
    `${both}: ${uses}, and the members on ${describeMachine(other)} are stopped, with their data kept`,
    `shut down the stopped machine; or, if it should be the host, shut down the other one, and then delete ${other.markFile} on the stopped one`,
  );
}
