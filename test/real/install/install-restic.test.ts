/** Installs real restic and rclone from a release with the vendor's layout, served on loopback. */
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { Installer } from '../../../src/install/installer.ts';
import { OWN_PROCESSOR } from '../../../src/install/processor.ts';
import { rcloneExecutable } from '../../../src/install/rclone.ts';
import { obtainRestic, RESTIC, resticInstaller } from '../../../src/install/restic.ts';
import { scratch } from '../../support/agent/scratch.ts';
import { checksumLine, startSite } from '../../support/agent/site.ts';
import { installRclone } from '../../support/remoteStorages.ts';
import { resticBuild } from '../../support/restic.ts';
import { ROOT } from '../../support/stack.ts';

test('restic is found on PATH, and installed from the vendor or a mirror', async () => {
  const build = await resticBuild();
  const { version } = build;
  const [folder, site] = [scratch(), await startSite()];
  onTestFinished(() => {
    site.close();
    folder.remove();
  });
  const off = resticInstaller({ installSources: 'none' }, { BELAY_RESTIC_DIR: folder.path });
  expect(await obtainRestic(off, dirname(build.executable))).toEqual(build);
  await expect(obtainRestic(off, '')).rejects.toThrow('no source offers restic; installation is turned off');

  const archive = execFileSync('bzip2', ['-1', '--stdout', build.executable], { maxBuffer: 2 ** 28 });
  const files = ['darwin_arm64', 'linux_amd64', 'linux_arm64'].map((os) => `restic_${version}_${os}.bz2`);
  for (const file of files) site.files.set(`/v${version}/${file}`, archive);
  site.files.set(`/v${version}/SHA256SUMS`, files.map((file) => checksumLine(file, archive)).join(''));
  await obtainRestic(new Installer(RESTIC, [folder.path], [RESTIC.vendorSource(site.url)]), '');
  expect(await obtainRestic(off, '')).toEqual({
    executable: join(folder.path, version, 'bin/restic'),
    version,
  });

  const cache = join(folder.path, 'mirrored');
  const env = {
    ...process.env,
    BELAY_RESTIC_DIR: cache,
    BELAY_INSTALL_SOURCES: 'mirror',
    BELAY_INSTALL_MIRROR: `${site.url}/v${version}`,
  };
  const { stdout } = await promisify(execFile)(join(ROOT, 'bin/belay'), ['install', 'restic'], { env });
  expect(stdout.trim()).toBe(join(cache, version, 'bin'));
});

test("rclone is installed from an archive with the vendor's layout", async () => {
  await installRclone();
  const folder = scratch();
  onTestFinished(() => folder.remove());
  const [cwd, name] = [folder.path, `rclone-v1.73.3-linux-${OWN_PROCESSOR.go}`];
  mkdirSync(join(cwd, name));
  symlinkSync(await rcloneExecutable(), join(cwd, name, 'rclone'));
  execFileSync('zip', ['-0r', `${name}.zip`, name], { cwd });
  const env = { ...process.env, BELAY_RCLONE_DIR: cwd, BELAY_INSTALL_SOURCES: 'none' };
  const { stdout } = await promisify(execFile)(
    join(ROOT, 'bin/belay'),
    ['install', 'rclone', '--archive', `${name}.zip`],
    { cwd, env },
  );
  expect(stdout.trim()).toBe(join(cwd, '1.73.3/bin'));
});
