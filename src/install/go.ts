/** Builds programs from a pinned Go module. The Go toolchain verifies the modules' checksums. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { MIB, MINUTE } from '../base/units.ts';
import { isWritable } from './cache.ts';
import { type Source, withoutOwnVariables } from './source.ts';

/** `builds` has the packages, as `path@version`, by the version that they report. `spareHome` holds Go's caches when HOME is not writable. */
export function goSource(
  builds: ReadonlyMap<string, readonly string[]>,
  own: NodeJS.ProcessEnv,
  spareHome: string,
): Source {
  const go = async (args: readonly string[], signal: AbortSignal, extra = {}): Promise<void> => {
    const HOME = own['HOME'] && isWritable(own['HOME']) ? own['HOME'] : spareHome;
    const env = { ...withoutOwnVariables(own), HOME, CGO_ENABLED: '0', ...extra };
    await promisify(execFile)('go', args, { env, signal, cwd: '/', maxBuffer: 16 * MIB }).catch((error) => {
      if (error.code === 'ENOENT') throw new Error('no go on PATH');
      const output = String(error.stderr || error.code).replace(/\w+:\/\/\S+/g, '<url>');
      throw new Error(`go ${args[0]} failed: ${output.trim().slice(-300)}`);
    });
  };
  return {
    name: 'go',
    maxAge: MINUTE,
    versions: (signal) => go(['version'], signal).then(() => [...builds.keys()]),
    install: async (job) => {
      const packages = builds.get(job.version);
      if (packages === undefined)
        throw new Error(`only ${[...builds.keys()].join(' and ')} can be built from source`);
      job.progress('building with Go, which takes a few minutes');
      await go(['install', ...packages], job.signal, { GOBIN: join(job.target, 'bin') });
    },
  };
}
