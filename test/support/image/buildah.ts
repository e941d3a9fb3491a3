/** Debian's buildah in a root directory and namespaces of its own, so that it creates nothing in the machine's /etc or /var. */
import fs from 'node:fs';
import path from 'node:path';
import { installOnce, run } from '../kubernetes/tools.ts';

/** $0 is the root and $1 the work directory. The next $2 arguments are further directories to mount. */
const ENTER = `
root=$0
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
mount -t tmpfs tmpfs "$root/run"
mount --rbind /dev "$root/dev"
mount --rbind /sys "$root/sys"
mount --bind /etc/resolv.conf "$root/etc/resolv.conf"
mount --bind "$1" "$root/mnt"
mount --bind "$1/var" "$root/var"
for directory in "\${@:3:$2}"; do mount --mkdir --bind "$directory" "$root$directory"; done
exec env -i PATH=/usr/sbin:/usr/bin HOME=/root BUILDAH_ISOLATION=chroot \\
  chroot "$root" buildah --storage-driver=overlay "\${@:$2+3}"`;

const debian = (): Promise<string> =>
  installOnce('bookworm', async (directory) => {
    const root = path.join(directory, 'root');
    // In its own mount namespace, an interrupted debootstrap leaves nothing mounted.
    await run('unshare', ['--mount', 'debootstrap', '--variant=minbase', 'bookworm', root]);
    await run('chroot', [root, 'apt-get', 'clean']);
  });

const builder = (): Promise<string> =>
  installOnce('buildah', async (directory) => {
    await run('cp', ['-a', path.join(await debian(), 'root'), directory]);
    await run('chroot', [directory, 'apt-get', 'install', '-y', '--no-install-recommends', 'buildah']);
  });

const which = async (program: string): Promise<string> =>
  fs.realpathSync((await run('sh', ['-c', 'command -v "$0"', program])).trim());

export class Buildah {
  /** Holds the images. buildah sees it as /mnt. */
  readonly directory: string;
  readonly #root: string;
  readonly #go: Readonly<Record<'GOROOT' | 'GOCACHE' | 'GOMODCACHE' | 'GOPROXY', string>>;

  private constructor(directory: string, root: string, go: string) {
    this.directory = directory;
    this.#root = root;
    this.#go = JSON.parse(go);
  }

  static async open(directory: string): Promise<Buildah> {
    const go = await run('go', ['env', '-json', 'GOROOT', 'GOCACHE', 'GOMODCACHE', 'GOPROXY']);
    const buildah = new Buildah(directory, await builder(), go);
    for (const folder of [path.join(directory, 'var/tmp'), ...buildah.#caches])
      fs.mkdirSync(folder, { recursive: true });
    return buildah;
  }

  /** The machine's Go caches save minutes in the build of PBM. */
  get #caches(): readonly string[] {
    return [this.#go.GOCACHE, this.#go.GOMODCACHE];
  }

  run(...args: readonly string[]): Promise<string> {
    const namespaces = ['--mount', '--propagation=private', '--pid', '--uts', '--fork', '--kill-child'];
    const mounts = [this.directory, String(this.#caches.length), ...this.#caches];
    return run('unshare', [...namespaces, 'bash', '-ec', ENTER, this.#root, ...mounts, ...args]);
  }

  /** `context` is relative to the work directory. */
  build(context: string, tag: string, ...options: readonly string[]): Promise<string> {
    const volumes = this.#caches.map((cache) => `--volume=${cache}:${cache}`);
    return this.run('bud', '--layers', '--pull-never', ...volumes, ...options, '-t', tag, `/mnt/${context}`);
  }

  /** Builds a substitute for each base image, such as `node:26.15.1-bookworm`. */
  async buildBases(names: readonly string[]): Promise<void> {
    const { GOROOT, GOCACHE, GOMODCACHE, GOPROXY } = this.#go;
    const files = {
      Dockerfile: path.join(import.meta.dirname, 'bases.Dockerfile'),
      debian: path.join(await debian(), 'root'),
      certificates: '/usr/local/share/ca-certificates',
      node: process.execPath,
      npm: path.resolve(await which('npm'), '../..'),
      go: GOROOT,
      micromamba: await which('micromamba'),
    };
    const context = path.join(this.directory, 'bases');
    fs.rmSync(context, { recursive: true, force: true });
    fs.mkdirSync(context);
    for (const [name, file] of Object.entries(files))
      await run('cp', ['-aH', file, path.join(context, name)]);
    const values = Object.entries({ GOCACHE, GOMODCACHE, GOPROXY: GOPROXY.replace(/,direct$/, '') });
    const args = values.map(([name, value]) => `--build-arg=${name}=${value}`);
    for (const name of names)
      await this.build(
        'bases',
        `docker.io/${name.includes('/') ? '' : 'library/'}${name}`,
        `--target=${/(\w+):/.exec(name)?.[1]}`,
        ...args,
      );
  }
}
