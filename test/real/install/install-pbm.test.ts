/** Installs real PBM executables from an archive with the vendor's layout, served on loopback. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { create } from 'tar';
import { expect, onTestFinished, test } from 'vitest';
import { Installer } from '../../../src/install/installer.ts';
import {
  findPbm,
  installPbm,
  PBM,
  pbmInstaller,
  pbmVendorSource,
} from '../../../src/install/pbm/installer.ts';
import { scratch } from '../../support/agent/scratch.ts';
import { checksumLine, startSite } from '../../support/agent/site.ts';
import { pbmBuild } from '../../support/pbm.ts';
import { ROOT } from '../../support/stack.ts';

test('A1.2 PBM is found on PATH, and installed from the vendor or a mirror', {
  timeout: 1_200_000,
}, async () => {
  const { directory, version } = await pbmBuild();
  const [folder, site] = [scratch(), await startSite()];
  onTestFinished(() => {
    site.close();
    folder.remove();
  });
  const off = pbmInstaller({ installSources: 'none' }, { BELAY_PBM_DIR: folder.path });
  expect(await findPbm(off, directory)).toEqual({ directory, version });
  await expect(installPbm(off, () => {})).rejects.toThrow('no source offers PBM; installation is turned off');

  const release = `percona-backup-mongodb-${version}`;
  const name = `${release}-${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}.tar.gz`;
  const base = `/percona-backup-mongodb/${release}/binary/tarball`;
  const archive = await buffer(
    create({ cwd: directory, prefix: release, gzip: { level: 0 } }, ['pbm', 'pbm-agent']),
  );
  const checksum = checksumLine(name, archive);
  site.files
    .set(`${base}/${name}`, archive)
    .set(`${base}/${name}.sha256sum`, checksum)
    .set(`${base}/SHA256SUMS`, checksum);
  await installPbm(new Installer(PBM, [folder.path], [pbmVendorSource(site.url, [version])]), () => {});
  expect(await findPbm(off, '')).toEqual({ directory: join(folder.path, version), version });

  const cache = join(folder.path, 'mirrored');
  const env = {
    ...process.env,
    BELAY_PBM_DIR: cache,
    BELAY_INSTALL_SOURCES: 'mirror',
    BELAY_INSTALL_MIRROR: site.url + base,
  };
  const { stdout } = await promisify(execFile)(join(ROOT, 'bin/belay'), ['install', 'pbm'], { env });
  expect(stdout.trim()).toBe(join(cache, version));
});
