/**
 * What this release's agents can do and those of the previous release cannot, and what the user is told about it. The control plane
 * uses a feature only on an agent that lists it in its reports.
 */
import { fieldNames } from '../base/records.ts';
import type { HostFacts, MemberFacts } from './facts.ts';

/** A current agent reports these names with its host and with each member. Each text completes "the agent on HOST cannot". */
const LIMITATIONS = {
  /** Includes stopping a member that has started on outdated data, without a control plane. */
  withholding: 'stop a member whose data must not be served',
  /** Includes counting the archived writes. */
  replayProofs: 'prove all oplog since a snapshot',
  revert: 'take back single writes',
  standalones: 'take over a standalone server',
  lockOut: 'list users or end their connections',
  newAddress: 'move a member from localhost to another address',
  transform: 'transform restored data',
  dataMove: "move a member's data to another directory",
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
