/** Installs the packages of a lock file. npm verifies their checksums and runs none of their scripts. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { delimiter, dirname, join } from 'node:path';
import { HOUR } from '../base/units.ts';
import { runClient, type Source, withoutOwnVariables } from './source.ts';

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

async function npm(cwd: string, own: NodeJS.ProcessEnv, signal: AbortSignal): Promise<void> {
  const PATH = [own['PATH'], dirname(process.execPath)].filter(Boolean).join(delimiter);
  const env = { ...withoutOwnVariables(own), PATH };
  const { error, stderr } = await runClient('npm', ARGUMENTS, { cwd, env, signal });
  if (error === null) return;
  const output = stderr
    .replace(/\w+:\/\/\S+/g, '<url>')
    .replace(/(\s|npm error)+/g, ' ')
    .trim()
    .slice(0, 300);
  throw new Error(error.code === 'ENOENT' ? 'no npm on PATH' : `npm ci failed: ${output || error.signal}`);
}
