/** Compares the PBM releases that the members run with what the database's backups need. */
import {
  backupKinds,
  listsUnordered,
  pbmRefusal,
  pbmWarnings,
} from '../../../../../model/mongodb/pbm/support.ts';
import { lacks } from '../../../../../protocol/features.ts';
import type { MemberView } from '../../../core/interpret.ts';
import type { Desired } from '../../../core/types.ts';

interface Input {
  readonly desired: Desired;
  readonly all: readonly Pick<MemberView, 'facts'>[];
}

/** A stopped pbm-agent may start as another release. */
export const runningPbm = (all: Input['all']): readonly string[] =>
  [
    ...new Set(
      all.flatMap(({ facts }) => (facts?.backup?.agent === 'running' ? (facts.backup.version ?? []) : [])),
    ),
  ].sort();

/** Whether a given restore is affected depends on its files, which only the agent reads. */
export function replayOrderWarnings(all: Input['all']): readonly string[] {
  const outdated = all.some(({ facts }) => lacks(facts, 'orderedReplay'));
  const pbm = runningPbm(all).findLast(listsUnordered);
  return outdated && pbm !== undefined
    ? [
        `with PBM ${pbm} and agents older than 0.3.0, a logical restore can succeed with lost updates and deleted documents; upgrade this database's agents before you restore`,
      ]
    : [];
}

export const pbmVersionWarnings = ({ desired, all }: Input): readonly string[] => [
  ...(desired.backup === undefined ? [] : pbmWarnings(runningPbm(all), desired.version)),
  ...replayOrderWarnings(all),
];

/** Why the backups of `spec.backup` could not be restored. */
export function pbmPolicyRefusal({ desired: { backup, version }, all }: Input): string | null {
  if (backup === undefined) return null;
  const kinds = [
    ...(backup.continuous ? [] : backupKinds(false, backup.pitr)),
    ...backup.schedules.flatMap(({ type }) => (type === 'snapshot' ? [] : type)),
  ];
  return pbmRefusal(runningPbm(all), version, kinds);
}
