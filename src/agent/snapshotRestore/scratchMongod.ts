/** A temporary mongod on the restored files. It listens only on a Unix socket in the job's private directory. */

import { spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { MIB, type Millis } from '../../base/units.ts';
import { nestConfig } from '../../model/managedKeys.ts';
import { mapAt } from '../../model/paths.ts';
import { compareVersions } from '../../model/series.ts';
import { ENGINE_CONFIG, LAYOUT_OPTIONS } from '../../model/serverOptions.ts';
import { abortable, bounded, systemClock } from '../../system/clock.ts';
import { processEnvironment } from '../../system/environment.ts';
import { PRIVATE, readTail } from '../../system/files.ts';
import { findByConfig } from '../../system/procfs.ts';
import { dropClient } from '../database/mongo.ts';
import { oomKills } from '../host/memory.ts';
import { signal as sendSignal } from '../process/launch.ts';
import { MemoryShortage, type RecoveryContext, RecoveryFailure } from './context.ts';
import { KILL_LIMIT, SHUTDOWN_LIMIT } from './limits.ts';

const SETPRIV = '/usr/bin/setpriv';
const SOCKET = 'mongod.sock';
/** Relative to the process's working directory. */
export const OWN_ADDRESS = `./${SOCKET}`;
const MAX_SOCKET_PATH = 100;
const POLL: Millis = 25;

/** The options that determine how files are read and written. */
const FILE_OPTIONS = [
  ...Object.keys(LAYOUT_OPTIONS),
  'security.encryptionKeyFile',
  'security.vault',
  'security.kmip',
  'storage.wiredTiger.collectionConfig',
  'storage.wiredTiger.indexConfig',
  `${ENGINE_CONFIG}.journalCompressor`,
  `${ENGINE_CONFIG}.zstdCompressionLevel`,
];

// No reader needs the cache, so changed pages may fill most of it. They are then written less often.
const EVICTION =
  'eviction_dirty_target=60,eviction_dirty_trigger=80,eviction_updates_target=40,eviction_updates_trigger=60';

/** Each start reads the last journal file to its end, including the unused part. The default size is 100 MB. */
const JOURNAL = 'log=(file_max=10MB)';

/** The option `cacheSizeGB` accepts no less than 256 MiB. WiredTiger's own setting does. */
const cacheOf = (small: boolean): Readonly<Record<string, unknown>> => ({
  [`${ENGINE_CONFIG}.cacheSizeGB`]: 0.25,
  [`${ENGINE_CONFIG}.configString`]: `${EVICTION},${JOURNAL}${small ? ',cache_size=48M' : ''}`,
});

const SMALL_PARAMETERS = {
  maxIndexBuildMemoryUsageMegabytes: 50,
  replWriterThreadCount: 1,
  replBatchLimitOperations: 500,
};

const PARAMETERS = {
  ttlMonitorEnabled: false,
  disableLogicalSessionCacheRefresh: true,
  diagnosticDataCollectionEnabled: false,
  // An oplog entry is larger and deeper than the document in it.
  maxBSONDepth: 220,
  maxIndexBuildMemoryUsageMegabytes: 100,
  replBatchLimitBytes: 16 * MIB,
};

/**
 * At startup, mongod decides where to truncate the oplog. From 8.0 on, one entry holds a batch of inserts, and an oplog with few
 * entries is read in full for that. `skipOplogSampling` turns off both this and the truncation; earlier patch releases may lack it.
 */
export const truncatesOplog = ({ version }: RecoveryContext): boolean =>
  compareVersions(version, '8.0.23') < 0;

interface Mode {
  /** Absent for a standalone. */
  readonly replicaSet?: string;
  readonly parameters?: Readonly<Record<string, boolean>>;
  /** Matches further options of the member that apply. */
  readonly inherits?: RegExp;
  /** The work sends commands whose values must not appear in an error. */
  readonly confidential?: boolean;
}

export const dataPathOf = ({ directory }: Pick<RecoveryContext, 'directory'>): string =>
  join(directory, 'data');
const configPathOf = (directory: string): string => join(directory, 'scratch.conf');

function configOf(context: RecoveryContext, { replicaSet, parameters, inherits }: Mode): unknown {
  const { options, small } = context;
  const kept = Object.entries(options).filter(
    ([key]) => inherits?.test(key) || FILE_OPTIONS.some((name) => key.startsWith(name)),
  );
  const inherited = nestConfig({ ...Object.fromEntries(kept), ...cacheOf(small) });
  return {
    ...inherited,
    net: { bindIp: OWN_ADDRESS, unixDomainSocket: { enabled: false } },
    ...(replicaSet && { replication: { replSetName: replicaSet } }),
    setParameter: {
      ...mapAt(inherited, 'setParameter'),
      ...PARAMETERS,
      ...(small && SMALL_PARAMETERS),
      ...(!truncatesOplog(context) && { skipOplogSampling: true }),
      ...parameters,
    },
  };
}

/** For hosts on which a process cannot be tied to the life of the agent. */
export function killOrphans(directories: readonly string[]): void {
  for (const { pid } of findByConfig(new Set(directories.map(configPathOf))).values())
    sendSignal(pid, 'SIGKILL');
}

const accepts = (path: string): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(true);
    }).once('error', () => resolve(false));
  });

/** Other attributes can hold documents. Only `msg` is a fixed text. */
function describeLogLine(line: string, confidential: boolean): string {
  try {
    const { msg, attr: { error = '', message = '' } = {} } = JSON.parse(line);
    return [msg, ...(confidential ? [] : [error.errmsg ?? error, message])]
      .filter((part) => part && typeof part === 'string')
      .join(': ');
  } catch {
    return confidential ? '' : line;
  }
}

/** `text` is the end of its log. `oomKill`: the kernel has killed a process for lack of memory since its start. */
export function exitFailure(
  text: string,
  status: number | string | null,
  confidential: boolean,
  oomKill = false,
): RecoveryFailure {
  if (oomKill && status === 'SIGKILL')
    return new MemoryShortage('the temporary mongod ran out of memory and was killed');
  const lines = text.split('\n').filter((line) => /^[^{]|"s":"[EF]"/.test(line));
  if (text.includes('No space left on device')) return new RecoveryFailure('member', 'the disk is full');
  const cause = lines
    .flatMap((line) => describeLogLine(line, confidential) || [])
    .slice(0, 2)
    .join('; ');
  return new RecoveryFailure(
    cause === '' ? 'transient' : 'member',
    `mongod exited on the restored files (${status})${cause && `: ${cause}`}`,
  );
}

/** Runs `work` once startup has finished, and shuts down cleanly. Any other outcome kills the process. */
export async function withMongod<T>(
  context: RecoveryContext,
  mode: Mode,
  work: (client: MongoClient) => Promise<T>,
): Promise<T> {
  const { directory, signal } = context;
  signal.throwIfAborted();
  const log = join(directory, 'mongod.log');
  writeFileSync(configPathOf(directory), JSON.stringify(configOf(context, mode)), { mode: PRIVATE });
  const wrapper = existsSync(SETPRIV) ? [SETPRIV, '--pdeathsig=KILL', '--'] : [];
  const [program = '', ...args] = [...wrapper, context.mongod, '--config', configPathOf(directory)];
  const kills = oomKills('cgroup');
  const output = openSync(log, 'w', PRIVATE);
  const child = spawn(program, [...args, '--dbpath', dataPathOf(context)], {
    cwd: directory,
    stdio: ['ignore', output, output],
    env: processEnvironment(context.environment),
  });
  closeSync(output);
  let running = true;
  const gone = new AbortController();
  const exited = new Promise<number | string | null>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('exit', (code, killedBy) => resolve(code ?? killedBy));
  }).finally(() => {
    running = false;
    gone.abort(new Error('mongod has exited'));
  });
  const kill = (): void => void child.kill('SIGKILL');
  signal.addEventListener('abort', kill);
  const direct = join(directory, SOCKET);
  const socket = Buffer.byteLength(direct) > MAX_SOCKET_PATH ? `/proc/${child.pid}/cwd/${SOCKET}` : direct;
  const client = new MongoClient(`mongodb://${encodeURIComponent(socket)}`, {
    directConnection: true,
    serverMonitoringMode: 'poll',
    retryReads: false,
    retryWrites: false,
  });
  let confidential = false;
  try {
    // The job's watch should end it first. Otherwise, the kernel should prefer it to the member.
    await writeFile(`/proc/${child.pid}/oom_score_adj`, '1000').catch(() => {});
    while (running && !signal.aborted && !(await accepts(socket))) await sleep(POLL);
    const ended = AbortSignal.any([signal, gone.signal]);
    ended.throwIfAborted();
    await abortable(client.db('admin').command({ ping: 1 }), ended);
    confidential = mode.confidential === true;
    const result = await abortable(work(client), ended);
    dropClient(client);
    child.kill('SIGTERM');
    const status = await abortable(bounded(systemClock, exited, SHUTDOWN_LIMIT), signal);
    if (status !== 0) throw new Error('mongod did not shut down cleanly');
    return result;
  } catch (error) {
    signal.throwIfAborted();
    // A crash closes the connections before the process has ended.
    if (running && /^Mongo(Network|ServerSelection)/.test((error as Error).name))
      await Promise.race([exited, sleep(100 * POLL)]);
    if (running) throw error;
    throw exitFailure(readTail(log, MIB), await exited, confidential, oomKills('cgroup') > kills);
  } finally {
    signal.removeEventListener('abort', kill);
    kill();
    // Closing a client whose server has just been killed may never end.
    dropClient(client);
    await bounded(systemClock, exited, KILL_LIMIT).catch(() => {});
  }
}
