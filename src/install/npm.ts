/** Installs the packages of a lock file. npm verifies their checksums and runs none of their scripts. */
import { execFile } from 'node:child_process';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { HOUR, MIB } from '../base/units.ts';
import type { Source } from './source.ts';

const ARGUMENTS = [
  'ci',
  '--prefix=.',
  '--global=false',
  '--ignore-scripts',
  '--omit=optional',
  '--no-bin-links',
  '--no-audit',
  '--no-fund',
  '--no-update-notifier',
  '--loglevel=error',
  '--cache=.cache',
];

export function npmSource(version: string, lockFile: string, own: NodeJS.ProcessEnv): Source {
  return {
    name: 'npm',
    maxAge: HOUR,
    versions: async () => [version],
    install: async ({ target, signal, progress }) => {
      const lock = await readFile(lockFile, 'utf8');
      await mkdir(target);
      await writeFile(join(target, 'package-lock.json'), lock);
      await writeFile(join(target, 'package.json'), JSON.stringify(JSON.parse(lock).packages['']));
      progress('fetching with npm, which takes about a minute');
      await npm(target, own, signal);
      await rm(join(target, '.cache'), { recursive: true, force: true });
    },
  };
}

function npm(cwd: string, own: NodeJS.ProcessEnv, signal: AbortSignal): Promise<void> {
  // Belay's own variables can hold tokens and passwords.
  const env = Object.fromEntries(Object.entries(own).filter(([key]) => !key.startsWith('BELAY_')));
  env['PATH'] = [own['PATH'], dirname(process.execPath)].filter(Boolean).join(delimiter);
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const child = execFile('npm', ARGUMENTS, { cwd, env, maxBuffer: 16 * MIB }, (error, _out, stderr) => {
      signal.removeEventListener('abort', stop);
      if (error === null) return resolve();
      const output = stderr
        .replace(/\w+:\/\/\S+/g, '<url>')
        .replace(/(\s|npm error)+/g, ' ')
        .trim()
        .slice(0, 300);
      reject(
        new Error(error.code === 'ENOENT' ? 'no npm on PATH' : `npm ci failed: ${output || error.signal}`),
      );
    });
    // Not execFile's `signal` option, which reports the abort before npm has stopped writing.
    const stop = (): boolean => child.kill('SIGKILL');
    signal.addEventListener('abort', stop);
  });
}
