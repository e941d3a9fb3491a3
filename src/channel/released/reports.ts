/** Gives the job results and ranges that any release has stored on a host or a storage their current form. */

import { translateReleased } from '../../model/released/texts.ts';
import type { BackupFacts } from '../../protocol/backups.ts';
import type { MemberFacts } from '../../protocol/facts.ts';
import { classifyErrors } from '../../protocol/pbm/contract.ts';
import type { StorageResult } from '../../protocol/storageCommands.ts';

const withCauses = <Job extends { readonly state: string }>(jobs: readonly Job[]): readonly Job[] =>
  jobs.map((job) => (job.state === 'failed' ? translateReleased('failure', job) : job));

const completeBackupFacts = (backup: BackupFacts): BackupFacts => ({
  ...backup,
  ...(backup.inventory && { inventory: classifyErrors(backup.inventory) }),
  requests: withCauses(backup.requests),
});

/** Adds the codes that the stored results and ranges of earlier releases lack. */
export function completeMemberFacts(facts: MemberFacts): MemberFacts {
  const { backup, recoveries } = facts;
  return {
    ...facts,
    ...(backup && { backup: translateReleased('ranges', completeBackupFacts(backup)) }),
    ...(recoveries && { recoveries: withCauses(recoveries) }),
  };
}

export const completeStorageResult = (result: StorageResult): StorageResult =>
  translateReleased(result.ok ? 'ranges' : 'failure', result);
