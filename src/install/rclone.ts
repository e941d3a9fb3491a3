/** rclone reaches Azure Blob Storage, Google Cloud Storage and SFTP servers. */
import { existsSync } from 'node:fs';
import type { Installer } from './installer.ts';
import { Tool } from './tool.ts';

export const RCLONE: Tool = new Tool({
  name: 'rclone',
  pinned: '1.73.3',
  others: { oldest: '1.73.0' },
  cacheVariable: 'BELAY_RCLONE_DIR',
  releases: 'https://github.com/rclone/rclone/releases/download',
  goPackage: 'github.com/rclone/rclone',
  fileName: /^rclone-v([\d.]+)-linux-(?:amd64|arm64)\.zip$/,
  // A build from source adds "-DEV".
  versionLine: /^rclone v?([\d.]+)/,
});

export const rcloneInstaller: Tool['installer'] = RCLONE.installer;

let chosen: { readonly installer: Installer; readonly searchPath: string; executable?: string } | undefined;

/** Sets where this process gets rclone, which any access to a storage may need. The default follows the environment. */
export function useRclone(installer: Installer, searchPath: string): void {
  chosen = { installer, searchPath };
}

export async function rcloneExecutable(): Promise<string> {
  chosen ??= { installer: rcloneInstaller({}, process.env), searchPath: process.env['PATH'] ?? '' };
  const own = chosen;
  if (own.executable === undefined || !existsSync(own.executable))
    own.executable = (await RCLONE.obtain(own.installer, own.searchPath)).executable;
  return own.executable;
}
