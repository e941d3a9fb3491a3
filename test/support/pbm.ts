/** Real PBM for the tests that need it. The first use builds it with Go, which takes a few minutes; later uses find it cached. */
import { delimiter } from 'node:path';
import { findPbm, type PbmBuild, pbmInstaller } from '../../src/install/pbm/installer.ts';
import { resticEnvironment } from './restic.ts';

const installer = pbmInstaller({ installSources: 'mirror,go' }, process.env);

const TESTED_PBM = '2.11.0';
/** Another release for every agent of a test run, such as 2.9.1. */
const chosen = process.env['BELAY_TEST_PBM'] || undefined;

/** Runs a test of snapshots with a recovery window, and with agents that cannot install PBM. */
export const usesArchive = (): boolean => process.env['BELAY_TEST_ARCHIVE'] === '1';

export async function pbmBuild(version: string = chosen ?? TESTED_PBM): Promise<PbmBuild> {
  const root = await installer.install(version, (message) => process.stderr.write(`${message}\n`));
  return (await findPbm(installer, root))!;
}

/** The variables with which an agent finds PBM and restic. Without a version, it takes the cached release for its MongoDB series. */
export async function pbmEnvironment(version: string | undefined = chosen): Promise<Record<string, string>> {
  if (usesArchive()) return resticEnvironment();
  const { directory } = await pbmBuild(version);
  return {
    ...(await resticEnvironment()),
    BELAY_PBM_DIR: String(installer.directories[0]),
    ...(version && { PATH: [directory, process.env['PATH']].join(delimiter) }),
  };
}
