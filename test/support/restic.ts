/** Real restic for the tests that need it. The first use builds the pinned release with Go, and gets the earlier one from conda-forge. */
import { join } from 'node:path';
import { obtainRestic, type ResticBuild, resticInstaller } from '../../src/install/restic.ts';
import { cacheDirectory } from '../../src/install/settings.ts';

/** The agents of earlier releases prefer it, so the tests of upgrades continue its repositories. */
const EARLIER = '0.18.1';
const PINNED = '0.20.0';

/** An agent takes the best release in its cache, so the earlier one alone needs a cache of its own. */
const usesEarlier = process.env['BELAY_TEST_RESTIC'] === EARLIER;
const env = usesEarlier
  ? { ...process.env, BELAY_RESTIC_DIR: join(cacheDirectory(process.env), `restic-${EARLIER}`) }
  : process.env;
const installer = resticInstaller({ installSources: 'mirror,go,conda' }, env);

const progress = (message: string): void => void process.stderr.write(`${message}\n`);
let installed: Promise<unknown> | undefined;

export async function resticBuild(): Promise<ResticBuild> {
  const versions = usesEarlier ? [EARLIER] : [EARLIER, PINNED];
  installed ??= Promise.all(versions.map((version) => installer.install(version, progress)));
  await installed;
  return obtainRestic(installer, '', progress);
}

/** The variables with which an agent finds restic. */
export async function resticEnvironment(): Promise<Record<string, string>> {
  await resticBuild();
  return { BELAY_RESTIC_DIR: String(installer.directories[0]), AWS_EC2_METADATA_DISABLED: 'true' };
}
