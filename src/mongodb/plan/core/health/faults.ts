/** Finds the cause of a member's fault in the reports of its agent and its peers. */

import { MINUTE, type Millis } from '../../../../base/units.ts';
import type { MemberCause } from '../../../../model/kinds/health.ts';
import { isSeeding } from '../activity/filling.ts';
import {
  hasHangingDisk,
  isHealthy,
  isRefusing,
  isStarved,
  isStopping,
  lagOf,
  type MemberView,
  peerReportingDown,
  stateOf,
} from '../interpret.ts';
import { failureOf, waitsForDisk } from '../memberFailure.ts';
import { isRouter, memberHost } from '../topology.ts';
import { heartbeatsOf, knowsPrimary } from './service.ts';

/** A process of this age that does not answer yet has been restarted. An older one has stopped answering. */
const RECENT_START: Millis = MINUTE;

/**
 * Null if the member is healthy, or only lacks a primary. `set` is its replica set, or for a router the config servers.
 */
export function causeOf(
  view: MemberView,
  set: readonly MemberView[],
  all: readonly MemberView[],
  now: Millis,
): MemberCause | null {
  if (hasHangingDisk(view) || waitsForDisk(view)) return 'DiskHanging';
  if (view.facts?.withheld !== undefined) return 'DataWithheld';
  if (isRefusing(view)) return 'RefusingClients';
  if (isHealthy(view, all)) return null;
  if (view.facts === null && heartbeatsOf(memberHost(view.member), set).some(({ healthy }) => healthy))
    return 'AgentNotConnected';
  const failure = failureOf(view);
  if (view.facts === null) return failure?.persistent ? failure.cause : 'HostUnreachable';
  if (view.facts.unrecognized) return 'MemberNameLost';
  if (failure !== null) return failure.cause;
  if (isSeeding(view.member)) return 'InitialSync';
  if (isStopping(view)) return 'Restarting';
  if (isStarved(view)) return 'AgentStarved';
  if (view.database === null || stateOf(view) === 'STARTUP') return processCause(view, now);
  if (isRouter(view.member)) return knowsPrimary(set) ? 'ConfigServersUnreachable' : null;
  return replicationCause(view, set, all, now);
}

function processCause({ member, facts, database }: MemberView, now: Millis): MemberCause {
  const process = facts?.process;
  if (member.unresponsiveSince !== undefined) return 'Unresponsive';
  if (process?.kind === 'starting') return process.answered ? 'Unresponsive' : 'ProcessExited';
  // A process that has answered and then times out is the same process, however young it is.
  const hasTimedOut = facts?.database?.kind === 'unreachable' && facts.database.stuck === true;
  if (process?.kind === 'running' && hasTimedOut && facts?.crash === undefined) return 'Unresponsive';
  if (process?.kind !== 'running' || now - process.since < RECENT_START) return 'ProcessExited';
  return database === null ? 'Unresponsive' : 'NotReplicating';
}

function replicationCause(
  view: MemberView,
  set: readonly MemberView[],
  all: readonly MemberView[],
  now: Millis,
): MemberCause | null {
  const state = stateOf(view);
  if (state === 'STARTUP2') return 'InitialSync';
  if (state === 'PRIMARY' || peerReportingDown(view, all) !== null) return 'Partitioned';
  if (state !== 'SECONDARY') return 'NotReplicating';
  if (!knowsPrimary(set)) return missesRunningPeer(view, set, now) ? 'Partitioned' : null;
  return lagOf(view, all) === null && missesRunningPeer(view, set, now) ? 'Partitioned' : 'Lagging';
}

/** Heartbeats take a moment to find a peer that has just started. */
const missesRunningPeer = ({ database }: MemberView, set: readonly MemberView[], now: Millis): boolean =>
  set.some(
    (peer) =>
      (stateOf(peer) === 'SECONDARY' || stateOf(peer) === 'PRIMARY') &&
      !(peer.facts?.process.kind === 'running' && now - peer.facts.process.since < RECENT_START) &&
      database?.peers.some(({ host, state }) => state === 'DOWN' && host === memberHost(peer.member)),
  );
