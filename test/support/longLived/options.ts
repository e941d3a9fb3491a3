/** The configuration of the long-lived deployment, as mongod and mongos take it. It does not depend on Belay. */
import type { Document } from 'mongodb';

/** Short enough for MongoDB's background jobs to run during a test. */
export const ROUTER_OPTIONS = { setParameter: { logicalSessionRefreshMillis: 3_000 } };

export const OPLOG = { sizeMB: 1_000, minRetentionHours: 2 };

/** A configuration file with a value other than the default for every storage option. */
export const mongodOptions = (version: string): Document => ({
  storage: {
    directoryPerDB: true,
    syncPeriodSecs: 30,
    oplogMinRetentionHours: OPLOG.minRetentionHours,
    journal: { commitIntervalMs: 50 },
    wiredTiger: {
      engineConfig: {
        cacheSizeGB: 0.5,
        configString: 'eviction_dirty_target=4',
        directoryForIndexes: true,
        journalCompressor: 'zstd',
        maxCacheOverflowFileSizeGB: 1,
        statisticsLogDelaySecs: 600,
        zstdCompressionLevel: 3,
        ...(Number.parseInt(version, 10) >= 8 ? { statistics: 'all' } : {}),
      },
      collectionConfig: { blockCompressor: 'zlib', configString: 'split_pct=80' },
      indexConfig: { prefixCompression: false, configString: 'split_pct=85' },
    },
  },
  replication: { oplogSizeMB: OPLOG.sizeMB },
  operationProfiling: { slowOpThresholdMs: 5_000 },
  setParameter: {
    ...ROUTER_OPTIONS.setParameter,
    ttlMonitorSleepSecs: 3,
    // Range deletions stay pending, however long a test takes.
    orphanCleanupDelaySecs: 86_400,
  },
});

export const MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-1'];

/** Entries of the replica set configuration. A set with one member has the first. */
export const MEMBERS: readonly Document[] = [
  { priority: 3, tags: { dc: 'a', rack: '1' } },
  { priority: 0, hidden: true, tags: { dc: 'a', rack: '2' } },
  { priority: 2, tags: { dc: 'b', rack: '3' } },
];

/** The mode that the default write concern names. Three members satisfy it without one of those in `a`. */
export const WRITE_MODE = 'multiDC';

/** Every setting but `getLastErrorDefaults`, which MongoDB 5.0 and later refuse to change. */
export const replicaSetSettings = (members: number): Document => ({
  chainingAllowed: false,
  heartbeatIntervalMillis: 1_500,
  heartbeatTimeoutSecs: 12,
  electionTimeoutMillis: 9_000,
  catchUpTimeoutMillis: 30_000,
  catchUpTakeoverDelayMillis: 20_000,
  getLastErrorModes: { [WRITE_MODE]: { dc: Math.min(members, 2) }, everyRack: { rack: members } },
});

/** Set on the running members, and absent from their configuration files. */
export const AT_RUN_TIME = { sizeMB: 1_200, minRetentionHours: 72, transactionLifetimeLimitSeconds: 600 };

export const CLUSTER_PARAMETERS: Readonly<Record<string, Document>> = {
  changeStreamOptions: { preAndPostImages: { expireAfterSeconds: 7_200 } },
  configServerReadPreferenceForCatalogQueries: { mustAlwaysUseNearest: true },
  ddlLockOptimisticRecoveryWaitTimeout: { timeInMs: 150 },
  defaultMaxTimeMS: { readOperations: 900_000 },
  fleAllowTotalTagOverheadToExceedBSONLimit: { shouldOverride: true },
  fleCompactionOptions: { maxCompactionSize: 134_217_728, maxESCEntriesPerCompactionDelete: 300_000 },
  fleDisableSubstringPreviewParameterLimits: { shouldOverride: true },
  internalQueryCutoffForSampleFromRandomCursor: { sampleCutoff: 0.1 },
  internalSearchOptions: { oversubscriptionFactor: 1.5, batchSizeGrowthFactor: 2.5 },
  internalVectorSearchStoredSource: { enabled: false },
  onlyTargetDataOwningShardsForMultiWrites: { enabled: true },
  pauseMigrationsDuringMultiUpdates: { enabled: true },
};

/** The server maintains the first three, and accepts the last only in a serverless deployment. */
export const RESERVED_CLUSTER_PARAMETERS = [
  'addOrRemoveShardInProgress',
  'placementHistoryInitializationInProgress',
  'shardedClusterCardinalityForDirectConns',
  'changeStreams',
];
