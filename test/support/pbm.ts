/** Real PBM for the tests that need it. The first use builds it with Go, which takes a few minutes; later uses find it cached. */
import { findPbm, installPbm, type PbmBuild, pbmInstaller } from '../../src/agent/install/pbm.ts';
import { resticEnvironment } from './restic.ts';

const installer = pbmInstaller({ installSources: 'mirror,go' }, process.env);

export const pbmBuild = async (): Promise<PbmBuild> =>
  (await findPbm(installer, '')) ?? installPbm(installer, (message) => process.stderr.write(`${message}\n`));

/** The variables with which an agent finds PBM and restic. */
export async function pbmEnvironment(): Promise<Record<string, string>> {
  await pbmBuild();
  return {
    ...(await resticEnvironment()),
    BELAY_PBM_DIR: String(installer.directories[0]),
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}
