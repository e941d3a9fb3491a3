/** Restores a snapshot without the oplog's file if the saved oplog can replace it, and otherwise with all files. */
import { MongoServerError } from 'mongodb';
import { Redactor } from '../../../base/redact.ts';
import type { OplogFileUse } from '../../../model/kinds/oplogFile.ts';
import type { RecoverySource } from '../../../protocol/recovery.ts';
import type { RecoveryContext } from '../../jobs/context.ts';
import { MongodExit } from '../../jobs/scratchLog.ts';
import { checkpointOf, requireRestoreMode } from './checkpoint.ts';
import { findHistory, type History } from './oplogHistory.ts';
import { linesOfLog, removedViewsIn } from './partial/catalog.ts';
import { type Contents, NeedsMoreFiles, sizeOf } from './snapshotFiles.ts';

export interface WithoutOplogFile {
  readonly files: readonly string[];
  readonly history: History;
}

/** `--restore` deletes each view whose collection does not exist, even if the source never had that collection. */
export async function requireAllViews(context: RecoveryContext): Promise<void> {
  const removed = await removedViewsIn(linesOfLog(context));
  // MongoDB 7.0 has a view of the oplog, which each new primary creates again.
  const view = removed.map((each) => each.view).find((name) => !name.startsWith('local.system.'));
  if (view !== undefined)
    throw new NeedsMoreFiles(`mongod would delete the view ${view}, whose collection does not exist`);
}

/** mongod has failed on a part of the files, which says nothing about the snapshot. Other errors are returned as they are. */
export function blameMissingFiles(error: unknown): unknown {
  const hasFailed = error instanceof MongodExit && error.fault === 'member';
  return hasFailed || error instanceof MongoServerError ? NeedsMoreFiles.after(error as Error) : error;
}

/** Calls `restore` with the files other than the oplog's. After `NeedsMoreFiles`, calls it with null, which means all files. */
export async function skippingOplogFile<T>(
  context: RecoveryContext,
  source: RecoverySource,
  contents: Contents,
  restore: (selection: WithoutOplogFile | null, use: OplogFileUse) => Promise<T>,
): Promise<T> {
  try {
    requireRestoreMode(context);
    let oplogFile = '';
    const history = await findHistory(context, source, async () => {
      const checkpoint = checkpointOf(contents);
      oplogFile = checkpoint.oplogFile;
      return checkpoint.timestamp;
    });
    // The journal holds only writes to `local`, and the checkpoint that was made under the lock has them too.
    const files = [...contents.files.keys()].filter(
      (name) => name !== oplogFile && !name.startsWith('journal/'),
    );
    return await restore({ files, history }, { skippedBytes: contents.size - sizeOf(contents, files) });
  } catch (error) {
    if (!(error instanceof NeedsMoreFiles)) throw error;
    // restic downloads only the blocks that are missing, or that mongod has changed.
    return restore(null, { skippedBytes: 0, reason: new Redactor().add(source).message(error.message) });
  }
}
