import { existsSync } from 'node:fs';
import { PUBLIC, readJson, readTail, removeQuietly, writeJson } from '../../system/files.ts';
import { findByConfig, identify, isAlive } from '../../system/procfs.ts';
import { oomKills } from '../host/memory.ts';
import type { ServicePaths } from '../layout.ts';
import { LOG_TAIL } from '../limits.ts';
import { launch, signal } from './launch.ts';
import type { ProcessControl, RunRecord } from './supervisor.ts';

/** Controls a member's mongod or mongos on this host. */
export function localProcess(serviceId: string, paths: ServicePaths): ProcessControl {
  const { run, config, log, output } = paths;
  return {
    readRecord: () => readJson(run) as RunRecord | null,
    // No fsync: a power cut that loses the record also ends the process.
    writeRecord: (record) => writeJson(run, record, PUBLIC, 'nothing'),
    removeRecord: () => removeQuietly(run),
    launch: (executable, { environment, limits }, on) => {
      const unit = `belay-member-${serviceId}`;
      const kills = oomKills();
      const child = launch({ executable, args: ['--config', config], output, environment, limits, unit });
      child.once('error', on.error);
      if (child.pid === undefined) return null;
      child.once('exit', (code, name) =>
        on.exit({
          code,
          signal: name,
          ...(name === 'SIGKILL' && oomKills() > kills && { outOfMemory: true }),
        }),
      );
      return identify(child.pid) ?? { pid: child.pid, startTicks: '', bootId: '' };
    },
    isAlive,
    // The record is written before every start, so without one there is nothing to find.
    findStray: () => (existsSync(run) ? (findByConfig(new Set([config])).get(config) ?? null) : null),
    signal: (pid, name) => {
      signal(pid, name);
      // A stopped process handles SIGTERM only once it continues.
      if (name === 'SIGTERM') signal(pid, 'SIGCONT');
    },
    tail: () => ({ log: readTail(log, LOG_TAIL), output: readTail(output, LOG_TAIL) }),
  };
}
