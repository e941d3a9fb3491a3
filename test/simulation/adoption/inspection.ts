/** What an agent reads from, and does to, members on other machines. */
import { secret } from '../../../src/base/secret.ts';
import type { ExternalCommand, ExternalMemberFacts, InspectRequest } from '../../../src/protocol/external.ts';
import type { CommandOutcome, Login, MemberGoalConfig } from '../../../src/protocol/goalConfig.ts';
import { noServer, runCommand } from '../commands.ts';
import { shareKey } from '../keyfile.ts';
import type { Machine } from '../machine.ts';
import type { Mongod } from '../mongod.ts';
import { plainConfig, readDatabase } from '../observer.ts';

const NO_MONITOR = { monitor: { user: '', db: '', password: secret('') }, nextMonitor: null };

/** An oplog starts when its member is first seen with data, and is never truncated. */
const oplogStarts = new WeakMap<Mongod['data'], number>();

function connect({ env, name }: Machine, host: string): Mongod | null {
  const mongod = env.listening.get(host);
  return mongod?.responds && env.network.reaches(name, mongod.options.place) ? mongod : null;
}

function inspectMember(machine: Machine, host: string, login: Login): ExternalMemberFacts {
  const mongod = connect(machine, host);
  if (mongod === null) return { host, database: { kind: 'unreachable', message: 'no response' } };
  if (!shareKey(mongod.options.keyFile, login.password.reveal()))
    return { host, database: { kind: 'unreachable', message: 'it rejects the key' }, problem: 'keyRejected' };
  const { data, machine: member } = mongod;
  // The key grants every privilege, as the localhost exception does while there are no users.
  const privileged = Object.create(mongod, {
    data: { value: Object.create(data, { users: { value: new Map() } }) },
  });
  const database = readDatabase(
    privileged,
    NO_MONITOR as MemberGoalConfig,
    new Map(),
    machine.env.timeline.now,
  );
  const config = mongod.state === 'REMOVED' ? null : member.config;
  const readAt = machine.env.timeline.now;
  if (/PRIMARY|SECONDARY/.test(mongod.state) && !oplogStarts.has(data)) oplogStarts.set(data, readAt);
  const startsAt = oplogStarts.get(data);
  return {
    host,
    ...(startsAt !== undefined && { oplog: { startsAt, readAt, usedRatio: 0 } }),
    database: {
      ...database,
      replicaSetId: config?.settings.replicaSetId ?? null,
      config: config && plainConfig(config),
      replication: data.defaultWriteConcern === null ? {} : { defaultWriteConcern: data.defaultWriteConcern },
    },
  };
}

export function inspect(
  machine: Machine,
  { hosts, login, depth }: InspectRequest,
): readonly ExternalMemberFacts[] {
  const given = hosts.map((host) => inspectMember(machine, host, login));
  if (depth === 'connection') return given.filter(({ database }) => database.kind === 'unreachable');
  const listed = given.flatMap(
    ({ database }) => (database.kind === 'reachable' && database.config?.members) || [],
  );
  const others = new Set(listed.map(({ host }) => host).filter((host) => !hosts.includes(host)));
  return [...given, ...[...others].map((host) => inspectMember(machine, host, login))];
}

export function runExternal(machine: Machine, { host, command }: ExternalCommand): Promise<CommandOutcome> {
  const mongod = connect(machine, host);
  if (mongod === null) return Promise.resolve(noServer());
  const { timeline } = machine.env;
  const context = { mongod, timeline, alive: () => true, reaches: () => true, newSetId: () => '' };
  return new Promise((resolve) =>
    runCommand(context, command, (outcome) => {
      timeline.hasPromises = true;
      resolve(outcome);
    }),
  );
}
