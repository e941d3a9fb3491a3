/** Changes a member's data files with a temporary mongod, before the member starts on them. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { MongoClient } from 'mongodb';
import { GIB, MINUTE, type Millis } from '../../base/units.ts';
import { flattenConfig } from '../../model/mongodb/managedKeys.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import { makeFolder } from '../../system/files.ts';
import { whileProgressing } from '../../system/progress.ts';
import type { Mode } from './scratchConfig.ts';
import { killOrphans, withMongod } from './scratchMongod.ts';

const STALL_LIMIT: Millis = 5 * MINUTE;

interface OfflineEdit {
  readonly member: Pick<MemberGoalConfig, 'version' | 'userConfig' | 'cacheGb'>;
  readonly mongod: string;
  readonly dataPath: string;
  /** For the socket, configuration and log of the temporary mongod. */
  readonly directory: string;
  /** No member runs on these files again, so another member may be using the targets of their links. */
  readonly isPreserved?: boolean;
  readonly altersTables?: boolean;
  /** Starts as a member of this replica set, which applies the oplog. */
  readonly replicaSet?: string;
  readonly parameters?: Mode['parameters'];
  readonly signal: AbortSignal;
}

/** Does nothing if there are no data files. */
export async function editOffline(
  { member, mongod, dataPath, directory, signal: closed, ...options }: OfflineEdit,
  edit: (client: MongoClient, advance: () => void) => Promise<unknown>,
): Promise<void> {
  if (!existsSync(join(dataPath, 'WiredTiger.turtle'))) return;
  killOrphans([directory]);
  makeFolder(directory);
  const { altersTables = false, parameters = {}, isPreserved = false, replicaSet } = options;
  const mode = {
    altersTables,
    parameters,
    dataPath,
    isMemberData: !isPreserved,
    ...(replicaSet && { replicaSet }),
  };
  const measures = new Set<() => number>();
  const measure = (): string => [...measures].map((read) => read()).join();
  const context = {
    directory,
    mongod,
    measures,
    version: member.version,
    environment: {},
    options: Object.fromEntries(flattenConfig(member.userConfig)),
    memory: () => 2 * member.cacheGb * GIB,
  };
  await whileProgressing(
    { what: 'mongod', limit: STALL_LIMIT, measure, signal: closed, grace: MINUTE },
    ({ signal, advance }) => withMongod({ ...context, signal }, mode, (client) => edit(client, advance)),
  );
}
