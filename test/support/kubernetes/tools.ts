/** Installs the programs of the test cluster into the cache, from conda-forge and Debian. */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { HOUR } from '../../../src/base/units.ts';
import { lockVersion } from '../../../src/install/cache.ts';
import { cacheDirectory } from '../../../src/install/settings.ts';

export const TOOLS: string = path.join(cacheDirectory(process.env), 'test-kubernetes');

const CONDA = [
  ...['server', 'node', 'client'].map((part) => `kubernetes-${part}=1.34.3`),
  ...['etcd=3.4.16', 'kubernetes-helm=4.2.0', 'coredns=1.8.4'],
];
const DEBIAN = ['containerd', 'runc', 'containernetworking-plugins', 'busybox-static', 'tini'];

/** Returns the standard output. The error of a failed command includes its standard error. */
export function run(
  command: string,
  args: readonly string[],
  { input, cwd }: { readonly input?: string | undefined; readonly cwd?: string } = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(command, args, { cwd, maxBuffer: 2 ** 28 }, (error, stdout) =>
      error === null ? resolve(stdout) : reject(error),
    );
    // The exit code reports a command that ends before it has read its input.
    child.stdin?.on('error', () => {}).end(input);
  });
}

/** Returns the directory that `install` has created. Concurrent runs wait for the first. */
export async function installOnce(
  name: string,
  install: (directory: string) => Promise<unknown>,
): Promise<string> {
  const directory = path.join(TOOLS, name);
  const marker = path.join(directory, '.complete');
  if (existsSync(marker)) return directory;
  const unlock = await lockVersion(TOOLS, {
    version: name,
    signal: AbortSignal.timeout(HOUR),
    progress() {},
  });
  try {
    if (existsSync(marker)) return directory;
    rmSync(directory, { recursive: true, force: true });
    await install(directory);
    writeFileSync(marker, '');
    return directory;
  } finally {
    unlock();
  }
}

/** Returns the directory of an environment with these packages of conda-forge. */
export const installFromConda = (name: string, packages: readonly string[] = [name]): Promise<string> =>
  installOnce(name, (prefix) =>
    run('micromamba', [
      'create',
      '-qy',
      '-p',
      prefix,
      '--override-channels',
      '-c',
      'conda-forge',
      ...packages,
    ]),
  );

/** Returns the directory with the files of these packages. Installing them would start their services on the machine. */
export const unpackFromDebian = (name: string, packages: readonly string[]): Promise<string> =>
  installOnce(name, async (cwd) => {
    mkdirSync(cwd);
    await run('apt-get', ['update', '-qq']);
    await run('apt-get', ['download', ...packages], { cwd });
    for (const file of readdirSync(cwd)) await run('dpkg', ['-x', file, '.'], { cwd });
  });

/** Includes the shell and the init process of the images. */
export const installContainerd = (): Promise<string> => unpackFromDebian('debian', DEBIAN);

export const installKubernetes = (): Promise<string> => installFromConda('conda', CONDA);

export async function installTools(): Promise<void> {
  await Promise.all([installKubernetes(), installContainerd()]);
}
