/** The long-lived replica set, built with plain mongod commands. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { MongoClient } from 'mongodb';
import type { Deployment } from '../comparison/deployment.ts';
import { ExternalSet, type UserOptions } from '../external/replicaSet.ts';
import { MONGODB } from '../mongodb.ts';
import { age } from './history.ts';
import { MEMBERS, mongodOptions } from './options.ts';

/** Has every privilege, as a dump and PBM need. */
export const DBA: UserOptions = { user: 'dba', pwd: 'dba-secret-5', roles: ['everything'] };

export async function withExternalDeployment<T>(
  set: ExternalSet,
  work: (deployment: Deployment) => Promise<T>,
): Promise<T> {
  const client = await set.connect(DBA);
  const members = set.members.map(({ host }, i) => ({
    host,
    label: `rs-${i}`,
    client: new MongoClient(`mongodb://${DBA.user}:${DBA.pwd}@${host}/admin`, { directConnection: true }),
  }));
  const labels = new Map([[set.setName, 'rs'], ...members.map(({ host, label }) => [host, label] as const)]);
  const sets = [{ label: 'rs', name: set.setName, primary: client, members }];
  return work({ client, sets, routers: [], labels }).finally(() =>
    Promise.all([client, ...members.map((member) => member.client)].map((each) => each.close())),
  );
}

export async function startLongLivedSet(): Promise<ExternalSet> {
  const version = MONGODB;
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-options-'));
  const file = path.join(directory, 'mongod.conf');
  writeFileSync(file, JSON.stringify(mongodOptions(version)));
  const members = MEMBERS.map((config) => ({ config, hostname: os.hostname() }));
  const set = await ExternalSet.start({ version, members, args: ['--config', file] }).finally(() =>
    rmSync(directory, { recursive: true }),
  );
  try {
    const privileges = [{ resource: { anyResource: true }, actions: ['anyAction'] }];
    await set.command({ createRole: 'everything', privileges, roles: ['root', 'backup', 'restore'] });
    await set.command({
      createUser: DBA.user,
      pwd: DBA.pwd,
      roles: DBA.roles,
      writeConcern: { w: members.length },
    });
    await withExternalDeployment(set, age);
    return set;
  } catch (error) {
    await set.stop();
    throw error;
  }
}
