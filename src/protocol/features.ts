/**
 * What an older agent cannot do, and what the user is told about it. The control plane uses a feature only on an agent that lists it
 * in its reports. The channel supplies the list for agents that send none.
 */
import { fieldNames } from '../base/records.ts';
import type { HostFacts, MemberFacts } from './facts.ts';

/** The text completes "the agent on HOST cannot". The second text is what the user can do instead of upgrading the agent. */
type Limitation = string | readonly [cannot: string, alternative: string];

/** A current agent reports these names with its host and with each member. A released name never changes. */
const LIMITATIONS = {
  monitor: 'serve logs and samples',
  queries: 'serve slow queries, current operations, index statistics, database names or logs by time',
  clock: 'report its time',
  /** Includes remembering the use of indexes across restarts. */
  indexAdvice: 'estimate the benefit of an index',
  /** Serves the peaks of many members in one reply. */
  history: 'serve metric history or disk usage',
  metricDetails: 'serve selected metrics or the sizes of databases',
  collectionNames: 'list the collections of a database',
  tunnel: 'relay connections for data access',
  preflight: 'check a version and a configuration before a rollout',
  resizeOplog: 'resize an oplog',
  /** Includes reporting the ICU of its builds. */
  collations: 'list collations',
  userOptions: "set a user's authentication restrictions, precomputed credentials or other options",
  keepOtherUsers: [
    'keep the password of an existing user',
    'name a Secret with its current or a new password in spec.passwordSecretKeyRef',
  ],
  /** Runs PBM and storage commands. An agent that runs the simulator lacks this feature and the next. */
  backups: 'take or restore backups',
  snapshots: 'take snapshots',
  confinePbm: "confine pbm-agent to its database's storages",
  /** Starts a member on another data directory, and keeps the previous one. */
  dataDirectories: 'switch data directories',
  recoveryJobs: ['restore snapshots', 'restore a logical backup'],
  pauseExpiry: ['pause expiry', 'restore without pauseExpiry'],
  twoKeys: 'use a keyfile with two keys',
  adoption: 'inspect a replica set for an adoption',
  /** Includes reporting the direct clients of external members. */
  externalOplog: 'check spec.adoption.minOplogWindow',
  applySettings: 'change options without a restart',
  switchover: 'carry out a switchover',
  orderedReplay: 'replay oplog files that PBM lists out of order',
  storageMarker: 'check the marker file of a storage',
  measureOplog: 'measure the saved oplog',
  restoreChecks: "set a restored database's settings, or check the result",
  saveOplog: 'save the rest of the oplog while PBM is not slicing',
  /** Includes taking and listing them. */
  shardedSnapshots: ['restore the snapshots of a sharded cluster', 'restore a logical backup'],
  x509Members: 'use X.509 between members',
  claimPbm: "set PBM's configuration aside",
  rehearsals: 'run rehearsals',
  /** Runs the job `seed`, and the commands `markOplog` and `awaitMark`. */
  seeding: 'fill a member from a snapshot',
  replacedPasswords: 'disable replaced passwords in restored data',
  oplogPositions: ['restore to an oplog position or search the oplog', 'restore with pointInTime (--time)'],
  /** Includes restoring a snapshot that was taken during a drain. */
  shardRemoval: 'remove shards',
  rcloneStorages: 'use a storage of the type Azure, GCS or SFTP',
  sftpConnections: 'keep to spec.maxConnections',
  /** Includes taking snapshots without PBM. */
  oplogArchive: 'use the oplog archive',
  /** Includes testing and extending a bucket's Object Lock, and reading a bucket as of an earlier time. */
  databaseRecords: "keep a database's record on a storage, or use a read-only storage",
  previousArchive: 'archive the oplog to two storages at once',
  moreArchives: 'archive the oplog to more than two storages',
  lastPosition: 'restore to the position after the last archived entry',
  migration: 'run a migration',
  /** Includes ignoring the writes to some collections, and keeping the copy when other databases are selected. */
  cutoverChecks: "wait for a source's clients, or ignore the writes to some of its collections",
  severalCollections: ['restore several collections at once', 'name one collection and its new name'],
  replaceCollections: ['replace collections', 'restore them under new names with restoreAs (--as)'],
  /** Includes the journal in `admin`, and the plan's list of risks. */
  atomicSwaps: 'replace a collection without freeing its name',
  /** Includes recording the TTLs that a copy lacks, and naming the missing users. */
  restoreOmissions: 'set the TTLs of restored collections, or bring their users back',
  partialSnapshots: 'measure or select the files of collections',
  copyGuard: "pace a collection restore, or check the other members' disks for it",
  onlineSnapshots: 'take online snapshots',
  /** Includes comparing a volume with the storage before the member starts. */
  continuations: 'continue the archive across a restore',
  proofs: 'prove snapshots',
  readBack: 'read stored backups back',
  compaction: 'compact collections',
  expectReleases: 'look for the Percona releases that the control plane names',
  /** Archives the oplog as a replica set's only uploader, and samples a rehearsal without the profiler. */
  backupsOnly: 'work under spec.adoption.backupsOnly',
  /** Includes reporting its incarnation. */
  servingProcess: 'check that a member is as the plan saw it',
  /** Includes reporting where they listen. */
  hostAddress: "limit members to the host's address",
  /** Includes removing a profile without ending the restorable range. */
  pbmKeyFile: "keep a storage's keys out of PBM's configuration",
  blockReads: 'refuse reads during a logical restore',
} as const satisfies Record<string, Limitation>;

export type Feature = keyof typeof LIMITATIONS;
export const FEATURES: readonly Feature[] = fieldNames(LIMITATIONS);

type Report = Pick<HostFacts | MemberFacts, 'features'> | null | undefined;

/** Whether the agent that sent a report has the feature. Without a report it is unknown, and the result is false. */
export const supports = (report: Report, feature: Feature): boolean =>
  report?.features?.includes(feature) === true;

/** The agent has sent a report and is known not to have the feature. */
export const lacks = (report: Report, feature: Feature): boolean =>
  report != null && !supports(report, feature);

/** Says what the agent on a host cannot do without the feature. */
export const limitation = (host: string | null, feature: Feature): string =>
  `the agent on ${host} cannot ${[LIMITATIONS[feature]].flat()[0]}`;

/** The limitation, followed by what the user can do about it. */
export function upgradeAdvice(host: string | null, feature: Feature): string {
  const [, alternative] = [LIMITATIONS[feature]].flat();
  return `${limitation(host, feature)}; upgrade it${alternative ? `, or ${alternative}` : ''}`;
}

interface ReportingMember {
  readonly member: { readonly host: string | null };
  readonly facts: MemberFacts | null;
}

/** The advice for the first of the members whose agent lacks the feature, or null if there is none. */
export function missingFeature(members: readonly ReportingMember[], feature: Feature): string | null {
  const outdated = members.find(({ facts }) => lacks(facts, feature));
  return outdated === undefined ? null : upgradeAdvice(outdated.member.host, feature);
}
