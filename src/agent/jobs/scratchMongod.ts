/** A temporary mongod on the restored files. It listens only on a Unix socket in the job's private directory. */

import { spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { MIB, type Millis } from '../../base/units.ts';
import { abortable, bounded, systemClock } from '../../system/clock.ts';
import { processEnvironment } from '../../system/environment.ts';
import { PRIVATE, readTail } from '../../system/files.ts';
import { oomKills } from '../../system/memory.ts';
import { findByConfig } from '../../system/procfs.ts';
import { processActivity } from '../../system/progress.ts';
import { dropClient } from '../core/database/mongo.ts';
import { signal as sendSignal } from '../core/process/launch.ts';
import type { MongodContext } from './context.ts';
import { KILL_LIMIT } from './limits.ts';
import { requireOwnFiles } from './ownFiles.ts';
import { configOf, LOG_FILE, type Mode, noteMissingParameter, OWN_ADDRESS } from './scratchConfig.ts';
import { exitFailure, lastLogLines, refusedParameter } from './scratchLog.ts';

const SETPRIV = '/usr/bin/setpriv';
const MAX_SOCKET_PATH = 100;
const POLL: Millis = 25;

export const dataPathOf = ({ directory }: Pick<MongodContext, 'directory'>): string =>
  join(directory, 'data');
const configPathOf = (directory: string): string => join(directory, 'scratch.conf');
export const logPathOf = ({ directory }: MongodContext): string => join(directory, LOG_FILE);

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

/**
 * Runs `work` once startup has finished, and shuts down cleanly. Any other outcome kills the process. If the build refuses a
 * server parameter, which it does before it opens a file, it is started again without that one.
 */
export async function withMongod<T>(
  context: MongodContext,
  mode: Mode,
  work: (client: MongoClient) => Promise<T>,
): Promise<T> {
  const { directory, signal } = context;
  const dataPath = mode.dataPath ?? dataPathOf(context);
  if (!mode.isMemberData) await requireOwnFiles(dataPath);
  signal.throwIfAborted();
  const log = logPathOf(context);
  const config = configOf(context, mode);
  writeFileSync(configPathOf(directory), JSON.stringify(config), { mode: PRIVATE });
  const wrapper = existsSync(SETPRIV) ? [SETPRIV, '--pdeathsig=KILL', '--'] : [];
  const [program = '', ...args] = [...wrapper, context.mongod, '--config', configPathOf(directory)];
  const kills = oomKills('cgroup');
  const output = openSync(log, 'w', PRIVATE);
  const child = spawn(program, [...args, '--dbpath', dataPath, ...(mode.restore ? ['--restore'] : [])], {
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
  const direct = join(directory, OWN_ADDRESS);
  const socket =
    Buffer.byteLength(direct) > MAX_SOCKET_PATH ? join(`/proc/${child.pid}/cwd`, OWN_ADDRESS) : direct;
  const client = new MongoClient(`mongodb://${encodeURIComponent(socket)}`, {
    directConnection: true,
    serverMonitoringMode: 'poll',
    retryReads: false,
    retryWrites: false,
  });
  let hasStarted = false;
  const activity = processActivity(child.pid ?? 0);
  context.measures.add(activity);
  try {
    // The job's watch should end it first. Otherwise, the kernel should prefer it to the member.
    await writeFile(`/proc/${child.pid}/oom_score_adj`, '1000').catch(() => {});
    while (running && !signal.aborted && !(await accepts(socket))) await sleep(POLL);
    const ended = AbortSignal.any([signal, gone.signal]);
    ended.throwIfAborted();
    await abortable(client.db('admin').command({ ping: 1 }), ended);
    hasStarted = true;
    const result = await abortable(work(client), ended);
    dropClient(client);
    child.kill('SIGTERM');
    const status = await abortable(exited, signal);
    if (status !== 0) throw new Error('mongod did not shut down cleanly');
    return result;
  } catch (error) {
    signal.throwIfAborted();
    // A crash closes the connections before the process has ended.
    if (running && /^Mongo(Network|ServerSelection)/.test((error as Error).name))
      await Promise.race([exited, sleep(100 * POLL)]);
    if (running) throw error;
    const text = readTail(log, MIB);
    const refused = hasStarted ? undefined : refusedParameter(text, Object.keys(config.setParameter));
    if (refused !== undefined) {
      noteMissingParameter(context, refused);
      return await withMongod(context, mode, work);
    }
    const confidential = hasStarted && mode.confidential === true;
    context.logExit?.(lastLogLines(text, confidential));
    throw exitFailure(text, await exited, confidential, oomKills('cgroup') > kills);
  } finally {
    context.measures.delete(activity);
    signal.removeEventListener('abort', kill);
    kill();
    // Closing a client whose server has just been killed may never end.
    dropClient(client);
    await bounded(systemClock, exited, KILL_LIMIT).catch(() => {});
  }
}
