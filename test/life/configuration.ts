/** Turns a seed into a build and into non-default values of the options that affect files, the oplog or documents. */
import { makeRng } from '../../src/base/rng.ts';
import { compareSeries } from '../../src/model/mongodb/series.ts';
import { ENGINE_CONFIG } from '../../src/model/mongodb/serverOptions.ts';
import type { Fields } from '../support/database.ts';
import { FEATURES_OF_9_0, MONGODB_8_3 } from '../support/mongodb.ts';
import { ALL_BUILDS } from './site/builds.ts';

export interface Configuration {
  readonly seed: number;
  readonly version: string;
  /** By dotted name. */
  readonly options: Fields;
}

/** The values of each option. */
type Choices = Readonly<Record<string, readonly unknown[]>>;

const OPTION_CHANCE = 0.3;
const COMPRESSORS = ['none', 'zlib', 'zstd'];

/** These suit every series and every event. */
const COMMON: Choices = {
  'storage.directoryPerDB': [true],
  'storage.journal.commitIntervalMs': [1, 500],
  'storage.oplogMinRetentionHours': [0.5],
  'storage.syncPeriodSecs': [2, 3600],
  'storage.wiredTiger.collectionConfig.blockCompressor': COMPRESSORS,
  'storage.wiredTiger.collectionConfig.configString': ['leaf_page_max=128KB', 'checksum=uncompressed'],
  'storage.wiredTiger.indexConfig.configString': ['block_compressor=zlib'],
  'storage.wiredTiger.indexConfig.prefixCompression': [false],
  [`${ENGINE_CONFIG}.configString`]: ['log=(compressor=zstd)', 'cache_size=600M,log=(file_max=20MB)'],
  [`${ENGINE_CONFIG}.directoryForIndexes`]: [true],
  [`${ENGINE_CONFIG}.journalCompressor`]: COMPRESSORS,
  [`${ENGINE_CONFIG}.zstdCompressionLevel`]: [1, 12],
  'replication.oplogSizeMB': [100, 2000],
  'setParameter.internalInsertMaxBatchSize': [1, 2000],
  'setParameter.maxBSONDepth': [60, 250, 250],
  'setParameter.maxNumberOfTransactionOperationsInSingleOplogEntry': [1, 5],
  'setParameter.minSnapshotHistoryWindowInSeconds': [5, 3600],
  'setParameter.timeseriesBucketMaxCount': [3, 5000],
  'setParameter.timeseriesBucketMaxSize': [2048, 1_000_000],
};

/** These would get in the way of an event, such as an upgrade, or of its judge. */
const withoutEvents = (version: string): Choices => ({
  'operationProfiling.mode': ['all'],
  'security.javascriptEnabled': [false],
  'setParameter.notablescan': [true],
  ...(compareSeries(version, '8.0') < 0 && {
    'setParameter.storeFindAndModifyImagesInSideCollection': [false],
  }),
  ...(compareSeries(version, '7.0') >= 0 && { 'setParameter.batchUserMultiDeletes': [false] }),
});

/** Each option has its own randomness, so a new one changes no other. */
export function drawOptions(seed: number, choices = COMMON): Fields {
  const drawn = Object.entries(choices).flatMap(([name, values]) => {
    const rng = makeRng(seed).fork(name);
    return rng.chance(OPTION_CHANCE) ? [[name, rng.pick(values)]] : [];
  });
  return Object.fromEntries(drawn);
}

/** Consecutive seeds take the builds in turn. */
export function drawConfiguration(seed: number): Configuration {
  const version = ALL_BUILDS[seed % ALL_BUILDS.length]!;
  const hasLaterFeatures = version === MONGODB_8_3 && makeRng(seed).fork('features').chance(0.5);
  const features = FEATURES_OF_9_0.map((flag) => `setParameter.${flag}`.split('='));
  const options = {
    ...drawOptions(seed, { ...COMMON, ...withoutEvents(version) }),
    ...(hasLaterFeatures && Object.fromEntries(features)),
  };
  return { seed, version, options };
}

export const describeOptions = (options: Fields): string =>
  Object.entries(options)
    .map(([name, value]) => `${name.replace(/^(setParameter|storage(\.wiredTiger)?)\./, '')}=${value}`)
    .join(' ') || 'default options';
