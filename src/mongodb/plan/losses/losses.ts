/** The one list of what a request loses. Plans, refusals and dialogs all show it, and `judgeLosses` decides on it. */
import { unreachable } from '../../../base/error.ts';
import type { Loss } from '../../../base/lossKinds.ts';
import { formatList } from '../../../base/units.ts';
import { type BackupDeletion, backupDeletionLosses } from './backupDeletion.ts';
import { changeLosses, type DatabaseChange } from './change.ts';
import { type DatabaseDeletion, databaseDeletionLosses } from './databaseDeletion.ts';
import { type OperationRequest, operationLosses } from './operations.ts';
import { type Copy, copyLosses, type LatestRestore, latestLosses } from './restore.ts';

/** A request, with the facts that decide what it loses. */
export type Request =
  | ({ readonly type: 'ChangeDatabase' } & DatabaseChange)
  | ({ readonly type: 'DeleteDatabase' } & DatabaseDeletion)
  | ({ readonly type: 'DeleteBackups' } & BackupDeletion)
  | ({ readonly type: 'Operate' } & OperationRequest)
  /** The choice of the target for a restore or a clone without a time. */
  | ({ readonly type: 'RestoreLatest' } & LatestRestore)
  /** A restore or a clone of another database's backup. */
  | ({ readonly type: 'Copy' } & Copy)
  /** `contents` describes the data that a restore replaces. */
  | { readonly type: 'ReplaceData'; readonly contents: string }
  /** `undoUntil` is absent unless the data that the restore has replaced is still kept. */
  | { readonly type: 'DeleteRestore'; readonly name: string; readonly undoUntil: string | undefined }
  | { readonly type: 'DeclareHostLost'; readonly name: string; readonly members: readonly string[] }
  /** A recovery or a failover. `signs` show that the abandoned `subject` still accepts writes. */
  | {
      readonly type: 'Abandon';
      readonly subject: string;
      readonly signs: readonly string[];
      readonly remedy: string;
    };

export function lossesOf(request: Request): readonly Loss[] {
  switch (request.type) {
    case 'ChangeDatabase':
      return changeLosses(request);
    case 'DeleteDatabase':
      return databaseDeletionLosses(request);
    case 'DeleteBackups':
      return backupDeletionLosses(request);
    case 'Operate':
      return operationLosses(request);
    case 'RestoreLatest':
      return latestLosses(request);
    case 'Copy':
      return copyLosses(request);
    case 'ReplaceData':
      return [{ kind: 'data', description: request.contents, intended: true }];
    case 'DeleteRestore': {
      const { name, undoUntil } = request;
      const description = `the data that restore ${name} has replaced, which its undo needs`;
      return undoUntil
        ? [
            {
              kind: 'undo',
              description,
              intended: false,
              remedy: `wait until ${undoUntil}, or add --yes (discardUndo=true in the API)`,
            },
          ]
        : [];
    }
    case 'DeclareHostLost': {
      const description = `the data of ${formatList(request.members)} on host ${request.name}`;
      return request.members.length > 0
        ? [{ kind: 'data', description, intended: true, path: 'spec.lost' }]
        : [];
    }
    case 'Abandon': {
      const { subject, signs, remedy } = request;
      const description = `the later writes to ${subject}, which seems to be running still: ${formatList(signs)}`;
      return signs.length > 0 ? [{ kind: 'writes', description, intended: false, remedy }] : [];
    }
    default:
      return unreachable(request);
  }
}
