/**
 * `WiredTiger.backup` describes the checkpoint in a snapshot. With that file, `mongod --restore` forgets the
 * collections whose files are absent. MongoDB documents neither, so every doubt ends in `NeedsMoreFiles`.
 */
import { BACKUP_FILE } from '../../../backup/snapshots/contents.ts';
import { partialSnapshotProblem } from '../../../model/kinds/snapshotRules.ts';
import { distributionOf } from '../../../model/mongodb/catalog.ts';
import type { RecoveryContext } from '../../jobs/context.ts';
import { type Contents, NeedsMoreFiles } from './snapshotFiles.ts';

export interface Checkpoint {
  /** The tables have every write up to this oplog timestamp, and no later one. */
  readonly timestamp: bigint;
  /** Relative to the data directory. */
  readonly oplogFile: string;
}

/** Throws unless this mongod is known to open a part of the files. */
export function requireRestoreMode({ version, options }: Pick<RecoveryContext, 'version' | 'options'>): void {
  const problem = partialSnapshotProblem(version, options);
  if (problem !== null) throw new NeedsMoreFiles(problem);
  if (distributionOf(version) === 'percona')
    throw new NeedsMoreFiles(`restoring a part of the files is not tested with MongoDB ${version}`);
}

export function checkpointOf({ backupFile, files }: Contents): Checkpoint {
  if (backupFile === null) throw new NeedsMoreFiles(`the snapshot has no ${BACKUP_FILE}`);
  const { tables, timestamp, oplogFiles } = backupFile;
  const [oplogFile] = oplogFiles;
  const absent = tables.find(({ name }) => !files.has(name));
  if (timestamp === 0n) throw new NeedsMoreFiles(`${BACKUP_FILE} has no checkpoint timestamp`);
  // `--restore` would drop that collection, whereas a normal start reports it.
  if (absent !== undefined)
    throw new NeedsMoreFiles(`${BACKUP_FILE} lists ${absent.name}, which the snapshot lacks`);
  if (oplogFile === undefined || oplogFiles.length > 1)
    throw new NeedsMoreFiles(`${BACKUP_FILE} does not identify the oplog's file`);
  return { timestamp, oplogFile };
}
