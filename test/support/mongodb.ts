/** The real MongoDB builds that the tests run. */
import os from 'node:os';
import path from 'node:path';

export const MONGODB_8_3 = '8.3.7';
/** With these server parameters, MongoDB 8.3 stores and protects time series as 9.0 does, and has its validation level `constraint`. */
export const FEATURES_OF_9_0: readonly string[] = [
  'featureFlagCreateViewlessTimeseriesCollections=true',
  'featureFlagBlockDirectSystemBucketsAccess=true',
  'featureFlagConstraintValidationLevel=true',
];
/** The part of a spec that sets these, and further server parameters. */
export const withFeaturesOf9 = (more: object = {}): Record<string, unknown> => ({
  additionalMongodConfig: {
    setParameter: { ...Object.fromEntries(FEATURES_OF_9_0.map((flag) => flag.split('='))), ...more },
  },
});
export const MONGODB_8 = '8.0.23';
export const MONGODB_7 = '7.0.34';
export const MONGODB_6 = '6.0.16';
/** The start of an automatic patch. It lacks server parameters that later releases have. */
export const MONGODB_6_EARLIER = '6.0.12';
/** The oldest release that conda-forge has. It has only one of each later series. */
export const MONGODB_6_OLDEST = '6.0.0';
/** Only as the source of a migration. */
export const MONGODB_5 = '5.0.3';

const BY_SERIES: Readonly<Record<string, string>> = {
  '6.0': MONGODB_6,
  '7.0': MONGODB_7,
  '8.0': MONGODB_8,
  '8.3': MONGODB_8_3,
};
export const buildOf = (seriesOrVersion: string): string => BY_SERIES[seriesOrVersion] ?? seriesOrVersion;

/**
 * The build of a test that needs no particular one. conda-forge's later builds are debug builds, which take more CPU time.
 * A file chooses others with a line such as `// @builds 7.0 8.0`.
 */
export const MONGODB: string = buildOf(process.env['BELAY_TEST_VERSION'] ?? '7.0');

/** Belay's installation cache, laid out as `VERSION/bin/mongod`. */
export const MONGODB_DIR =
  process.env['BELAY_INSTALL_DIR'] ??
  path.join(process.env['XDG_CACHE_HOME'] ?? path.join(os.homedir(), '.cache'), 'belay', 'mongodb');
