/** The list of the programs that backups need. */
import type { Installer } from './installer.ts';
import { pbmInstaller } from './pbm/installer.ts';
import { rcloneInstaller } from './rclone.ts';
import { resticInstaller } from './restic.ts';
import type { InstallFlags } from './settings.ts';

export interface BackupInstallers {
  readonly pbm: Installer;
  readonly restic: Installer;
  /** Absent: the process's default installer is used. */
  readonly rclone?: Installer;
}

export const backupInstallers = (
  flags: InstallFlags,
  env: NodeJS.ProcessEnv,
  dataDir?: string,
): BackupInstallers => ({
  pbm: pbmInstaller(flags, env, dataDir),
  restic: resticInstaller(flags, env, dataDir),
  rclone: rcloneInstaller(flags, env, dataDir),
});
