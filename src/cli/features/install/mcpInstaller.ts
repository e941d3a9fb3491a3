/** Installs mongodb-mcp-server on the machine of a control plane. */

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { MINUTE } from '../../../base/units.ts';
import { Installer } from '../../../install/installer.ts';
import { npmSource } from '../../../install/npm.ts';
import { chooseSources, directoriesFor, type InstallFlags } from '../../../install/settings.ts';
import type { Software } from '../../../install/source.ts';
import { MCP_ENTRY, MCP_VERSION } from '../../../server/features/mcp/installation.ts';
import { packageFile } from '../../packageFile.ts';

const LOCK_FILE = packageFile('packaging/mcp/lock.json');

const MCP_SERVER: Software = {
  name: 'mongodb-mcp-server',
  supports: (version) => version === MCP_VERSION,
  verify: async (directory, version) => {
    const options = { timeout: 2 * MINUTE, env: { HOME: directory } };
    const { stdout } = await promisify(execFile)(
      process.execPath,
      [join(directory, MCP_ENTRY), '--version'],
      options,
    ).catch(({ stderr, signal, code }) => {
      throw new Error(`it does not run: ${/^\w*Error.*/m.exec(stderr)?.[0] ?? signal ?? code}`);
    });
    if (stdout.trim() !== version) throw new Error(`it has version ${stdout.trim()}, not ${version}`);
  },
};

const versionOf = (file: string): string | undefined =>
  /^mongodb-mcp-server-(\d+\.\d+\.\d+)\.(?:tgz|tar|tar\.gz)$/.exec(file)?.[1];

/** When the cache is not writable, the build goes below `dataDir`. Throws `Usage` for invalid settings. */
export function mcpInstaller(flags: InstallFlags, env: NodeJS.ProcessEnv, dataDir?: string): Installer {
  const { directories } = directoriesFor('mcp', 'BELAY_MCP_DIR', env, dataDir);
  const npm = [npmSource(MCP_VERSION, LOCK_FILE, env)];
  return new Installer(MCP_SERVER, directories, chooseSources(flags, env, versionOf, { npm }));
}
