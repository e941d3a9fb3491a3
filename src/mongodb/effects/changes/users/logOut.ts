/** Ends the connections of users on every member and router. The agents do it directly, so a paused or blocked database is no obstacle. */

import { asBelayError, BelayError, refused } from '../../../../base/error.ts';
import { inLanes } from '../../../../base/lanes.ts';
import type { Agents, MemberRef } from '../../../../channel/agents.ts';
import { type LoggedOutUser, type LogOutRequest, loggedOutUser } from '../../../../protocol/access.ts';
import { lacks, upgradeAdvice } from '../../../../protocol/features.ts';
import type { Login } from '../../../../protocol/login.ts';
import type { MonitorQuery } from '../../../../protocol/monitor.ts';
import type { MissingMember } from '../../../../protocol/queries.ts';
import { list } from '../../../../protocol/schema.ts';

type Channel = Pick<Agents, 'member' | 'monitor'>;

export interface Server extends MemberRef {
  readonly name: string;
  /** Null for a router. */
  readonly replicaSet: string | null;
  readonly isPrimary: boolean;
}

const SERVERS_AT_ONCE = 64;

/** Refuses an agent of the previous release, which does not know these requests. */
export async function askServer(agents: Channel, server: Server, query: MonitorQuery): Promise<unknown> {
  if (lacks(agents.member(server)?.facts, 'lockOut')) throw refused(upgradeAdvice(server.host, 'lockOut'));
  return agents.monitor?.(server.host, query);
}

/** Logs the users out on the primary of one replica set. After an election, another member than the known one accepts. */
export async function logOut(
  agents: Channel,
  members: readonly Server[],
  users: readonly LogOutRequest[],
): Promise<readonly LoggedOutUser[]> {
  const askOne = async (member: Server): Promise<readonly LoggedOutUser[]> =>
    list(loggedOutUser).parse(
      await askServer(agents, member, { kind: 'logOut', serviceId: member.serviceId, users }),
    );
  const [first, ...others] = members.toSorted((a, b) => Number(b.isPrimary) - Number(a.isPrimary));
  if (first === undefined) throw new BelayError('NotReady', 'it has no running member');
  return askOne(first).catch((failure: unknown) =>
    Promise.any(others.map(askOne)).catch(() => {
      throw new BelayError(
        'NotReady',
        `no primary made the change; ${first.name}: ${asBelayError(failure).message}`,
      );
    }),
  );
}

/**
 * Has each server confirm the log-out and kill the users' work, and returns the servers that did not. A router refuses the members'
 * credentials, so it gets `routerLogin`.
 */
export async function endSessions(
  agents: Channel,
  servers: readonly Server[],
  usersOn: (server: Server) => readonly LoggedOutUser[],
  routerLogin: Login | null,
): Promise<readonly MissingMember[]> {
  const unconfirmed: MissingMember[] = [];
  await inLanes(servers, SERVERS_AT_ONCE, async (server) => {
    const { serviceId, replicaSet, name } = server;
    const login = replicaSet === null ? routerLogin : null;
    await askServer(agents, server, { kind: 'endSessions', serviceId, users: usersOn(server), login }).catch(
      (failure) => unconfirmed.push({ member: name, reason: asBelayError(failure).message }),
    );
  });
  return unconfirmed.sort((a, b) => a.member.localeCompare(b.member));
}
