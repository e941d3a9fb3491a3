/** The only differences between two dumps that pass unannounced. A lost setting or document never belongs here. */

/**
 * How the data came back, and where: `logical`, `physical` or `snapshot` into the `same` database or a `clone`, or by an `undo`.
 * A clone is `derived` if Belay wrote its spec. A member that missed the restore joins by `initialSync`.
 * After an `adoption` the members are Belay's, and after its `abort` the old ones again.
 */
export type RestoreKind =
  | 'logical'
  | 'physical'
  | 'snapshot'
  | 'same'
  | 'clone'
  | 'derived'
  | 'undo'
  | 'initialSync'
  | 'adoption'
  | 'abort';

interface Allowed {
  readonly reason: string;
  readonly keys: RegExp;
  /** It applies after these kinds only. Without it, the value changes in any running deployment. */
  readonly after?: readonly RestoreKind[];
  readonly when?: (expected: string | undefined, found: string | undefined) => boolean;
}

const isGone = (_: string | undefined, found: string | undefined): boolean => found === undefined;
const bothExist = (expected: string | undefined, found: string | undefined): boolean =>
  expected !== undefined && found !== undefined;
const oneIsAbsent = (expected: string | undefined, found: string | undefined): boolean =>
  !bothExist(expected, found);

export const ALLOWED: readonly Allowed[] = [
  {
    reason: "PBM's own state, which describes the storage and its jobs",
    keys: /^\w+ admin\.pbm[A-Z]\w* /,
  },
  {
    reason: 'sessions and their retryable writes, which belong to connected clients',
    keys: /^\w+ config\.(system\.sessions|transactions|image_collection) document /,
  },
  {
    reason: 'logs, heartbeats and clocks of a sharded cluster',
    keys: /^\w+ config\.(actionlog|changelog|mongos|vectorClock) document /,
  },
  {
    reason: 'routing caches, which are filled on demand from the config servers',
    keys: /^\w+ config\.cache\./,
  },
  {
    reason: 'the server creates these collections on first use; their documents are compared',
    keys: /^\w+ config\.(?!system\.sessions )\S+ (options|index _id_)$/,
    when: oneIsAbsent,
  },
  {
    reason:
      'MongoDB 7.0 derives this limit from the memory when it is first needed, and reports 0 until then',
    keys: / parameter timeseriesIdleBucketExpiryMemoryUsageThreshold$/,
    when: (expected, found) => expected === '0' || found === '0',
  },
  {
    reason: 'counts of elections and reconfigurations',
    keys: /^\w+ (replSetConfig (term|version)|config\.shards document \S+ replSetConfigVersion)$/,
  },
  {
    reason: 'when a setting was written or cached, as opposed to its value',
    keys: /^(cluster (defaultRWConcern|parameter)|\w+ config\.(settings|clusterParameters|shards) document) .*\b(updateOpTime|updateWallClockTime|localUpdateWallClockTime|clusterParameterTime|topologyTime)$/,
  },
  {
    reason: "Belay sets its users' passwords again, with a new salt; the tests log in with them",
    keys: /^\w+ admin\.system\.users document admin\.(app|backup|clusterAdmin|clusterMonitor|databaseAdmin|userAdmin) credentials\.SCRAM-SHA-(1|256)\.(salt|serverKey|storedKey)$/,
    after: ['same', 'clone', 'undo'],
    when: bothExist,
  },
  {
    reason: 'a logical restore does not replace the users that Belay and PBM are logged in as',
    keys: /^\w+ admin\.system\.users document admin\.(backup|clusterAdmin|clusterMonitor|userAdmin) userId$/,
    after: ['logical'],
    when: bothExist,
  },
  {
    reason: 'restored data gets new ids, so that members with other data cannot replicate with it',
    keys: /^\w+ (replSetConfig settings\.replicaSetId|(admin\.system\.version document shardIdentity|config\.version document 1) clusterId)$/,
    after: ['same', 'clone'],
    when: bothExist,
  },
  {
    reason: 'a replica set that was initiated again has new keys to sign its cluster time',
    keys: /^\w+ admin\.system\.keys document /,
    after: ['logical'],
  },
  {
    reason: 'history that only change streams on the old oplog read',
    keys: /^\w+ config\.(system\.preimages|placementHistory) document /,
    after: ['logical'],
  },
  {
    reason: 'an initial sync copies neither that oplog nor its pre-images',
    keys: /^\w+ config\.system\.preimages document /,
    after: ['initialSync'],
    when: isGone,
  },
  {
    reason: 'mongod removes the pre-images that are older than its new oplog',
    keys: /^\w+ config\.system\.preimages document /,
    after: ['snapshot'],
    when: isGone,
  },
  {
    reason: 'counters with which shards wait for the replication of a migration or DDL command',
    keys: /^\w+ admin\.system\.version document (_shardsvr\w+|migrationCoordinatorStats) count$/,
    after: ['logical'],
  },
  {
    reason: "a counter that a new primary increments to wait for a DDL command's replication",
    keys: /^\w+ admin\.system\.version document shardingDDLCoordinatorRecoveryDoc noopWriteCount$/,
    after: ['snapshot', 'undo'],
  },
  {
    reason: "a position in the config servers' old oplog, which MongoDB's own restore procedure deletes too",
    keys: /^s\d+ admin\.system\.version document minOpTimeRecovery /,
    after: ['logical', 'snapshot'],
    when: isGone,
  },
  {
    reason: 'MongoDB 7.0 turns this diagnostic of WiredTiger off when it opens a table as a standalone',
    keys: /^\w+-\d+ storage .* assert$/,
    after: ['physical', 'snapshot'],
    when: (_, found) => found === '(write_timestamp=off)',
  },
  {
    reason:
      'the sessions collection is sharded again; its key and indexes are compared, and a new session must be saved',
    keys: /^cfg config\.(collections|chunks) document config\.system\.sessions .*\b(_id|uuid|lastmod|lastmodEpoch|timestamp|validAfter|onCurrentShardSince)$(?<!\._id)/,
    after: ['logical'],
    when: bothExist,
  },
  {
    reason: "a restore deletes orphans at once; each shard's other documents are compared",
    keys: /^(s\d+-\d+ orphans awaiting deletion|s\d+ config\.rangeDeletions document) /,
    after: ['logical'],
    when: isGone,
  },
  {
    reason:
      "the example query of a query setting has application values, so a backup's record omits it; the settings are compared",
    keys: /^(cluster parameter|\w+ config\.clusterParameters document) querySettings settingsArray\.\d+\.representativeQuery\./,
    after: ['logical'],
    when: isGone,
  },
  {
    reason: 'a clone has its own ports and directories',
    keys: /^\w+-\d+ (option (config|net\.(port|tls\.(CAFile|certificateKeyFile))|security\.keyFile|storage\.dbPath|systemLog\.path)|parameter diagnosticDataCollectionDirectoryPath)$/,
    after: ['clone'],
    when: bothExist,
  },
  {
    reason: 'a clone of an earlier time pauses expiry until it is resumed; its TTLs are compared',
    keys: /^\w+-\d+ (parameter |option setParameter\.)ttlMonitorEnabled$/,
    after: ['clone'],
    when: (_, found) => String(found).includes('false'),
  },
  {
    reason: 'with the default timers, the server takes up to five minutes to create the sessions collection',
    keys: /^\w+ config\.((collections|chunks) document config\.)?system\.sessions /,
    after: ['derived'],
    when: isGone,
  },
  {
    reason: "the cache follows from a new database's own memory, and the profiler only affects its log",
    keys: /^\w+-\d+ (option (storage\.wiredTiger\.engineConfig\.cacheSizeGB|operationProfiling\.\w+)|profiler slowms)$/,
    after: ['derived'],
  },
  {
    reason: "Belay's own users and roles, whose creation is a step of the plan",
    keys: /^rs admin\.system\.(users|roles) document admin\.belay-/,
    after: ['adoption'],
    when: (expected) => expected === undefined,
  },
  {
    reason:
      "new members have their own ids, ports, files and supervision; the replica set's name is compared",
    keys: /^rs-\d+ (replSetConfig _id|option (config|net\.(port|bindIp|unixDomainSocket\.enabled)|processManagement\.fork|replication\.replSet(Name)?|security\.keyFile|storage\.dbPath|systemLog\.(path|logRotate))|parameter diagnosticDataCollectionDirectoryPath)$/,
    after: ['adoption'],
  },
  {
    reason:
      'Belay writes out the options that a keyfile without TLS implies; the parameters in effect are compared',
    keys: /^rs-\d+ option (net\.tls\.mode|security\.(authorization|clusterAuthMode)|setParameter\.authenticationMechanisms)$/,
    after: ['adoption'],
    when: (expected) => expected === undefined,
  },
  {
    reason: 'the document enables X.509 logins only for a replica set with TLS and with users in $external',
    keys: /^rs-\d+ parameter authenticationMechanisms$/,
    after: ['adoption'],
    when: (expected, found) => expected?.replace('"MONGODB-X509",', '') === found,
  },
];
