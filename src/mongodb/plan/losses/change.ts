/** What a change of a database's spec loses. An omitted field never says that its protection should end. */
import type { Loss } from '../../../base/lossKinds.ts';
import { formatCount, formatList, type Millis } from '../../../base/units.ts';
import type { MongoDBSpec } from '../../../model/kinds/mongodb.ts';
import { protectionOf } from '../../../model/kinds/protection.ts';
import { destinationStorages, WINDOW_FIELD } from '../../../model/kinds/recoveryWindow.ts';
import { CONFIRM_RETENTION_FIELD, retentionText } from '../../../model/kinds/retention.ts';
import { TLS_MODES } from '../../../model/kinds/security.ts';
import { millisOf } from '../../../model/schema/quantity.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { Desired } from '../core/types.ts';
import { listed, lostTimeText } from '../preview/lostTime.ts';
import { retentionLoss } from '../preview/retention.ts';
import { backupsOf, wasCompleted } from '../protection/backup/catalog/backups.ts';
import { periodText } from '../protection/backup/catalog/restorePoints.ts';

export interface DatabaseChange {
  readonly name: string;
  readonly before: MongoDBSpec;
  readonly after: MongoDBSpec;
  /** A `mongodb.com/v1` document has disabled its backups, and its conversion has no `spec.backup`. */
  readonly disablesBackups?: boolean;
  /** The planner's input before the change, and the desired state after it. Absent if `spec.backup` is unchanged. */
  readonly planned?: { readonly input: PlannerInput; readonly desired: Desired } | undefined;
}

type Policy = MongoDBSpec['backup'];

export const changeLosses = (change: DatabaseChange): readonly Loss[] => [
  ...retentionLosses(change),
  ...backupProtectionLosses(change),
  ...otherProtectionLosses(change),
];

function retentionLosses({ before, after, planned }: DatabaseChange): readonly Loss[] {
  if (planned === undefined) return [];
  const common = {
    intended: false,
    path: CONFIRM_RETENTION_FIELD,
    remedy: `to confirm that, set confirmRetention to "${retentionText(after.backup)}"`,
  };
  const { backups, times } = retentionLoss(planned.input, planned.desired);
  const count = `${formatCount(backups.length, 'backup')} (${listed(backups)})`;
  const atOnce: readonly Loss[] = [
    ...(backups.length > 0 ? [{ kind: 'backups', description: count, backups, ...common } as const] : []),
    ...lostTimeText(times).map(
      (description): Loss => ({
        kind: 'restorable-times',
        description,
        times: times.map(periodText),
        ...common,
      }),
    ),
  ];
  if (atOnce.length > 0 || !backupsOf(planned.input).some(({ status }) => wasCompleted(status)))
    return atOnce;
  // The backups that stay today would go after the next one.
  return shortenedRetention(before.backup, after.backup).map((loss) => ({ ...loss, ...common }));
}

const windowsOf = (policy: Policy): ReadonlyMap<string | undefined, string | undefined> =>
  new Map(
    [policy, ...(policy?.copies ?? [])].map((each) => [
      each?.storage,
      each?.recoveryWindow ?? policy?.recoveryWindow,
    ]),
  );

const lengthOf = (window: string | undefined): Millis => millisOf(window, 0);

/** The backups and times that go sooner than before, because a window is shorter or a `keep` is lower. */
function shortenedRetention(before: Policy, after: Policy): readonly Pick<Loss, 'kind' | 'description'>[] {
  const windows = windowsOf(before);
  const shorter = [...windowsOf(after)]
    .filter(([storage, window]) => window !== undefined && lengthOf(window) < lengthOf(windows.get(storage)))
    .map(([storage, window]) => `the restorable times on ${storage} once they are ${window} old`);
  const fewer = (after?.schedules ?? [])
    .filter(({ name, keep }) => before?.schedules?.some((old) => old.name === name && old.keep > keep))
    .map(({ name, keep }) => `all but the newest ${keep} backups of the schedule ${name}`);
  return [
    ...shorter.map((description) => ({ kind: 'restorable-times', description }) as const),
    ...fewer.map((description) => ({ kind: 'backups', description }) as const),
  ];
}

const protection = (path: string, description: string, remedy: string): Loss => ({
  kind: 'protection',
  description,
  intended: false,
  path,
  remedy,
});

const stated = (path: string, description: string): Loss => ({
  kind: 'protection',
  description,
  intended: true,
  path,
});

function backupProtectionLosses({ name, before, after, disablesBackups }: DatabaseChange): readonly Loss[] {
  const [old, next] = [before.backup, after.backup];
  if (!old?.enabled) return [];
  const all = `all further backups of ${name}`;
  if (disablesBackups || next?.enabled === false) return [stated('spec.backup.enabled', all)];
  if (next === undefined)
    return [protection('spec.backup', all, 'keep spec.backup, or set its enabled to false')];
  const losses: Loss[] = [];
  if (old.recoveryWindow !== undefined && next.recoveryWindow === undefined) {
    const what = next.pitr.enabled ? 'the encryption of the saved oplog' : 'point-in-time recovery';
    losses.push(protection(WINDOW_FIELD, `${what} of ${name}`, 'keep recoveryWindow'));
  } else if (old.pitr.enabled && !next.pitr.enabled && next.recoveryWindow === undefined)
    losses.push(protection('spec.backup.pitr', `point-in-time recovery of ${name}`, 'keep pitr.enabled'));
  // A storage or a schedule that takes the place of another loses nothing.
  const [had, has] = [destinationStorages(before), destinationStorages(after)];
  if (has.length < had.length) {
    const left = formatList(had.filter((storage) => !has.includes(storage)));
    losses.push(protection('spec.backup.copies', `the further backups on ${left}`, 'keep the copy'));
  }
  const [oldSchedules, schedules] = [old.schedules ?? [], next.schedules ?? []];
  const gainsWindow = old.recoveryWindow === undefined && next.recoveryWindow !== undefined;
  if (schedules.length < oldSchedules.length && !gainsWindow) {
    const names = oldSchedules
      .map((each) => each.name)
      .filter((one) => schedules.every((each) => each.name !== one));
    const description = `the further backups of the schedule ${formatList(names)}`;
    losses.push(protection('spec.backup.schedules', description, 'keep the schedule'));
  }
  return losses;
}

function otherProtectionLosses({ name, before, after }: DatabaseChange): readonly Loss[] {
  const losses: Loss[] = [];
  if (before.deletionProtection && !after.deletionProtection) {
    const [path, description] = ['spec.deletionProtection', `the protection of ${name} from deletion`];
    losses.push(
      after.deletionProtection === false
        ? stated(path, description)
        : protection(path, description, 'keep deletionProtection, or set it to false'),
    );
  }
  // The default is the strictest mode, so a weaker one is always written out.
  const [had, has] = [protectionOf(before).tlsMode, protectionOf(after).tlsMode];
  if (TLS_MODES.indexOf(has) < TLS_MODES.indexOf(had))
    losses.push(stated('spec.security.tls.mode', `the encryption of connections that ${had} ensures`));
  return losses;
}
