/**
 * Carries a member's replica set configuration across a physical restore. PBM writes a new one with only the fields that it
 * knows. No command can add the `replicaSetId` later, so the configuration is put back before the member starts.
 */

import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { BSON } from 'mongodb';
import type { BackupGoal } from '../../../../protocol/backups.ts';
import type { DatabaseFacts, ReplSetConfig } from '../../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { derivedWriteIfChanged, makeFolder, readJson } from '../../../../system/files.ts';
import { disablePasswords } from '../../../core/database/disabledPasswords.ts';
import { editOffline } from '../../../jobs/offlineEdit.ts';

/**
 * PBM may replay the oplog on the primary alone, and another member that won the election would roll those writes back. The
 * membership planner returns the priorities after the restore. Without a replay the others stay electable, because the restore
 * succeeds even if it has failed on the primary.
 */
const restoredConfig = ({ term: _, ...config }: ReplSetConfig, replaysOn: string | null): ReplSetConfig => ({
  ...config,
  version: config.version + 1,
  members: config.members.map((row) =>
    replaysOn === null || row.host === replaysOn ? row : { ...row, priority: 0 },
  ),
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

  keep(database: DatabaseFacts | null, { withoutReplay }: Pick<BackupGoal, 'withoutReplay'>): void {
    if (database?.kind !== 'reachable' || !database.config || database.primary === null) return;
    makeFolder(this.#directory);
    const config = restoredConfig(database.config, withoutReplay ? null : database.primary);
    derivedWriteIfChanged(this.#path, JSON.stringify(config));
  }

  /** mongod must be stopped. A configuration that PBM has not replaced stays. The same start disables replaced passwords. */
  async putBack(
    member: MemberGoalConfig,
    mongod: string,
    dataPath: string,
    closed: AbortSignal,
  ): Promise<void> {
    const config = BSON.EJSON.deserialize(readJson(this.#path) as ReplSetConfig);
    const edit = { member, mongod, dataPath, directory: this.#directory, altersTables: true, signal: closed };
    await editOffline(edit, async (client) => {
      await client
        .db('local')
        .collection('system.replset')
        .replaceOne({ 'settings.replicaSetId': { $exists: false } }, config);
      await disablePasswords(client, member.data ?? {});
    });
  }

  discard(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
