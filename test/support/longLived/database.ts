/** The long-lived deployment as a Belay database, with a backup and a later time to restore. */
import { writeFileSync } from 'node:fs';
import type { RecordedState } from '../../../src/selftest/state.ts';
import { nextSecond } from '../bank.ts';
import { withDeployment } from '../comparison/deployment.ts';
import { dump } from '../comparison/dump.ts';
import { untilSaved } from '../comparison/restores.ts';
import { Database, type Fields } from '../database.ts';
import { startHost } from '../hosts.ts';
import { MONGODB } from '../mongodb.ts';
import { startWithDisk } from '../restores.ts';
import { nextBackup, snapshotPolicy, startWithPassword } from '../snapshotRestores.ts';
import type { Stack } from '../stack.ts';
import { age, changeAgain, changeOnce, workQueue } from './history.ts';
import { MECHANISMS, MEMBERS, mongodOptions, ROUTER_OPTIONS } from './options.ts';

export type Topology = 'ReplicaSet' | 'ShardedCluster';
export type Method = 'logical' | 'snapshot';

const version = MONGODB;
const COMMON = {
  version,
  security: { authentication: { modes: MECHANISMS } },
  maintenance: { interruption: 'Allowed' },
};

export const SPECS: Readonly<Record<Topology, Fields>> = {
  ReplicaSet: {
    ...COMMON,
    type: 'ReplicaSet',
    members: MEMBERS.length,
    memberConfig: MEMBERS,
    additionalMongodConfig: mongodOptions(version),
  },
  ShardedCluster: {
    ...COMMON,
    type: 'ShardedCluster',
    shardCount: 2,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    memberConfig: MEMBERS.slice(0, 1),
    shard: { additionalMongodConfig: mongodOptions(version) },
    configSrv: { additionalMongodConfig: mongodOptions(version) },
    mongos: { additionalMongodConfig: ROUTER_OPTIONS },
  },
};

/** 40 MiB of oplog, which is more than any part that Belay or PBM reads or writes. */
const BACKLOG = { jobs: 40, jobBytes: 2 ** 20 };

export interface LongLived {
  readonly db: Database;
  readonly topology: Topology;
  readonly method: Method;
  readonly backup: string;
  /** A time between `changeOnce` and `changeAgain`, and the state then. */
  readonly time: string;
  readonly atTime: RecordedState;
}

let dumps = 0;

/** The dump is also written to the stack's directory, which BELAY_KEEP preserves. */
export async function dumpOf(db: Database, down?: readonly string[]): Promise<RecordedState> {
  const state = await withDeployment(db, dump, down);
  writeFileSync(`${db.stack.dir}/dump-${++dumps}-${db.name}.json`, JSON.stringify(state, null, 1));
  return state;
}

/** A replica set gets a host for each member. The BackupStorage is a directory named `disk`. */
export async function startStack(topology: Topology, method: Method): Promise<Stack> {
  const start = method === 'snapshot' ? startWithPassword : startWithDisk;
  if (topology === 'ShardedCluster') return start();
  const stack = await start([]);
  await Promise.all(MEMBERS.map((_, index) => startHost(stack, `db${index + 1}`))).catch(
    async (error: unknown) => {
      await stack.stop();
      throw error;
    },
  );
  return stack;
}

/** Turns backups on, and returns the first one, which is taken while the queue is being worked. */
async function busyBackup(db: Database, policy: Fields): Promise<string> {
  await db.apply(policy);
  let ended = false;
  const [backup] = await Promise.all([
    nextBackup(db).finally(() => {
      ended = true;
    }),
    withDeployment(db, (deployment) => workQueue(deployment, 100, () => ended)),
  ]);
  return backup;
}

/** Other work in the same database. */
interface Activity {
  readonly policy?: Fields;
  readonly aroundBackup?: (db: Database, backUp: () => Promise<string>) => Promise<string>;
  /** Runs after `atTime` has been recorded. */
  readonly chooseTime?: (db: Database) => Promise<string>;
}

export async function createLongLived(
  stack: Stack,
  topology: Topology,
  {
    policy = snapshotPolicy('disk', true),
    aroundBackup = (_, backUp) => backUp(),
    chooseTime = nextSecond,
  }: Activity = {},
): Promise<LongLived> {
  const db = await Database.create(stack, 'aged', SPECS[topology]);
  await withDeployment(db, age);
  const backup = await aroundBackup(db, () => busyBackup(db, policy));
  await withDeployment(db, async (deployment) => {
    await changeOnce(deployment);
    await workQueue(deployment, BACKLOG.jobBytes, (jobs) => jobs === BACKLOG.jobs);
  });
  const atTime = await dumpOf(db);
  const time = await chooseTime(db);
  await withDeployment(db, async (deployment) => {
    await changeAgain(deployment);
    await workQueue(deployment, 100, (jobs) => jobs === 3);
  });
  await untilSaved(db, backup, time);
  return { db, topology, method: 'snapshot', backup, time, atTime };
}
