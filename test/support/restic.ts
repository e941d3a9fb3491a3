/** Real restic for the tests that need it. The first use installs it from conda-forge. */
import { obtainRestic, type ResticBuild, resticInstaller } from '../../src/install/restic.ts';

const installer = resticInstaller({ installSources: 'mirror,conda' }, process.env);

export const resticBuild = (): Promise<ResticBuild> =>
  obtainRestic(installer, '', (message) => process.stderr.write(`${message}\n`));

/** The variables with which an agent finds restic. */
export async function resticEnvironment(): Promise<Record<string, string>> {
  await resticBuild();
  return { BELAY_RESTIC_DIR: String(installer.directories[0]), AWS_EC2_METADATA_DISABLED: 'true' };
}
