/** conda-forge, through a client on PATH. The client verifies the packages' checksums. */
import { existsSync, mkdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { HOUR } from '../base/units.ts';
import { isWritable } from './cache.ts';
import { runClient, type Source, withoutOwnVariables } from './source.ts';

const CLIENTS = ['micromamba', 'mamba', 'conda'];
const CHANNEL = ['--override-channels', '--channel', 'conda-forge'];

/** `spareHome` holds the client's own cache when the user has no writable home directory. */
export function condaSource(name: string, own: NodeJS.ProcessEnv, spareHome: string): Source {
  const search = async (env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<readonly string[]> => {
    const found = JSON.parse(await run(['search', ...CHANNEL, '--json', name], env, spareHome, signal));
    // mamba and conda print different documents.
    const packages: readonly { readonly version: string }[] = found.result?.pkgs ?? found[name] ?? [];
    if (packages.length === 0)
      throw new Error(`conda-forge is unreachable or has no ${name} for this platform`);
    return packages.map(({ version }) => version);
  };
  return {
    name: 'conda',
    maxAge: 6 * HOUR,
    versions: (signal) => withCache(own, 'search', (env) => search(env, signal)),
    install: ({ version, target, signal, progress }) =>
      withCache(own, version, async (env) => {
        progress('searching conda-forge');
        // A conda version cannot contain a hyphen.
        if (version.includes('-') || !(await search(env, signal)).includes(version))
          throw new Error(`conda-forge has no ${name} ${version}`);
        progress('fetching from conda-forge');
        const create = ['create', '--yes', '--quiet', '--prefix', target, ...CHANNEL, `${name}==${version}`];
        await run(create, env, spareHome, signal);
      }),
  };
}

/**
 * In a container whose home is the temporary directory, the client's cache would grow on the node's disk, so it lasts for one
 * task. Its name is fixed, so that the next attempt removes what a killed container has left.
 */
async function withCache<T>(
  env: NodeJS.ProcessEnv,
  task: string,
  work: (env: NodeJS.ProcessEnv) => Promise<T>,
): Promise<T> {
  const temporary = env['TMPDIR'] || tmpdir();
  if (env['HOME'] !== temporary) return work(env);
  const cache = join(temporary, `belay-conda-${task}`);
  try {
    return await work({ CONDA_PKGS_DIRS: cache, ...env, XDG_CACHE_HOME: cache });
  } finally {
    await rm(cache, { recursive: true, force: true, maxRetries: 3 });
  }
}

async function run(
  args: readonly string[],
  own: NodeJS.ProcessEnv,
  spareHome: string,
  signal: AbortSignal,
): Promise<string> {
  const folders = (own['PATH'] ?? '').split(delimiter).filter((folder) => folder !== '');
  const client = CLIENTS.find((name) => folders.some((folder) => existsSync(join(folder, name))));
  if (client === undefined) throw new Error('no micromamba, mamba or conda on PATH');
  const env = withoutOwnVariables(own);
  if (!env['HOME'] || !isWritable(env['HOME'])) {
    mkdirSync(spareHome, { recursive: true });
    env['HOME'] = spareHome;
  }
  const { error, stdout, stderr } = await runClient(client, args, { env, signal });
  if (error === null) return stdout;
  throw new Error(
    `${client} ${args[0]} failed: ${causeOf(stderr || stdout) || (error.signal ?? error.code)}`,
  );
}

/** With `--json`, mamba prints its log as a document. Its errors end with general advice, which would displace the cause. */
export function causeOf(output: string): string {
  const logged = /"level": "critical",.*?"message": "((?:[^"\\]|\\.)*)"/s.exec(output)?.[1];
  return (logged?.replaceAll('\\n', ' ') ?? output)
    .replace(/If you run into this error repeatedly.*/s, '')
    .replace(/\[?\w+:\/\/\S+/g, '<url>')
    .replace(/\s+/g, ' ')
    .trim()
    .slice(-300);
}
