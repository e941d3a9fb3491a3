/** Reports the storages on which backups or old oplog cannot be deleted. */
import { belay } from '../../../../base/commandLine.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import { methodDeletionFailures } from './methodTables.ts';
import type { FailedDeletion } from './types.ts';

function forgetBackups({ desired }: PlannerInput, example: string): Remedy {
  const command = belay(desired.namespace, 'backup', 'delete', example, '--keep-backups');
  return manual(`if the storage is gone for good, remove each of its Backups, as in: ${command}`);
}

function describeFailures(failures: readonly FailedDeletion[]): string {
  const [first, ...more] = failures.filter(({ backup }) => backup !== undefined);
  const oplog = failures.find(({ backup }) => backup === undefined);
  const others = more.length === 0 ? '' : ` and ${more.length} more`;
  return [
    ...(first ? [`backup ${first.backup}${others} cannot be deleted: ${first.error}`] : []),
    ...(oplog ? [`the old oplog cannot be deleted: ${oplog.error}`] : []),
  ].join('; ');
}

export function deletionProblems(input: PlannerInput): readonly ProblemDraft[] {
  const all = [...(input.observed.failedDeletions ?? []), ...methodDeletionFailures(input)];
  return [...Map.groupBy(all, ({ storage }) => storage)].map(([storage, failures]) => {
    const backup = failures.find((failure) => failure.backup !== undefined)?.backup;
    return {
      code: 'RetentionFailing',
      subject: storage,
      message: `on BackupStorage ${storage}, ${describeFailures(failures)}`,
      remedies: [
        manual('correct the cause; Belay keeps trying'),
        ...(backup ? [forgetBackups(input, backup)] : []),
      ],
    };
  });
}
