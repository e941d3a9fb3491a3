/** Reads everything that an adoption must carry over or name. Every command only reads. */
import type { Document, MongoClient } from 'mongodb';
import { GIB } from '../base/units.ts';
import { LISTED_NAMES } from '../model/kinds/databaseSettings.ts';
import { isHarmlessOption } from '../model/mongodb/harmlessOptions.ts';
import { flattenConfig, managedKey } from '../model/mongodb/managedKeys.ts';
import { CACHE_SIZE, optionOfParameter, parameterDefault } from '../model/mongodb/runtimeSettings.ts';
import { seriesOf } from '../model/mongodb/series.ts';
import {
  ENGINE_CONFIG,
  JOURNAL_COMPRESSOR,
  LAYOUT_OPTIONS,
  MIN_OPLOG_RESIZE_MB,
  OPLOG_SIZE,
} from '../model/mongodb/serverOptions.ts';
import type { EffectiveSettings, OptionValue } from '../protocol/effectiveSettings.ts';
import { readExistingBackups } from './methods.ts';
import { clusterSettingsOf, describeValue, normalised, readClusterDocuments } from './settings/cluster.ts';
import { ask, type OptionsInEffect, readOptions, recordedValue } from './settings/options.ts';

/** Bounds the time of a reading. */
const PROFILED_DATABASES = 100;
const PROFILER_MODES = ['off', 'slowOp', 'all'];
/** The collections that mongod itself keeps in the database `local`. */
export const SERVER_COLLECTIONS = /^(oplog\.|replset\.|system\.|startup_log$|temp_oplog_buffer$|me$)/;
const ENGINE_RUNTIME_CONFIG = 'wiredTigerEngineRuntimeConfig';

/** Configuration files often spell out these defaults. */
const DEFAULTS: Readonly<Record<string, string>> = {
  ...LAYOUT_OPTIONS,
  [JOURNAL_COMPRESSOR]: 'snappy',
  'net.wireObjectCheck': 'true',
  'operationProfiling.mode': 'off',
  'security.javascriptEnabled': 'true',
  'storage.journal.enabled': 'true',
  'storage.wiredTiger.collectionConfig.blockCompressor': 'snappy',
  'storage.wiredTiger.indexConfig.prefixCompression': 'true',
  'systemLog.timeStampFormat': 'iso8601-local',
};

/** An option and its value; undefined if the option is not needed. */
type Override = readonly [name: string, value: unknown];

export async function readEffectiveSettings(client: MongoClient): Promise<EffectiveSettings> {
  const inEffect = await readOptions(client);
  const series = seriesOf(inEffect.serverStatus['version']) ?? '';
  const cacheBytes = Number(inEffect.serverStatus['wiredTiger']?.cache['maximum bytes configured'] ?? 0);
  const { slowms, sampleRate } = await ask(client, { profile: -1 });
  const options = new Map([
    ...inEffect.options,
    ...changedParameters(inEffect, series),
    ...ticketAliases(inEffect),
    ...verbosities(inEffect),
    ...cacheSize(inEffect, cacheBytes),
    mirrorReads(inEffect),
    ['operationProfiling.slowOpThresholdMs', slowms === 100 ? undefined : slowms],
    ['operationProfiling.slowOpSampleRate', sampleRate === 1 ? undefined : sampleRate],
    // The default size follows from the disk, so a new member would get another.
    [OPLOG_SIZE, inEffect.oplogMB === MIN_OPLOG_RESIZE_MB ? undefined : Math.ceil(inEffect.oplogMB)],
  ]);
  const local = await client.db('local').listCollections({}, { nameOnly: true }).toArray();
  const preImages = await ask(
    client,
    { count: 'system.preimages', readConcern: { level: 'local' } },
    'config',
  );
  const existingBackups = await readExistingBackups(client);
  return {
    options: recorded(options),
    parameters: recorded(withoutKnownDefault(inEffect, series).filter(([name]) => !options.has(name))),
    cacheBytes,
    profilers: await readProfilers(client, options),
    replicated: await readReplicated(client),
    localCollections: local
      .flatMap(({ name }) => (SERVER_COLLECTIONS.test(name) ? [] : name))
      .sort()
      .slice(0, LISTED_NAMES),
    hasPreImages: preImages['n'] > 0,
    ...existingBackups,
  };
}

const recorded = (options: Iterable<Override>): Readonly<Record<string, OptionValue>> =>
  Object.fromEntries(
    [...options]
      .filter(([name, value]) => value !== undefined && managedKey(name) === undefined)
      .filter(([name, value]) => String(value) !== DEFAULTS[name])
      .map(([name, value]) => [
        name,
        Array.isArray(value) && isHarmlessOption(name) ? value.map(String) : recordedValue(name, value),
      ]),
  );

/** Adds the parameters whose default differs between release series. One option may have two names. */
const changedParameters = ({ options, parameters }: OptionsInEffect, series: string): readonly Override[] =>
  [...parameters].flatMap(([name, { value }]): readonly Override[] => {
    const [option, fallback] = [optionOfParameter(name), parameterDefault(name, series)];
    const alias = option !== `setParameter.${name}` && options.has(`setParameter.${name}`);
    if (alias)
      return [
        [`setParameter.${name}`, undefined],
        [option, value],
      ];
    return fallback === null || String(value) === String(fallback) ? [] : [[option, value]];
  });

const withoutKnownDefault = ({ parameters }: OptionsInEffect, series: string): readonly Override[] =>
  [...parameters]
    .filter(([name, { settableAtRuntime }]) => settableAtRuntime && parameterDefault(name, series) === null)
    .filter(([, { value }]) => typeof value === 'number' || typeof value === 'boolean')
    .map(([name, { value }]) => [optionOfParameter(name), value]);

/** The numbers of tickets have up to three names. */
const ticketAliases = ({ parameters }: OptionsInEffect): readonly Override[] =>
  [...parameters.keys()]
    .filter((name) => /^(wiredTiger|executionControl)Concurrent(Read|Write)Transactions$/.test(name))
    .filter((name) => parameters.has(name.replace(/^.*(?=Concurrent)/, 'storageEngine')))
    .map((name) => [`setParameter.${name}`, undefined]);

/** Three options set the log's verbosity. The result uses only those of `systemLog`. */
function verbosities({ parameters }: OptionsInEffect): readonly Override[] {
  const levels = flattenConfig((parameters.get('logComponentVerbosity')?.value ?? {}) as Document);
  return [
    ['setParameter.logLevel', undefined],
    ['setParameter.logComponentVerbosity', undefined],
    ...levels.map(
      ([path, level]): Override =>
        path === 'verbosity'
          ? ['systemLog.verbosity', level === 0 ? undefined : level]
          : [`systemLog.component.${path}`, level === -1 ? undefined : level],
    ),
  ];
}

/** A size that follows from the host's memory is not an option. */
function cacheSize({ options, parameters }: OptionsInEffect, bytes: number): readonly Override[] {
  const runtime = String(parameters.get(ENGINE_RUNTIME_CONFIG)?.value ?? '');
  const others = runtime.replace(/cache_size=\w+,?/, '');
  const rest: Override = [`setParameter.${ENGINE_RUNTIME_CONFIG}`, others || undefined];
  const explicit = /cache_size=/.test(`${runtime} ${options.get(`${ENGINE_CONFIG}.configString`)}`);
  if (!explicit && !options.has(CACHE_SIZE)) return [rest];
  return [rest, [`${ENGINE_CONFIG}.cacheSizePct`, undefined], [CACHE_SIZE, Number((bytes / GIB).toFixed(2))]];
}

function mirrorReads({ parameters }: OptionsInEffect): Override {
  const { samplingRate = 0.01, maxTimeMS = 1000 } = (parameters.get('mirrorReads')?.value ?? {}) as Document;
  const changed = samplingRate !== 0.01 || maxTimeMS !== 1000;
  return ['setParameter.mirrorReads', changed ? JSON.stringify({ samplingRate, maxTimeMS }) : undefined];
}

/** A filter can have application values, so only its presence is recorded. */
async function readProfilers(
  client: MongoClient,
  options: ReadonlyMap<string, unknown>,
): Promise<EffectiveSettings['profilers']> {
  const level = PROFILER_MODES.indexOf(String(options.get('operationProfiling.mode') ?? 'off'));
  const { databases } = await ask(client, { listDatabases: 1, nameOnly: true });
  const profilers: Record<string, string> = {};
  for (const { name } of databases.slice(0, PROFILED_DATABASES)) {
    const { was, filter } = await ask(client, { profile: -1 }, name);
    const filtered = filter !== undefined && !options.has('operationProfiling.filter');
    if (was !== level || filtered) profilers[name] = `level ${was}${filtered ? ' with a filter' : ''}`;
  }
  return profilers;
}

async function readReplicated(client: MongoClient): Promise<EffectiveSettings['replicated']> {
  const { settings = {}, writeConcernMajorityJournalDefault } = (await ask(client, { replSetGetConfig: 1 }))[
    'config'
  ];
  const { replicaSetId: _, ...own } = settings;
  return Object.fromEntries([
    ...Object.entries(clusterSettingsOf(await readClusterDocuments(client))).map(([key, text]) => [
      key,
      describeValue(text),
    ]),
    ...Object.entries(own).map(([name, value]) => [`settings.${name}`, normalised(value)]),
    ['writeConcernMajorityJournalDefault', normalised(writeConcernMajorityJournalDefault)],
  ]);
}
