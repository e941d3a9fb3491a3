/** The blockers and the warnings of a source's inspection. */
import type { Finding } from '../../../../api/external.ts';
import { blocker, warning } from '../../../../base/findings.ts';
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatList,
  HOUR,
  type Millis,
  SECOND,
} from '../../../../base/units.ts';
import { grantCommand, type Role } from '../../../../migration/source/privileges.ts';
import type { SourceSurvey } from '../../../../migration/source/survey.ts';
import { compareSeries } from '../../../../model/mongodb/series.ts';
import { type DiscoveryInput, warnings } from '../../../../mongodb/plan/external/discovery/types.ts';
import { memberShare, shardsOf, type Target, versionOf } from './documents.ts';
import { type Estimate, hasFeed, recopiedAtCutover } from './estimate.ts';

/** An idle primary writes every ten seconds, so a shorter distance can be one write in flight. */
const STALLED_MAJORITY: Millis = 15 * SECOND;

const CLUSTER_MONITOR: Role = { role: 'clusterMonitor', db: 'admin' };
const READ_ALL: Role = { role: 'readAnyDatabase', db: 'admin' };
const READ_OPLOG: Role = { role: 'read', db: 'local' };

export const grant = ({ user }: SourceSurvey, roles: readonly Role[]): string =>
  `on Atlas, add the roles under Database Access; on another source, run ${grantCommand(user ?? { user: 'USER', db: 'admin' }, roles)}`;

/** Without a login or the right to read, the contents are unknown, so the other findings would be wrong. */
export const hidesContents = ({ user, allDatabases }: SourceSurvey): boolean =>
  allDatabases === null || (user?.missingReadRoles.length ?? 0) > 0;

export function accessBlockers(survey: SourceSurvey): readonly Finding[] {
  const { user, allDatabases } = survey;
  if (user === null)
    return allDatabases === null
      ? [
          blocker(
            'LoginMissing',
            'the source requires a login',
            'put a user and its password into the connection string',
          ),
        ]
      : [];
  // The write counters that replace a feed and the shard keys of a cluster need this role.
  const canDoWithout = survey.topology === 'ReplicaSet' && survey.feed?.kind !== 'none';
  const needsMonitor = !user.canMonitor && (!canDoWithout || user.missingReadRoles.length > 0);
  const missing = [...user.missingReadRoles, ...(needsMonitor ? [CLUSTER_MONITOR] : [])];
  if (missing.length > 0) {
    const roles = formatList(missing.map(({ role, db }) => `${role} on ${db}`));
    return [
      blocker(
        'PrivilegeMissing',
        `the user ${user.user} lacks the privileges of ${roles}`,
        grant(survey, missing),
      ),
    ];
  }
  return allDatabases === null
    ? [
        blocker(
          'SourceUnreachable',
          'the source did not list its databases',
          'check its health, and try again',
        ),
      ]
    : [];
}

export function contentFindings(target: Target, survey: SourceSurvey): readonly Finding[] {
  const { databases, sizes, uninspected, collated, collationVersions } = survey;
  const existing = new Set(survey.allDatabases);
  const unknown = [...(target.includeDatabases ?? []), ...(target.excludeDatabases ?? [])].filter(
    (db) => !existing.has(db),
  );
  const unsupported = Map.groupBy(survey.unsupported, ({ reason }) => reason);
  const version = versionOf(target, survey);
  return [
    ...(unknown.length > 0
      ? [
          blocker(
            'DatabaseNotFound',
            `the source has no database ${formatList(unknown)}`,
            'correct the name, including its letter case, or omit it',
          ),
        ]
      : []),
    ...survey.unreadable
      .slice(0, 1)
      .map(({ message }) =>
        blocker(
          'CatalogUnreadable',
          `the source cannot list the collections or indexes of ${formatList(survey.unreadable.map(({ db }) => db))}: ${message}`,
          'try again; if it lasts, drop and create again any index that has options of an old driver, or leave the database out with --exclude',
        ),
      ),
    ...[...unsupported].map(([reason, [first, ...others]]) =>
      blocker(
        'UnsupportedCollection',
        `${first?.namespace} ${reason}${others.length > 0 ? `, like ${formatList(others.map(({ namespace }) => namespace))}` : ''}`,
        'leave its database out with --exclude and move it another way, or change the collection on the source',
      ),
    ),
    ...(survey.withOldPatterns.length > 0 &&
    compareSeries(survey.version, '7.0') < 0 &&
    compareSeries(version, '7.0') >= 0
      ? [
          blocker(
            'PatternRefused',
            `MongoDB ${version} refuses a regular expression of ${survey.withOldPatterns.join(', ')}, in which a range begins with a set of characters`,
            'on the source, use collMod to move the hyphen to the end of its brackets: [\\w.-] instead of [\\w-.]',
          ),
        ]
      : []),
    ...warnings([
      [
        survey.partialIndexes.length > 0,
        'IndexOnSomeShards',
        `only some shards have the index ${formatList(survey.partialIndexes)}; the migration fails if it refuses a document of the others`,
        'build it on all shards of the source with createIndex, or drop it',
      ],
      [
        survey.majorityLag > STALLED_MAJORITY,
        'MajorityStalled',
        `a majority of the source's members is ${formatDuration(survey.majorityLag)} behind its primary, and Belay copies only writes that a majority has`,
        'bring back the secondaries that are down or behind; an arbiter does not count',
      ],
      [
        survey.isAtlas,
        'OnlineArchive',
        'documents in an Atlas Online Archive are not copied, and deleting the cluster deletes its archive',
        'if the cluster has one, restore the archived documents to the cluster first',
      ],
      [
        databases.length === 0 && unknown.length === 0,
        'NothingToCopy',
        'the source has no database to copy',
        'check that the connection string names the right deployment',
      ],
      [
        compareSeries(survey.version, version) > 0,
        'SourceNewer',
        `the source runs MongoDB ${survey.version}, which is newer than the target's ${version}; the migration fails if a collection has an option that the target lacks`,
        "choose the source's release series with --version, or test your applications with the older one",
      ],
      [
        compareSeries(survey.version, version) < 0,
        'VersionChanges',
        `applications move from MongoDB ${survey.version} to ${version}`,
        `check that their drivers and queries work with ${version}`,
      ],
      [
        collated.length > 0,
        'CollationVersion',
        `the collations of ${formatList(collated)} have the ICU version ${collationVersions.join(', ')}, and get that of the target's build; if it differs, a few strings can sort or match differently`,
        'check the queries that depend on these collations after the cutover',
      ],
      [
        sizes.length < databases.length,
        'SizeUnknown',
        `the source did not report the size of ${databases.length - sizes.length} of ${formatCount(databases.length, 'database')} in time, so the sizes and estimates may be far too low`,
        'inspect it again, or set the volume size and the memory yourself',
      ],
      [
        uninspected.length > 0,
        'InspectionIncomplete',
        `the collections of ${formatList(uninspected)} were not all inspected in time`,
        'none is needed for the data, because the migration checks every collection; look for search indexes and collations yourself',
      ],
    ]),
  ];
}

export function feedFindings(survey: SourceSurvey, { durationMillis }: Estimate): readonly Finding[] {
  const { feed, oplogWindow } = survey;
  if (feed === null)
    return [
      blocker(
        'ChangeFeedUnknown',
        'the source refused a change stream on all databases, or did not answer',
        `check its health; if the user lacks the role, ${grant(survey, [READ_ALL])}`,
      ),
    ];
  if (!hasFeed(survey)) {
    const restart = {
      Standalone: 'restart it as a replica set with one member, and run rs.initiate()',
      NoMajorityReads: 'restart its members with replication.enableMajorityReadConcern: true',
    }[feed.reason as string];
    const roles = survey.topology === 'ReplicaSet' ? [READ_OPLOG] : [READ_ALL];
    const cause = 'Belay can read neither an oplog nor a change stream of the source';
    if (survey.hasTooManyCollections) {
      const message = `${cause}, and it has too many collections to report which of them are written`;
      return [blocker('TooManyCollections', message, restart ?? grant(survey, roles))];
    }
    const fix = restart === undefined ? grant(survey, roles) : `for a short downtime, ${restart}`;
    return [warning('NoChangeFeed', `${cause}, so writes must stop for the whole copy`, fix)];
  }
  const recopied = recopiedAtCutover(survey);
  const duration = formatDuration(durationMillis);
  return warnings([
    [
      survey.user?.canMonitor === false && survey.topology === 'ReplicaSet',
      'ClientsNotVisible',
      'the user lacks the role clusterMonitor, so the cutover cannot see open transactions or name the clients that still write',
      grant(survey, [CLUSTER_MONITOR]),
    ],
    [
      feed.reason === 'OplogNotReadable',
      'OplogNotReadable',
      'the user cannot read the oplog, so Belay follows a change stream, which is slower',
      grant(survey, [READ_OPLOG]),
    ],
    [
      recopied.length > 0,
      'RecopiedAtCutover',
      `the source's change stream omits time series, so the cutover copies ${formatList(recopied)} again (${formatBytes(survey.timeseriesBytes)})`,
      'allow for the longer downtime, or delete old measurements first',
    ],
    [
      oplogWindow !== null && oplogWindow < 2 * durationMillis,
      'OplogWindowShort',
      `the source's oplog may hold only ${formatDuration(oplogWindow ?? 0)} of writes, and the copy may take ${duration}; if Belay falls further behind than the oplog reaches, the copy must start again`,
      `on Atlas, raise the cluster's Minimum Oplog Window; otherwise, on each member of the source, run db.adminCommand({replSetResizeOplog: 1, minRetentionHours: ${Math.ceil((2 * durationMillis) / HOUR)}})`,
    ],
  ]);
}

/** `hosts` is null on Kubernetes. */
export function targetFindings(
  target: Target,
  survey: SourceSurvey,
  hosts: DiscoveryInput['hosts'],
): readonly Finding[] {
  const { disk } = memberShare(target, survey);
  const shards = shardsOf(target, survey);
  const needed = target.members * Math.max(1, shards);
  const room =
    hosts?.reduce((count, { freeBytes }) => count + Math.floor(freeBytes / Math.max(1, disk)), 0) ?? needed;
  return warnings([
    [
      room < needed,
      'HostsTooSmall',
      `the connected hosts have room for ${room} of ${formatCount(needed, 'member')} with ${formatBytes(Math.round(disk))} each`,
      'connect more hosts with belay agent, or free space',
    ],
    [
      shards > 1 && survey.topology !== 'ShardedCluster',
      'CollectionsUnsharded',
      'the source has no shard keys, so each database is copied to one shard',
      'after the cutover, shard the large collections with sh.shardCollection()',
    ],
  ]);
}
