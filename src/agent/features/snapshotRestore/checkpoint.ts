/**
 * Reads `WiredTiger.backup`, which describes the checkpoint in a snapshot. With that file, `mongod --restore` forgets the
 * collections whose files are absent. MongoDB documents neither, so every doubt ends in `NeedsMoreFiles`.
 */
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { partialSnapshotProblem } from '../../../model/kinds/snapshotRules.ts';
import { distributionOf } from '../../../model/mongodb/catalog.ts';
import type { RecoverySource } from '../../../protocol/recovery.ts';
import type { RecoveryContext } from '../../jobs/context.ts';
import { type Contents, NeedsMoreFiles, streamFile } from './snapshotFiles.ts';

const BACKUP_FILE = 'WiredTiger.backup';
/** Only the oplog's table has this setting. */
const OPLOG_SETTING = 'oplogKeyExtractionVersion=';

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

/** The file alternates between a line with a key and a line with its settings. It can have hundreds of megabytes. */
async function parseCheckpoint(backupFile: Readable, files: Contents['files']): Promise<Checkpoint> {
  const oplogFiles: string[] = [];
  let timestamp = 0n;
  let absent: string | undefined;
  let key: string | undefined;
  for await (const line of createInterface({ input: backupFile })) {
    if (key === undefined) {
      key = line;
      continue;
    }
    const file = /^file:(.*)/.exec(key)?.[1];
    if (file !== undefined && !files.has(file)) absent = file;
    if (file !== undefined && line.includes(OPLOG_SETTING)) oplogFiles.push(file);
    if (key === 'system:checkpoint')
      timestamp = BigInt(`0x${/checkpoint_timestamp="?([0-9a-f]+)/.exec(line)?.[1] ?? 0}`);
    key = undefined;
  }
  const [oplogFile] = oplogFiles;
  if (timestamp === 0n) throw new NeedsMoreFiles(`${BACKUP_FILE} has no checkpoint timestamp`);
  // `--restore` would drop that collection, whereas a normal start reports it.
  if (absent !== undefined)
    throw new NeedsMoreFiles(`${BACKUP_FILE} lists ${absent}, which the snapshot lacks`);
  if (oplogFile === undefined || oplogFiles.length > 1)
    throw new NeedsMoreFiles(`${BACKUP_FILE} does not identify the oplog's file`);
  return { timestamp, oplogFile };
}

/** Reads the snapshot's checkpoint from the repository. */
export async function readCheckpoint(
  context: RecoveryContext,
  source: RecoverySource,
  contents: Contents,
): Promise<Checkpoint> {
  if (!contents.files.has(BACKUP_FILE)) throw new NeedsMoreFiles(`the snapshot has no ${BACKUP_FILE}`);
  return streamFile(context, source, contents, BACKUP_FILE, (stream) =>
    parseCheckpoint(stream, contents.files),
  );
}
