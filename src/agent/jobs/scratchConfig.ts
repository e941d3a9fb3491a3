/** The configuration of a temporary mongod. */
import { availableParallelism } from 'node:os';
import { type Bytes, GIB, MIB } from '../../base/units.ts';
import { distributionOf } from '../../model/mongodb/catalog.ts';
import { ENGINE_SETTINGS, inheritedOptions } from '../../model/mongodb/inheritedOptions.ts';
import { nestConfig } from '../../model/mongodb/managedKeys.ts';
import { compareSeries, compareVersions } from '../../model/mongodb/series.ts';
import { ENGINE_CONFIG } from '../../model/mongodb/serverOptions.ts';
import { type Loose, mapAt } from '../../model/schema/paths.ts';
import { isSmall, workersWithin } from '../../system/memoryBudget.ts';
import type { MongodContext } from './context.ts';

/** Relative to the process's working directory. */
export const OWN_ADDRESS = './mongod.sock';
export const LOG_FILE = './mongod.log';

/** The values of `maxBSONDepth`. An oplog entry is deeper than the document in it, so the member's value is not enough. */
const BSON_DEPTH = { default: 200, ofEntry: 20, max: 250 };

/** The server parameters that each executable has refused. A version cannot tell, because vendors backport parameters. */
const missingParameters = new Map<string, ReadonlySet<string>>();

const buildOf = ({ mongod, version }: MongodContext): string => `${mongod} ${version}`;

const lacks = (context: MongodContext, parameter: string): boolean =>
  missingParameters.get(buildOf(context))?.has(parameter) === true;

/** Leaves the parameter out of this build's later configurations. */
export function noteMissingParameter(context: MongodContext, parameter: string): void {
  const build = buildOf(context);
  missingParameters.set(build, new Set(missingParameters.get(build)).add(parameter));
}

// No reader needs the cache, so changed pages may fill most of it. They are then written less often.
const EVICTION =
  'eviction_dirty_target=60,eviction_dirty_trigger=80,eviction_updates_target=40,eviction_updates_trigger=60';

/** Each start reads the last journal file to its end, including the unused part. The default size is 100 MB. */
const JOURNAL = 'log=(file_max=10MB)';

/** The option `cacheSizeGB` accepts no less than 256 MiB. WiredTiger's own setting does. */
function engineOptions(inherited: Loose, budget: Bytes, { restore }: Mode): Loose {
  const settings = [inherited[ENGINE_SETTINGS], EVICTION, JOURNAL, isSmall(budget) && 'cache_size=48M'];
  return {
    [`${ENGINE_CONFIG}.cacheSizeGB`]: Math.max(0.25, Number((budget / 2 / GIB).toFixed(2))),
    // `--restore` appends a setting, without a separator.
    [ENGINE_SETTINGS]: settings.filter(Boolean).join(',') + (restore ? ',' : ''),
  };
}

/** The upper bounds of the batch and the threads are mongod's defaults. */
const buffersOf = (budget: Bytes): Readonly<Record<string, number>> => ({
  maxIndexBuildMemoryUsageMegabytes: Math.max(50, Math.floor(budget / 8 / MIB)),
  replBatchLimitBytes: Math.min(Math.max(16 * MIB, Math.floor(budget / 32)), 100 * MIB),
  replWriterThreadCount: workersWithin(budget, 64 * MIB, Math.min(16, 2 * availableParallelism())),
  ...(isSmall(budget) && { replWriterThreadCount: 1, replBatchLimitOperations: 500 }),
});

/**
 * A standalone turns on the journal for each table, and the next start as a member turns it off again. Each change takes
 * minutes with thousands of collections. These parameters leave the tables as they are, and the shutdown saves the writes.
 */
function unchangedTables(context: MongodContext): Loose {
  const parameters = {
    wiredTigerSkipTableLoggingChecksOnStartup: true,
    ...(compareSeries(context.version, '7.0') >= 0 && {
      wiredTigerSkipTableLoggingChecksDuringValidation: true,
      allowUnsafeUntimestampedWrites: true,
    }),
  };
  // The first one is not safe without the others.
  return Object.keys(parameters).some((name) => lacks(context, name)) ? {} : parameters;
}

/** Where no parameter raises a limit far enough, `insertRaw` needs a test command. No other user can reach the socket. */
function oplogLimits(context: MongodContext, memberDepth: number): Loose {
  const isLimited =
    lacks(context, 'allowDocumentsGreaterThanMaxUserSize') ||
    memberDepth + BSON_DEPTH.ofEntry > BSON_DEPTH.max;
  return { allowDocumentsGreaterThanMaxUserSize: true, ...(isLimited && { enableTestCommands: true }) };
}

const PARAMETERS = {
  ttlMonitorEnabled: false,
  disableLogicalSessionCacheRefresh: true,
  diagnosticDataCollectionEnabled: false,
};

/**
 * At startup, mongod decides where to truncate the oplog. From 8.0 on, one entry holds a batch of inserts, and an oplog with few
 * entries is read in full for that. `skipOplogSampling` turns off both this and the truncation; earlier patch releases may lack it.
 */
export const truncatesOplog = (context: MongodContext): boolean =>
  compareVersions(context.version, '8.0.23') < 0 || lacks(context, 'skipOplogSampling');

export interface Mode {
  /** Absent for a standalone. */
  readonly replicaSet?: string;
  readonly parameters?: Readonly<Record<string, boolean | string>>;
  /** Starts with `--restore`, which forgets the collections whose files are absent. */
  readonly restore?: boolean;
  /** mongod writes its log file itself. On the standard output, MongoDB 8.3 ignores `maxLogSizeKB`. */
  readonly logsToFile?: boolean;
  /** The work inserts entries into the oplog. They can be larger than a user's documents. */
  readonly appendsOplog?: boolean;
  /** The work sends commands whose values must not appear in an error. */
  readonly confidential?: boolean;
  /** Turns on the journal for each table, as an ordinary standalone does. */
  readonly altersTables?: boolean;
  /** The files to open, if they are not those in the job's directory. */
  readonly dataPath?: string;
  /** They are the files of a stopped member, whose own mongod follows their links too. */
  readonly isMemberData?: boolean;
}

function parametersOf(context: MongodContext, mode: Mode, inherited: Loose, budget: Bytes): Loose {
  const memberDepth = Math.max(BSON_DEPTH.default, Number(inherited['maxBSONDepth']) || 0);
  const parameters = {
    ...inherited,
    ...PARAMETERS,
    maxBSONDepth: Math.max(memberDepth, Math.min(memberDepth + BSON_DEPTH.ofEntry, BSON_DEPTH.max)),
    ...buffersOf(budget),
    ...(mode.replicaSet === undefined && !mode.altersTables && unchangedTables(context)),
    ...(mode.appendsOplog && oplogLimits(context, memberDepth)),
    ...(!truncatesOplog(context) && { skipOplogSampling: true }),
    ...(distributionOf(context.version) === 'percona' && { perconaTelemetry: false }),
    ...mode.parameters,
  };
  return Object.fromEntries(Object.entries(parameters).filter(([name]) => !lacks(context, name)));
}

export function configOf(context: MongodContext, mode: Mode): Loose & { readonly setParameter: Loose } {
  const budget = context.memory();
  // A member always has a journal. A rehearsal's later series may not know the option.
  const { 'storage.journal.enabled': _journal, ...options } = inheritedOptions(context.options);
  const { replication: _replication, ...config } = nestConfig({
    ...options,
    ...engineOptions(options, budget, mode),
  });
  return {
    ...config,
    net: { bindIp: OWN_ADDRESS, unixDomainSocket: { enabled: false } },
    ...(mode.logsToFile && { systemLog: { destination: 'file', path: LOG_FILE, logAppend: true } }),
    ...(mode.replicaSet && { replication: { replSetName: mode.replicaSet } }),
    setParameter: parametersOf(context, mode, mapAt(config, 'setParameter'), budget),
  };
}
