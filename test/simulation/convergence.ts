/** Compares the simulated members with the spec, to check a claim of convergence (L1, S15). */
import type { StoredObject } from '../../src/engine/store.ts';
import type { MongoDBUser } from '../../src/model/index.ts';
import {
  configOf,
  groupOf,
  healthyIn,
  membersOf,
  membersWantedIn,
  objectsOf,
  type Part,
  partsOf,
  primaryOf,
  routersOf,
  setsOf,
  specOf,
  statusOf,
  userSetOf,
} from './groundTruth.ts';
import type { RunContext } from './runContext.ts';
import type { Simulation } from './simulation.ts';

/** Describes a difference from the spec; null if there is none. */
export function differs({ sim, injector }: RunContext, object: StoredObject): string | null {
  for (const part of partsOf(object)) {
    const why = partDiffers(sim, object, part);
    if (why !== null) return why;
  }
  const sharded = specOf(object).type === 'ShardedCluster' ? shardsDiffer(sim, object) : null;
  if (sharded !== null) return sharded;
  // Belay recreates only system users after a manual drop.
  const users = primaryOf(sim, userSetOf(object))?.data.users ?? new Map();
  return injector.manualChanges.has('dropAppUser') ? null : userDiffers(sim, object, users);
}

function volumesOf(sim: Simulation, part: Part): number {
  const [uid, group] = part.split('/');
  return [...sim.machines.values()]
    .flatMap(({ disk }) => [...disk.volumes.values()])
    .filter(
      ({ owner }) =>
        owner !== null &&
        owner.clusterUid === uid &&
        (group === undefined || groupOf(owner.member) === group),
    ).length;
}

function partDiffers(sim: Simulation, object: StoredObject, part: Part): string | null {
  const members = membersOf(sim, part);
  const [healthy, wanted] = [healthyIn(sim, part), membersWantedIn(object, part)];
  const name = part.split('/')[1];
  const isSet = part !== routersOf(object);
  if (healthy !== wanted || (isSet && primaryOf(sim, part) === null))
    return `${healthy} of ${wanted} members of ${name} are healthy`;
  if (members.length !== wanted) return `${members.length} runtimes of ${name} exist for ${wanted} members`;
  const volumes = volumesOf(sim, part);
  if (volumes > wanted) return `${volumes} volumes of ${name} exist for ${wanted} members`;
  const rows = primaryOf(sim, part)?.machine.config?.members.length ?? 0;
  if (isSet && rows !== wanted) return `the configuration of ${name} has ${rows} members`;
  for (const { mongod, router, machine, record } of members) {
    const process = mongod ?? router;
    const config = machine.runs.get(record.id)?.userConfig;
    const what = process === null ? null : optionsDiffer(object, part, process.options, config);
    if (what !== null) return `${record.hostname} ${what}`;
    const { oplogSizeMB } = (configWanted(object, part)['replication'] ?? {}) as { oplogSizeMB?: number };
    if (oplogSizeMB !== undefined && mongod?.data.oplogSizeMB !== oplogSizeMB)
      return `${record.hostname} has an oplog of ${mongod?.data.oplogSizeMB} MB, not ${oplogSizeMB}`;
  }
  return null;
}

function optionsDiffer(
  object: StoredObject,
  part: Part,
  runs: { readonly version: string; readonly tlsMode: string },
  config: Readonly<Record<string, unknown>> | undefined,
): string | null {
  const spec = specOf(object);
  if (runs.version !== spec.version) return `runs ${runs.version}, not ${spec.version}`;
  if (runs.tlsMode !== spec.security.tls.mode)
    return `has TLS ${runs.tlsMode}, not ${spec.security.tls.mode}`;
  const threshold = (from: unknown): unknown =>
    (from as { operationProfiling?: { slowOpThresholdMs?: unknown } } | undefined)?.operationProfiling
      ?.slowOpThresholdMs;
  const [is, expected] = [threshold(config), threshold(configWanted(object, part))];
  return is === expected ? null : `has slowOpThresholdMs ${is}, not ${expected}`;
}

function configWanted(object: StoredObject, part: Part): Readonly<Record<string, unknown>> {
  const spec = specOf(object);
  if (spec.type !== 'ShardedCluster') return spec.additionalMongodConfig;
  const own =
    part === routersOf(object) ? spec.mongos : part === userSetOf(object) ? spec.configSrv : spec.shard;
  return own.additionalMongodConfig;
}

/** Every shard is registered and has the cluster's FCV, and the routers know the config servers. */
function shardsDiffer(sim: Simulation, object: StoredObject): string | null {
  const config = primaryOf(sim, userSetOf(object));
  const known = [...(config?.data.shards.keys() ?? [])].sort();
  const shards = setsOf(object).slice(1);
  const wanted = shards.map((shard) => shard.split('/')[1] as string).sort();
  if (known.join() !== wanted.join()) return `its shards are ${known.join(', ')}, not ${wanted.join(', ')}`;
  const apart = shards.find((shard) => primaryOf(sim, shard)?.data.fcv !== config?.data.fcv);
  if (apart !== undefined) return `${apart} has another compatibility version than ${config?.data.fcv}`;
  const servers = configOf(sim, userSetOf(object))?.members.map(({ host }) => host) ?? [];
  for (const { router, record } of membersOf(sim, routersOf(object))) {
    const given = (router?.options.configServers.split('/')[1] ?? '').split(',').sort().join();
    if (given !== servers.toSorted().join())
      return `${record.hostname} was started with ${given}, not ${servers}`;
  }
  return null;
}

/** Ready users exist with their roles, and deleted users do not. */
function userDiffers(
  sim: Simulation,
  cluster: StoredObject,
  users: ReadonlyMap<string, { readonly roles: readonly { readonly role: string }[] }>,
): string | null {
  const named = new Set<string>();
  for (const user of objectsOf(sim, 'MongoDBUser')) {
    const spec = user.spec as MongoDBUser['spec'];
    if (spec.mongodbResourceRef.name !== cluster.metadata.name) continue;
    const name = `${spec.db}.${spec.username}`;
    named.add(name);
    if ((statusOf(user) as { readonly phase?: string } | null)?.phase !== 'Ready') continue;
    const roles = (list: readonly string[]): string => [...list].sort().join();
    const has = roles(users.get(name)?.roles.map(({ role }) => role) ?? []);
    const expected = roles(spec.roles.map((role) => role.name));
    if (has !== expected)
      return `user ${name} is reported as Ready and has roles ${has || 'none'}, not ${expected}`;
  }
  const left = [...users.keys()].find((name) => /^admin\.(app|late)/.test(name) && !named.has(name));
  return left === undefined ? null : `user ${left} is still there`;
}
