/** Translates reports between their current form and the forms that released agents send and released control planes read. */

import { translateReleased } from '../../model/released/texts.ts';
import type { BackupFacts } from '../../protocol/backups.ts';
import type { HostFacts, MemberFacts } from '../../protocol/facts.ts';
import { type Feature, supports } from '../../protocol/features.ts';
import { classifyErrors } from '../../protocol/pbm/contract.ts';
import type { StorageResult } from '../../protocol/storageCommands.ts';

type Report = Partial<HostFacts & MemberFacts>;

/** Two generations of agents, each recognised by a field of its host reports and one of its member reports. */
const hasSnapshotFields = ({ confinesPbm, data }: Report): boolean =>
  confinesPbm === true || data !== undefined;
const hasBackupFields = (report: Report): boolean =>
  report.backups !== undefined || report.enforced !== undefined || hasSnapshotFields(report);

/** The features that released agents show only by their fields; those up to 0.2.0 send no list. A new feature needs no entry. */
const IMPLIED = Object.entries({
  monitor: hasBackupFields,
  tunnel: hasBackupFields,
  userOptions: hasBackupFields,
  preflight: ({ installable }) => installable !== undefined,
  resizeOplog: ({ enforced }) => enforced !== undefined,
  backups: ({ backups }) => backups === 'supported',
  snapshots: ({ snapshots }) => snapshots === true,
  queries: hasSnapshotFields,
  confinePbm: hasSnapshotFields,
  dataDirectories: hasSnapshotFields,
  twoKeys: hasSnapshotFields,
  adoption: hasSnapshotFields,
  recoveryJobs: ({ recoveries }) => recoveries !== undefined,
  applySettings: ({ commands }) => commands?.includes('applySettings') === true,
  switchover: ({ commands }) => commands?.includes('switchover') === true,
} satisfies Partial<Record<Feature, (report: Report) => boolean>>);

/** Adds the features that the report's other fields imply to its list. */
export function withImpliedFeatures<Facts extends HostFacts | MemberFacts>(report: Facts): Facts {
  const { features = [] } = report;
  const implied = IMPLIED.filter(([name, holds]) => holds(report) && !features.includes(name));
  return implied.length === 0
    ? report
    : { ...report, features: [...features, ...implied.map(([name]) => name)] };
}

/** An agent of 0.7.0 lists all its features, and leaves out `backups` if it runs the simulator. */
export function withSimulated<Facts extends HostFacts | MemberFacts>(report: Facts): Facts {
  const { features = [] } = report;
  return features.includes('servingProcess') && !features.includes('backups')
    ? { ...report, simulated: true }
    : report;
}

/** Adds the fields from which a control plane up to 0.2.0 learns the features. */
export const hostToWire = (facts: HostFacts): HostFacts => ({
  ...facts,
  backups: supports(facts, 'backups') ? 'supported' : 'simulated',
  confinesPbm: true,
  snapshots: supports(facts, 'snapshots'),
});

/** Adds `commands` for a control plane up to 0.2.0. The facts of all backup methods travel as `pbm`. */
export const memberToWire = ({ backup, ...facts }: MemberFacts): MemberFacts => ({
  ...facts,
  commands: ['applySettings', 'switchover'],
  ...(backup && { pbm: backup }),
});

/** Gives the backup facts their internal name. The result is not yet validated. */
export function memberFromWire(received: unknown): unknown {
  if (typeof received !== 'object' || received === null || !('pbm' in received)) return received;
  const { pbm, ...others } = received;
  return { ...others, backup: pbm };
}

const withCauses = <Job extends { readonly state: string }>(jobs: readonly Job[]): readonly Job[] =>
  jobs.map((job) => (job.state === 'failed' ? translateReleased('failure', job) : job));

const completeBackupFacts = (backup: BackupFacts): BackupFacts => ({
  ...backup,
  ...(backup.inventory && { inventory: classifyErrors(backup.inventory) }),
  requests: withCauses(backup.requests),
});

/** Adds the features and codes that the report of a released agent lacks. */
export function completeMemberFacts(facts: MemberFacts): MemberFacts {
  const { backup, recoveries } = facts;
  return {
    ...withSimulated(withImpliedFeatures(facts)),
    ...(backup && { backup: translateReleased('ranges', completeBackupFacts(backup)) }),
    ...(recoveries && { recoveries: withCauses(recoveries) }),
  };
}

export const completeStorageResult = (result: StorageResult): StorageResult =>
  translateReleased(result.ok ? 'ranges' : 'failure', result);
