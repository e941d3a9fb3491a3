/** Finds a PBM installation that Belay did not make. Its configuration has storage credentials, which are never read. */

import type { Document, MongoClient } from 'mongodb';
import { type Millis, SECOND } from '../../base/units.ts';
import { timeLimit } from '../../driver/command.ts';
import type { ExistingPbm } from '../../protocol/pbm/commands.ts';
import { memberRead } from '../settings/options.ts';

const READ_LIMIT: Millis = 10 * SECOND;
const MOST_AGENTS = 50;
const STORAGE_TYPES = ['filesystem', 's3', 'minio', 'gcs', 'azure', 'oss', 'oci'];
const LOCATION_FIELDS = ['path', 'bucket', 'container', 'prefix'];

/** Null if PBM has no main configuration. */
export async function readExistingPbm(client: MongoClient): Promise<ExistingPbm | null> {
  const admin = client.db('admin');
  const fields = STORAGE_TYPES.flatMap((type) => LOCATION_FIELDS.map((field) => `storage.${type}.${field}`));
  const projection = Object.fromEntries(['pitr.enabled', 'storage.type', ...fields].map((name) => [name, 1]));
  const config = await admin
    .collection('pbmConfig')
    .findOne({ profile: { $ne: true } }, { ...memberRead(READ_LIMIT), projection });
  if (config === null) return null;
  const { type = 'an unknown storage', [type]: storage = {} } = config['storage'] ?? {};
  const location = LOCATION_FIELDS.flatMap((field) => storage[field] || []).join('/');
  const agents = await admin
    .collection('pbmAgents')
    .find({}, { ...memberRead(READ_LIMIT), projection: { n: 1 }, sort: { n: 1 }, limit: MOST_AGENTS })
    .toArray();
  return {
    storage: type === 'filesystem' ? location : `${type} ${location}`.trim(),
    pitr: config['pitr']?.enabled === true,
    agents: agents.map(({ n }) => String(n)),
  };
}

/**
 * The addresses from which pbm-agents are connected to the primary as a user other than Belay's. `pbmAgents` does not
 * tell: the agent of a removed member stops its heartbeat there, and still takes jobs.
 */
export async function foreignPbmAgents(primary: MongoClient, ownUser: RegExp): Promise<readonly string[]> {
  const connections: readonly Document[] = await primary
    .db('admin')
    .aggregate(
      [
        { $currentOp: { allUsers: true, idleConnections: true } },
        { $match: { appName: 'pbm-agent', 'effectiveUsers.user': { $exists: true, $not: ownUser } } },
        { $project: { client: 1 } },
      ],
      timeLimit(READ_LIMIT),
    )
    .toArray();
  const addresses = connections.map(({ client }) => String(client).replace(/:\d+$/, ''));
  return [...new Set(addresses)].sort().slice(0, MOST_AGENTS);
}
