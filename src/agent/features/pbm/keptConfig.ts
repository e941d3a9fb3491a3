/**
 * Carries a member's replica set configuration across a physical restore. PBM writes a new one with only the fields that it
 * knows. No command can add the `replicaSetId` later, so the configuration is put back before the member starts.
 */

import { existsSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { BSON } from 'mongodb';
import { GIB, MINUTE, type Millis } from '../../../base/units.ts';
import { flattenConfig } from '../../../model/mongodb/managedKeys.ts';
import type { DatabaseFacts, ReplSetConfig } from '../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { derivedWriteIfChanged, makeFolder, readJson } from '../../../system/files.ts';
import { whileProgressing } from '../../../system/progress.ts';
import { dataPathOf, withMongod } from '../../jobs/scratchMongod.ts';

const STALL_LIMIT: Millis = 5 * MINUTE;

/**
 * PBM may replay the oplog on the primary alone, and another member that won the election would roll those writes back. The
 * membership planner returns the priorities after the restore.
 */
const withOnlyElectable = ({ term: _, ...config }: ReplSetConfig, primary: string): ReplSetConfig => ({
  ...config,
  version: config.version + 1,
  members: config.members.map((row) => (row.host === primary ? row : { ...row, priority: 0 })),
});

export class KeptConfig {
  readonly #directory: string;
  readonly #path: string;

  /** `directory` is PBM's. */
  constructor(directory: string) {
    this.#directory = join(directory, 'kept-config');
    this.#path = join(this.#directory, 'config.json');
  }

  get exists(): boolean {
    return existsSync(this.#path);
  }

  keep(database: DatabaseFacts | null): void {
    if (database?.kind !== 'reachable' || !database.config || database.primary === null) return;
    makeFolder(this.#directory);
    derivedWriteIfChanged(this.#path, JSON.stringify(withOnlyElectable(database.config, database.primary)));
  }

  /** mongod must be stopped. A configuration that PBM has not replaced stays. */
  async putBack(
    member: MemberGoalConfig,
    mongod: string,
    dataPath: string,
    closed: AbortSignal,
  ): Promise<void> {
    if (!existsSync(join(dataPath, 'WiredTiger.turtle'))) return;
    const directory = this.#directory;
    const config = BSON.EJSON.deserialize(readJson(this.#path) as ReplSetConfig);
    rmSync(dataPathOf({ directory }), { force: true });
    symlinkSync(dataPath, dataPathOf({ directory }));
    const measures = new Set<() => number>();
    const measure = (): string => [...measures].map((read) => read()).join();
    await whileProgressing(
      { what: 'mongod', limit: STALL_LIMIT, measure, signal: closed, grace: MINUTE },
      ({ signal }) =>
        withMongod(
          {
            directory,
            mongod,
            signal,
            measures,
            version: member.version,
            environment: {},
            options: Object.fromEntries(flattenConfig(member.userConfig)),
            memory: () => 2 * member.cacheGb * GIB,
          },
          { altersTables: true },
          (client) =>
            client
              .db('local')
              .collection('system.replset')
              .replaceOne({ 'settings.replicaSetId': { $exists: false } }, config),
        ),
    );
  }

  discard(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
