/** Released versions, extracted from git history and installed from their own lock files. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { MONGODB_8 } from './mongodb.ts';
import { ROOT } from './stack.ts';

const COMMITS = {
  '0.1.0': '887da1a527767221f4154f7f66ef640f9f217fc9',
  '0.2.0': 'dca3b7f9773080a320948cdf455bb02b70a41b3b',
  // The second build that reports 0.2.0.
  '0.2.0-d9a6a3c': 'd9a6a3cb2938ec61f3563cc4503934e60e672f2a',
  '0.3.0': '1753711de32be33d811ba0a247c71aa7e55c9977',
  '0.4.0': '680548149a293cf4b4cb92cd3c647b7306c60714',
  '0.5.0': '71d2590eca441af4f20dbba5d0a58fd7ad9169bd',
  '0.6.0': '648954b38983828dbe401f308426e3d797229ca3',
  '0.7.0': '8be3dc302647c57db719d67e5e2fb9b004729ab7',
  '0.8.0': 'ef6d1170f1114008f1eec68e38dba069995fd54b',
};
export type Release = keyof typeof COMMITS;
export const RELEASES = Object.keys(COMMITS) as readonly Release[];
/** The release whose agents and documented interfaces this one works with. */
export const PREVIOUS_RELEASE: Release = '0.8.0';
/** The first release with a Helm chart, whose CRDs and pod volumes are the oldest. */
export const FIRST_CHART: Release = '0.2.0';

const CACHE = path.join(
  process.env['XDG_CACHE_HOME'] ?? path.join(os.homedir(), '.cache'),
  'belay',
  'releases',
);
const run = promisify(execFile);

/** Returns the path of the release's `belay`. The installation is cached between runs. */
export async function installRelease(release: Release): Promise<string> {
  const commit = COMMITS[release];
  const directory = path.join(CACHE, `${commit}-${MONGODB_8}`);
  const executable = path.join(directory, 'bin/belay');
  if (existsSync(executable)) return executable;
  await mkdir(CACHE, { recursive: true });
  const cwd = await mkdtemp(`${directory}.`);
  try {
    await run('git', ['archive', '--output', path.join(cwd, 'source.tar'), commit], { cwd: ROOT }).catch(
      (cause: unknown) => {
        throw new Error(`commit ${commit} is not in this clone; run git fetch --unshallow`, { cause });
      },
    );
    await run('tar', ['-xf', 'source.tar'], { cwd });
    await run('npm', ['ci', '--omit=dev', '--prefer-offline', '--prefix', cwd], { cwd });
    if (release === '0.1.0') await addCommunityBuild(path.join(cwd, 'src/model/catalog.ts'));
    await rename(cwd, directory).catch((failure: unknown) => {
      // A concurrent run may have finished first.
      if (!existsSync(executable)) throw failure;
    });
  } finally {
    await rm(cwd, { recursive: true, force: true });
  }
  return executable;
}

/** Loads a source file of a release, with that release's dependencies. The caller states its exports. */
export async function releasedModule<T>(release: Release, file: string): Promise<T> {
  return createRequire(await installRelease(release))(`../${file}`);
}

/** The only change to a release: the catalog of 0.1.0 lists no MongoDB Community version. */
async function addCommunityBuild(file: string): Promise<void> {
  const source = await readFile(file, 'utf8');
  await writeFile(file, source.replace("build('8.0.29-13'),", `$& build('${MONGODB_8}'),`));
}
