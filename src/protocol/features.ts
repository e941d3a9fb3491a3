/**
 * What this release's agents can do and those of the previous release cannot, and what the user is told about it. The control plane
 * uses a feature only on an agent that lists it in its reports.
 */
import { fieldNames } from '../base/records.ts';
import type { HostFacts, MemberFacts } from './facts.ts';

/** A current agent reports these names with its host and with each member. Each text completes "the agent on HOST cannot". */
const LIMITATIONS = {
  /** Includes reporting where they listen. */
  hostAddress: "limit members to the host's address",
  /** Includes removing a profile without ending the restorable range. */
  pbmKeyFile: "keep a storage's keys out of PBM's configuration",
  uploadRate: 'keep spec.backup.maxUploadRate',
  blockReads: 'refuse reads during a logical restore',
  continuationProofs: 'prove the data after a restore before its first snapshot',
  passwordTrials: "try a storage's new password",
  /** Includes measuring the disk, and killing a process that responds. */
  diskWatch: 'end a member whose disk hangs, or a primary that cannot step down',
  /** Includes stopping a member that was left out, and extracting the writes that only it has. */
  forks: 'fence the history that a forced reconfiguration has left',
  measuredWrites: 'measure majority writes',
  uploadOnRequest: 'upload the latest writes before a restore',
  primaryStallLimit: 'limit the stall of writes while a snapshot locks a primary',
} as const;

export type Feature = keyof typeof LIMITATIONS;
export const FEATURES: readonly Feature[] = fieldNames(LIMITATIONS);

type Report = Pick<HostFacts | MemberFacts, 'features'> | null | undefined;

/** The agent has sent a report and is known not to have the feature. */
export const lacks = (report: Report, feature: Feature): boolean =>
  report != null && !report.features.includes(feature);

/** Says what the agent on a host cannot do without the feature, and what the user can do about it. */
export const upgradeAdvice = (host: string | null, feature: Feature): string =>
  `the agent on ${host} cannot ${LIMITATIONS[feature]}; upgrade it`;
