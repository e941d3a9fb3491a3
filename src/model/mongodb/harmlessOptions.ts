/** Server options whose effect stays within their database: they name no file, port or other server. */
import { ENGINE_CONFIG } from './serverOptions.ts';

const names = (section: string, list: string): readonly string[] =>
  list.split(/\s+/).map((name) => `${section}.${name}`);

/** A role that is limited to namespaces may set only these, and log verbosity. */
export const HARMLESS_OPTIONS: readonly string[] = [
  ...names(
    'net',
    `compression.compressors listenBacklog maxIncomingConnections maxIncomingConnectionsOverride reservedAdminThreads
     tls.disabledProtocols tls.FIPSMode tls.logVersions tls.tlsCipherConfig transportLayer wireObjectCheck`,
  ),
  ...names('operationProfiling', 'filter mode rateLimit slowOpSampleRate slowOpThresholdMs'),
  ...names('replication', 'localPingThresholdMs oplogSizeMB'),
  ...names(
    'security',
    'clusterIpSourceAllowlist clusterIpSourceWhitelist javascriptEnabled redactClientLogData',
  ),
  ...names('sharding', 'archiveMovedChunks'),
  ...names(
    'storage',
    `directoryPerDB journal.commitIntervalMs journal.enabled oplogMinRetentionHours syncPeriodSecs
     wiredTiger.collectionConfig.blockCompressor wiredTiger.indexConfig.prefixCompression`,
  ),
  ...names(
    ENGINE_CONFIG,
    `cacheSizeGB cacheSizePct directoryForIndexes journalCompressor maxCacheOverflowFileSizeGB statistics
     statisticsLogDelaySecs zstdCompressionLevel`,
  ),
  ...names('systemLog', 'quiet timeStampFormat traceAllExceptions verbosity'),
  ...names(
    'setParameter',
    `allowDiskUseByDefault connPoolMaxConnsPerHost cursorTimeoutMillis diagnosticDataCollectionEnabled
     diagnosticDataCollectionPeriodMillis enableFlowControl flowControlTargetLagSeconds initialSyncSourceReadPreference
     internalQueryFrameworkControl internalQueryMaxBlockingSortMemoryUsageBytes localLogicalSessionTimeoutMinutes
     logComponentVerbosity logLevel logicalSessionRefreshMillis maxIndexBuildMemoryUsageMegabytes maxLogSizeKB
     maxNumActiveUserIndexBuilds maxSessions maxTransactionLockRequestTimeoutMillis minSnapshotHistoryWindowInSeconds
     mirrorReads mongosShutdownTimeoutMillisForSignaledShutdown notablescan numInitialSyncAttempts orphanCleanupDelaySecs
     rangeDeleterBatchDelayMS rangeDeleterBatchSize replWriterThreadCount scramIterationCount scramSHA256IterationCount
     ShardingTaskExecutorPoolMaxConnecting ShardingTaskExecutorPoolMaxSize ShardingTaskExecutorPoolMinSize
     shutdownTimeoutMillisForSignaledShutdown storageEngineConcurrentReadTransactions
     storageEngineConcurrentWriteTransactions suppressNoTLSPeerCertificateWarning taskExecutorPoolSize tcmallocReleaseRate
     transactionLifetimeLimitSeconds ttlMonitorEnabled ttlMonitorSleepSecs userCacheInvalidationIntervalSecs
     wiredTigerConcurrentReadTransactions wiredTigerConcurrentWriteTransactions`,
  ),
];

export const isHarmlessOption = (key: string): boolean =>
  HARMLESS_OPTIONS.includes(key) || /^systemLog\.component\.[\w.]+\.verbosity$/.test(key);
