/** The reasons that force mode ignores. It still respects locks, outages and unknown YDB nodes. */
const AVAILABILITY = [
  'TooManyUnavailableVDisks',
  'TooManyUnavailableStateStorageRings',
  'DisabledNodesLimitReached',
  'TenantDisabledNodesLimitReached',
  'SysTabletsNodeLimitReached',
  'RouterLimitReached',
  'WouldLoseMajority',
  'TooManyUnavailableMembers',
  'WriteConcernUnsatisfiable',
  'NoElectableMember',
  'LastCopy',
  'OnlyMember',
  'BackupRunning',
  'TooManyOnOneHost',
  'ConfigServersUnavailable',
  'NoParity',
] as const;

/** The stable reason codes of REST, the CLI and the status. gRPC maps them to YDB's. */
const REASONS = [
  ...AVAILABILITY,
  'TooManyTogether',
  'PrimaryStepsDown',
  'Locked',
  'HigherPriorityPending',
  'Announced',
  'Settling',
  'NodeUnknown',
  'WrongRequest',
  'NoSuchHost',
  'NoSuchNode',
  'NoSuchDisk',
  'NoSuchService',
  'OneAtATime',
  'InFlightCap',
  'Disabled',
  'Evicting',
  'WaitsForWindow',
  'AskAgain',
] as const;
export type ReasonCode = (typeof REASONS)[number];

/** The reasons that only another mode, request or topology can resolve. */
const FINAL: ReadonlySet<string> = new Set<ReasonCode>([
  'TooManyOnOneHost',
  'TooManyTogether',
  'WrongRequest',
  'NoParity',
  'NoSuchHost',
  'NoSuchNode',
  'NoSuchDisk',
  'NoSuchService',
]);

/** Waiting does not resolve this reason. */
export const isFinal = (reason: ReasonCode): boolean => FINAL.has(reason);

const OVERRIDDEN: ReadonlySet<string> = new Set(AVAILABILITY);

/** Force mode ignores this reason. */
export const forceHelps = (reason: ReasonCode): boolean => OVERRIDDEN.has(reason);

const KNOWN: ReadonlySet<string> = new Set(REASONS);

export const isReason = (text: string): text is ReasonCode => KNOWN.has(text);
