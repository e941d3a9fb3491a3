/** Connections to every process of a deployment, under labels that are the same in its clones. */
import { MongoClient } from 'mongodb';
import type { Database } from '../database.ts';

export interface Server {
  /** Such as `rs-0`, `s1-0` or `mongos-0`. */
  readonly label: string;
  /** A direct connection. */
  readonly client: MongoClient;
}

export interface ReplicaSet {
  /** `rs`, or in a sharded cluster `cfg`, `s0`, `s1` … */
  readonly label: string;
  readonly name: string;
  readonly primary: MongoClient;
  /** Those that are running. */
  readonly members: readonly Server[];
}

/** All clients have all privileges, and no write concern of their own. */
export interface Deployment {
  /** Connected as an application is: to the replica set, or to a router. */
  readonly client: MongoClient;
  readonly sets: readonly ReplicaSet[];
  readonly routers: readonly Server[];
  /** The label of each address and replica set name. */
  readonly labels: ReadonlyMap<string, string>;
}

/** Runs `work` on a Belay database. `down` has the labels of members that are not running. */
export async function withDeployment<T>(
  db: Database,
  work: (deployment: Deployment) => Promise<T>,
  down: readonly string[] = [],
): Promise<T> {
  const { connectionString, tls, caPem } = await db.login('backup');
  const credentials = connectionString.slice(0, connectionString.indexOf('@'));
  const clients: MongoClient[] = [];
  const connect = (addresses: string, directConnection: boolean): MongoClient => {
    const options = {
      directConnection,
      serverSelectionTimeoutMS: 60_000,
      ...(tls ? { tls, ca: caPem } : {}),
    };
    clients.push(new MongoClient(`${credentials}@${addresses}/admin`, options));
    return clients.at(-1)!;
  };
  const labels = new Map<string, string>();
  const groups = new Map<string, (Server & { address: string })[]>();
  for (const { name, role, replicaSet, host, port } of await db.members()) {
    const group = role === 'router' ? '' : (replicaSet ?? '');
    const prefix = group === '' ? 'mongos' : group.slice(db.name.length + 1) || 'rs';
    const [label, address] = [`${prefix}-${name.split('-').at(-1)}`, `${host}:${port}`];
    labels.set(address, label);
    if (group !== '') labels.set(group, prefix);
    if (!down.includes(label))
      groups.set(group, [...(groups.get(group) ?? []), { label, address, client: connect(address, true) }]);
  }
  const routers = groups.get('') ?? [];
  const sets = [...groups]
    .filter(([name]) => name !== '')
    .map(([name, members]) => ({
      label: labels.get(name) ?? name,
      name,
      primary: connect(members.map(({ address }) => address).join(), false),
      members,
    }));
  const client = routers[0]?.client ?? sets[0]!.primary;
  return work({ client, sets, routers, labels }).finally(() =>
    Promise.all(clients.map((each) => each.close())),
  );
}
