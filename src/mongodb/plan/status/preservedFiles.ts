/** Reports the rollbacks and data directories whose files a host keeps. */
import { formatCount, formatList, formatMoment } from '../../../base/units.ts';
import { manual } from '../../../model/remedies/remedy.ts';
import type { PreservedFiles } from '../../../protocol/integrity.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { ProblemDraft } from '../core/problems.ts';

function rollbackText({ member, at, namespaces = [], operations }: PreservedFiles): string {
  const writes = operations === undefined ? 'writes' : formatCount(operations, 'write');
  const target = namespaces.length === 0 ? '' : ` to ${formatList(namespaces)}`;
  return `${member} rolled back ${writes}${target} (found at ${formatMoment(at)}); the removed documents are in`;
}

const dataText = ({ member }: PreservedFiles): string =>
  `${member} missed an election, so its old data may hold writes that no other member has; that data is in`;

/** Newest first, because the status lists a limited number. */
export function preservedFilesWarnings({ observed }: PlannerInput): readonly ProblemDraft[] {
  return (observed.preserved ?? [])
    .toSorted((a, b) => b.at - a.at)
    .map((files) => {
      const isRollback = files.kind === 'rollback';
      const place = `${files.path} on ${observed.capabilities.schedulesMembers ? files.member : `host ${files.host}`}`;
      const read = isRollback ? 'read the files with bsondump' : 'open the data with a standalone mongod';
      return {
        code: isRollback ? 'RolledBack' : 'UnreplicatedData',
        subject: `${files.host}:${files.path}`,
        message: `${isRollback ? rollbackText(files) : dataText(files)} ${place}`,
        remedies: [manual(`${read}, apply the writes that you need again, and move ${place} elsewhere`)],
        details: { host: files.host, path: files.path },
      };
    });
}
