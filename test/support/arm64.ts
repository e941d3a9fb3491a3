/**
 * Belay's arm64 package under qemu-user. Each process gets its own user and mount namespace, with the package and Debian's arm64 libraries
 * laid over /usr, and with its own binfmt_misc, which needs Linux 6.7. The machine's handlers stay as they are.
 */
import fs from 'node:fs';
import path from 'node:path';
import pkg from '../../package.json' with { type: 'json' };
import { installOnce, run, unpackFromDebian } from './kubernetes/tools.ts';
import { ROOT } from './stack.ts';

const LIBRARIES = ['libc6', 'libstdc++6', 'libgcc-s1', 'libatomic1'].map((name) => `${name}-arm64-cross`);
/** Matches `e_machine` of an ELF file, and the magic number before it. */
const HANDLER = String.raw`:arm64:M::\x7fELF${'\\x00'.repeat(14)}\xb7\x00:\xff\xff\xff\xff${'\\x00'.repeat(14)}\xff\xff`;

/** Builds and unpacks the package in `cwd`. Returns a program that runs the installed `belay`. */
export async function installArmPackage(cwd: string): Promise<string> {
  const tools = await unpackFromDebian('arm64', [
    'qemu-user',
    'libcapstone4',
    'liburing2',
    'libnuma1',
    'libglib2.0-0',
    ...LIBRARIES,
  ]);
  await run('flock', ['package.json', 'npm', 'run', 'package', '--', '--arch=arm64', '--out', cwd], {
    cwd: ROOT,
  });
  await run('dpkg-deb', ['--extract', `belay_${pkg.version}-1_arm64.deb`, 'root'], { cwd });
  const lib = path.join(cwd, 'root/usr/lib');
  fs.symlinkSync(`${tools}/usr/aarch64-linux-gnu/lib`, `${lib}/aarch64-linux-gnu`);
  fs.symlinkSync('aarch64-linux-gnu/ld-linux-aarch64.so.1', `${lib}/ld-linux-aarch64.so.1`);
  const inside = [
    `mount -t overlay overlay -o lowerdir=${cwd}/root/usr:/usr:${tools}/usr /usr`,
    `mount -t binfmt_misc binfmt_misc ${cwd}/binfmt`,
    `printf %s '${HANDLER}:/usr/bin/qemu-aarch64:' >${cwd}/binfmt/register`,
    'exec /usr/bin/belay "$@"',
  ];
  fs.mkdirSync(path.join(cwd, 'binfmt'));
  fs.writeFileSync(path.join(cwd, 'inside.sh'), inside.join('\n'));
  const script = `#!/bin/sh\nexec unshare --map-root-user --mount sh -e ${cwd}/inside.sh "$@"\n`;
  fs.writeFileSync(path.join(cwd, 'belay'), script, { mode: 0o755 });
  return path.join(cwd, 'belay');
}

/** Returns the path of restic, built with Go for arm64. */
export async function armRestic(version: string): Promise<string> {
  const directory = await installOnce(`restic-${version}-arm64`, async (gopath) => {
    const modules = (await run('go', ['env', 'GOMODCACHE'])).trim();
    const env = [`GOPATH=${gopath}`, `GOMODCACHE=${modules}`, 'GOARCH=arm64', 'CGO_ENABLED=0'];
    await run('env', [...env, 'go', 'install', `github.com/restic/restic/cmd/restic@v${version}`]);
  });
  return path.join(directory, 'bin/linux_arm64/restic');
}
