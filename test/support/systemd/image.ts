/** Builds the disk of a Debian guest with two revisions of Belay's .deb in /opt/packages, MongoDB and PBM, and no Node. */
import fs from 'node:fs';
import path from 'node:path';
import { buildPackage, stage } from '../../../scripts/package/linux.ts';
import { cacheDirectory } from '../../../src/install/settings.ts';
import { run } from '../kubernetes/tools.ts';
import { MONGODB_8, MONGODB_DIR } from '../mongodb.ts';
import { pbmBuild } from '../pbm.ts';

const CACHE = path.join(cacheDirectory(process.env), 'test-systemd');
const PACKAGES = 'systemd-sysv,dbus,libpam-systemd,kmod,nftables,iproute2,curl,ca-certificates,libatomic1';
/** The guest has no udev, so a unit that needs a device would delay the boot. */
const MASKED = ['serial-getty@.service', 'getty.target', 'timers.target', 'e2scrub_reap.service'];

/** Runs each line of the second serial port as a base64-encoded script, and answers with its status and output. */
const SHELL = `exec </dev/ttyS1 >/dev/ttyS1
stty raw -echo
echo 0
while read -r script; do
  bash -ec "$(echo "$script" | base64 -d)" </dev/null >/run/test-output 2>&1
  echo "$? $(base64 -w0 /run/test-output)"
done
`;

/** The cloud kernel has NVMe and ext4 built in, so it is only unpacked and gets no initrd. */
const KERNEL = `apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n 's/ *Depends: //p')
dpkg --fsys-tarfile linux-image-*.deb | tar -x --keep-directory-symlink
rm linux-image-*.deb
chroot . depmod $(ls lib/modules)`;

/** Cached between runs, until the packages change. */
export async function debianRoot(name: string, packages: string, finish = ''): Promise<string> {
  const root = path.join(CACHE, name);
  const marker = `${root}.complete`;
  if (fs.existsSync(marker) && fs.readFileSync(marker, 'utf8') === packages) return root;
  for (const old of [marker, root]) fs.rmSync(old, { recursive: true, force: true });
  fs.mkdirSync(root, { recursive: true });
  // In its own mount namespace, an interrupted debootstrap leaves nothing mounted.
  const options = ['--variant=minbase', `--include=${packages}`];
  await run('unshare', ['--mount', 'debootstrap', ...options, 'bookworm', root]);
  await run('sh', ['-ec', finish], { cwd: root });
  fs.rmSync(path.join(root, 'var/cache/apt'), { recursive: true });
  fs.writeFileSync(marker, packages);
  return root;
}

export interface Image {
  readonly kernel: string;
  readonly disk: string;
}

export async function buildImage(scratch: string): Promise<Image> {
  const [debian, root] = [await debianRoot('bookworm', PACKAGES, KERNEL), path.join(scratch, 'root')];
  await run('cp', ['-a', debian, root]);
  const at = (file: string): string => {
    fs.mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    return path.join(root, file);
  };
  fs.writeFileSync(at('etc/hostname'), 'db1\n');
  fs.writeFileSync(at('etc/hosts'), '127.0.0.1 localhost db1\n');
  fs.writeFileSync(at('etc/resolv.conf'), '');
  fs.writeFileSync(at('opt/test-shell'), SHELL);
  fs.writeFileSync(
    at('etc/systemd/system/test-shell.service'),
    '[Service]\nUser=root\nExecStart=/bin/sh /opt/test-shell\n',
  );
  for (const unit of MASKED) fs.symlinkSync('/dev/null', at(`etc/systemd/system/${unit}`));

  const staged = stage(scratch, 'x64').root;
  for (const revision of ['1', '2']) {
    // The second revision shows whether an upgrade replaces the code and the units.
    fs.writeFileSync(path.join(staged, 'dist/commit'), `revision-${revision}`);
    fs.appendFileSync(path.join(staged, 'packaging/systemd/belay-agent.service'), `# revision ${revision}\n`);
    const deb = buildPackage('deb', { root: staged, arch: 'x64', revision }, scratch);
    fs.renameSync(deb, at(`opt/packages/${revision}.deb`));
  }

  const build = fs.realpathSync(path.join(MONGODB_DIR, MONGODB_8));
  const mongod = path.join(build, 'bin/mongod');
  for (const file of [mongod, ...((await run('ldd', [mongod])).match(/\/\S+(?= \(0x)/g) ?? [])])
    if (file.startsWith(build)) fs.copyFileSync(file, at(file.replace(build, `opt/mongodb/${MONGODB_8}`)));
  const pbm = await pbmBuild();
  for (const name of ['pbm', 'pbm-agent'])
    fs.copyFileSync(path.join(pbm.directory, name), at(`usr/local/bin/${name}`));

  const disk = path.join(scratch, 'disk.img');
  await run('mke2fs', ['-q', '-t', 'ext4', '-d', root, disk, '16G']);
  fs.rmSync(root, { recursive: true });
  return { kernel: fs.globSync(`${debian}/boot/vmlinuz-*`)[0] ?? '', disk };
}
