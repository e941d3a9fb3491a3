/** The member commands on PBM's control collections. */
import type { MongoClient } from 'mongodb';
import type { BackupDatabaseCommand } from '../../../../protocol/backups.ts';
import type { CommandOutcome } from '../../../../protocol/goalConfig.ts';
import { admin, type CommandContext, done, unless } from '../../../core/database/commandContext.ts';
import { internalLogin } from '../../../core/database/mongo.ts';
import { claimPbm, returnPbm } from './existing.ts';

const MAJORITY = { writeConcern: { w: 'majority' } } as const;
const NAMESPACE_NOT_FOUND = 26;

export function runPbmCommand(
  context: CommandContext,
  command: BackupDatabaseCommand,
): Promise<CommandOutcome> {
  switch (command.kind) {
    case 'claimPbm':
      return claimPbm(context, command);
    case 'returnPbm':
      return returnPbm(context, command);
    case 'clearPbmConfig':
      return clearConfig(context, command.sameData);
  }
}

/** Removes PBM's configuration and catalog. PBM cannot unset its storage, and keeps the keys in both in clear text. */
async function clearConfig(context: CommandContext, sameData = false): Promise<CommandOutcome> {
  const db = admin(context, internalLogin(context.config));
  // In the oplog, deleting the config marks the return to other data, and dropping it does not.
  if (sameData) await unless([NAMESPACE_NOT_FOUND], db.command({ drop: 'pbmConfig', ...MAJORITY }));
  for (const name of ['pbmConfig', 'pbmBackups', 'pbmPITRChunks', 'pbmLock', 'pbmLockOp'])
    await db.collection(name).deleteMany({}, MAJORITY);
  return done();
}

/** Drops PBM's collections from restored data. They would have PBM save this database's oplog among the source's. */
export async function dropPbmCollections(client: MongoClient): Promise<void> {
  const db = client.db('admin');
  for (const { name } of await db.listCollections({ name: /^pbm/ }, { nameOnly: true }).toArray())
    await db.dropCollection(name);
}
