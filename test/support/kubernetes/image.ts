/** Assembles an image with the layout of the Dockerfile from the packed npm package, and imports it into containerd or Docker. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { PbmBuild } from '../../../src/install/pbm/installer.ts';
import type { ResticBuild } from '../../../src/install/restic.ts';
import { buildBelay, sourceHash, unpackPackage } from '../build.ts';
import { NEUTRAL_CATALOG } from '../catalog.ts';
import { MONGODB_7, MONGODB_8, MONGODB_DIR } from '../mongodb.ts';
import { pbmBuild } from '../pbm.ts';
import { installRelease, type Release } from '../release.ts';
import { resticBuild } from '../restic.ts';
import { hasImage, importArchive, PAUSE_IMAGE } from './containerd.ts';
import { installOnce, run, TOOLS } from './tools.ts';

const ROOT = path.resolve(import.meta.dirname, '../../..');
const OCI = 'application/vnd.oci.image';
const BUSYBOX = path.join(TOOLS, 'debian/bin/busybox');

interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

interface Layer {
  /** Names the inputs of `fill`. A cluster imports the layer of each key once. */
  readonly key: string;
  /** A layer that changes often is not kept for other clusters. */
  readonly transient?: true;
  /** Otherwise root owns all files. */
  readonly keepsOwners?: true;
  /** Puts files below the empty directory `root` and returns further arguments for tar. */
  fill(root: string): Promise<readonly string[]>;
}

interface Image {
  readonly name: string;
  readonly layers: readonly Layer[];
  readonly config: object;
}

const sha256 = (data: string | Buffer): string => createHash('sha256').update(data).digest('hex');

function add(root: string, source: string, target: string = source): void {
  const file = path.join(root, target);
  if (fs.existsSync(file)) return;
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.copyFileSync(source, file);
}

/** The libraries where the image's loader looks for them. The image lacks this machine's ld.so.cache. */
const librariesOf = async (program: string): Promise<readonly string[]> =>
  (await run('ld.so', ['--inhibit-cache', '--list', program])).match(/(?<=\s)\/\S+/g) ?? [];

const shell: Layer = {
  key: 'shell and system directories',
  async fill(root) {
    add(root, BUSYBOX, 'bin/busybox');
    add(root, path.join(TOOLS, 'debian/usr/bin/tini-static'), 'usr/bin/tini');
    for (const applet of (await run(BUSYBOX, ['--list'])).trim().split('\n'))
      if (applet !== 'busybox') fs.symlinkSync('busybox', path.join(root, 'bin', applet));
    // Node complains in every command if the directory of the system's CAs is missing.
    for (const folder of ['etc/ssl/certs', 'tmp']) fs.mkdirSync(path.join(root, folder), { recursive: true });
    fs.chmodSync(path.join(root, 'tmp'), 0o1777);
    fs.writeFileSync(path.join(root, 'etc/passwd'), 'belay:x:2000:2000::/tmp:/bin/sh\n');
    return [];
  },
};

const databases = (pbm: PbmBuild, restic: ResticBuild): Layer => ({
  key: `databases ${MONGODB_8} ${MONGODB_7} ${pbm.version} ${restic.version}`,
  async fill(root) {
    for (const version of [MONGODB_8, MONGODB_7]) {
      const build = fs.realpathSync(path.join(MONGODB_DIR, version));
      const programs = ['mongod', 'mongos'].map((name) => path.join(build, 'bin', name));
      for (const file of [...programs, ...(await Promise.all(programs.map(librariesOf))).flat()])
        add(root, file, file.replace(build, `/opt/mongodb/${version}`));
    }
    for (const name of ['pbm', 'pbm-agent'])
      add(root, path.join(pbm.directory, name), `usr/local/bin/${name}`);
    add(root, restic.executable, 'usr/local/bin/restic');
    return [];
  },
});

/** A new volume of Docker gets the owner of the directory that it covers. */
const mountPoints: Layer = {
  key: 'mount points',
  keepsOwners: true,
  async fill(root) {
    for (const name of ['belay', 'belay-backups']) {
      fs.mkdirSync(path.join(root, 'var/lib', name), { recursive: true });
      fs.chownSync(path.join(root, 'var/lib', name), 2000, 2000);
    }
    return [];
  },
};

const MONGOSH = path.join(ROOT, 'packaging/mongosh');

const mongosh: Layer = {
  key: sha256(
    fs
      .globSync(`${MONGOSH}/*`)
      .sort()
      .map((file) => fs.readFileSync(file, 'utf8'))
      .join(),
  ),
  async fill(root) {
    const cwd = path.join(root, 'opt/mongosh');
    fs.cpSync(MONGOSH, cwd, { recursive: true });
    await run('npm', ['ci', '--omit=optional', '--ignore-scripts', '--no-audit', '--prefer-offline'], {
      cwd,
    });
    const links = {
      'usr/local/bin/mongosh': '/opt/mongosh/node_modules/.bin/mongosh',
      'etc/mongosh.conf': '/opt/mongosh/mongosh.conf',
      'usr/bin/env': '/bin/busybox',
    };
    for (const [link, target] of Object.entries(links)) {
      fs.mkdirSync(path.dirname(path.join(root, link)), { recursive: true });
      fs.symlinkSync(target, path.join(root, link));
    }
    return [];
  },
};

/** Removes a version of MongoDB from the layers below. */
const without = (version: string): Layer => ({
  key: `without ${version}`,
  async fill(root) {
    fs.mkdirSync(path.join(root, 'opt/mongodb'), { recursive: true });
    fs.writeFileSync(path.join(root, `opt/mongodb/.wh.${version}`), '');
    return [];
  },
});

/** What `npm ci --omit=dev` installs. */
function dependencies(source: string): Layer {
  const lock = JSON.parse(fs.readFileSync(path.join(source, 'package-lock.json'), 'utf8'));
  const packages = Object.entries<{ dev?: boolean }>(lock.packages).filter(
    ([name, { dev }]) =>
      !dev && name.lastIndexOf('node_modules/') === 0 && fs.existsSync(path.join(source, name)),
  );
  return {
    key: sha256(JSON.stringify(packages)),
    async fill(root) {
      for (const library of await librariesOf(process.execPath)) add(root, library);
      return [
        ...['*.d.ts', '*.map', '*.h'].map((unused) => `--exclude=${unused}`),
        ...['--transform=s,^node_modules,opt/belay/&,', '-C', source, ...packages.map(([name]) => name)],
      ];
    },
  };
}

async function addPackage(root: string, fill: (target: string) => Promise<void>): Promise<readonly string[]> {
  await fill(path.join(root, 'opt/belay'));
  return [];
}

const checkoutPackage = (): Layer => ({
  key: sourceHash(),
  transient: true,
  fill: (root) =>
    addPackage(root, async (target) => fs.cpSync(await buildBelay(), target, { recursive: true })),
});

/** An installed release has no development dependencies, so the checkout's tools compile a copy of it. */
const releasePackage = (source: string): Layer => ({
  key: source,
  async fill(root) {
    const copy = path.join(root, '../source');
    fs.cpSync(source, copy, { recursive: true, filter: (file) => path.basename(file) !== 'node_modules' });
    fs.symlinkSync(path.join(ROOT, 'node_modules'), path.join(copy, 'node_modules'));
    return addPackage(root, (target) => unpackPackage(copy, target)).finally(() =>
      fs.rmSync(copy, { recursive: true }),
    );
  },
});

/** The settings of the Dockerfile's last stage. */
function runtimeConfig(source: string): object {
  const stage =
    fs
      .readFileSync(path.join(source, 'Dockerfile'), 'utf8')
      .split(/^FROM /m)
      .at(-1) ?? '';
  const values = (instruction: string): readonly string[] =>
    stage.match(new RegExp(`(?<=^${instruction} ).*`, 'gm')) ?? [];
  return {
    User: values('USER')[0],
    Env: [...values('ENV'), 'BELAY_INSTALL_SOURCES=mirror,conda', `BELAY_CATALOG=${NEUTRAL_CATALOG}`],
    Entrypoint: JSON.parse(values('ENTRYPOINT')[0] ?? ''),
  };
}

const RECIPE = sha256(fs.readFileSync(import.meta.filename));
const idOf = ({ key }: Layer): string => `layer-${sha256(RECIPE + key).slice(0, 16)}`;

/** Creates `directory` with the files layer.tar and descriptor.json. */
async function writeLayer(layer: Layer, directory: string): Promise<string> {
  const [root, file] = [path.join(directory, 'root'), path.join(directory, 'layer.tar')];
  fs.mkdirSync(root, { recursive: true });
  const more = await layer.fill(root);
  const owners = layer.keepsOwners ? ['--numeric-owner'] : ['--owner=0', '--group=0'];
  await run('tar', ['-cf', file, ...owners, '--mode=a+rX', '-C', root, '.', ...more]);
  const hash = createHash('sha256');
  await pipeline(fs.createReadStream(file, { highWaterMark: 2 ** 20 }), hash);
  const [digest, { size }] = [`sha256:${hash.digest('hex')}`, fs.statSync(file)];
  const descriptor: Descriptor = { mediaType: `${OCI}.layer.v1.tar`, digest, size };
  fs.writeFileSync(path.join(directory, 'descriptor.json'), JSON.stringify(descriptor));
  fs.rmSync(root, { recursive: true });
  return directory;
}

const cacheLayer = (layer: Layer): Promise<string> =>
  installOnce(idOf(layer), (cached) => writeLayer(layer, cached));

/** The only layer that needs a download. */
export const installImageLayers = (): Promise<string> => cacheLayer(mongosh);

async function addBlob(layer: Layer, scratch: string, blobs: string): Promise<Descriptor> {
  const directory = await (layer.transient
    ? writeLayer(layer, path.join(scratch, idOf(layer)))
    : cacheLayer(layer));
  const descriptor = JSON.parse(fs.readFileSync(path.join(directory, 'descriptor.json'), 'utf8'));
  fs.symlinkSync(path.join(directory, 'layer.tar'), path.join(blobs, descriptor.digest.split(':')[1]));
  return descriptor;
}

/** Imports the archive that `command` prints. `directory` has the records of the layers that the engine has. */
export type Importer = (directory: string, command: readonly string[]) => Promise<void>;

async function importImage(
  cluster: string,
  scratch: string,
  image: Image,
  importer: Importer,
): Promise<void> {
  const layout = path.join(scratch, 'image');
  const blobs = path.join(layout, 'blobs/sha256');
  fs.mkdirSync(blobs, { recursive: true });
  const record = (layer: Layer): string => path.join(cluster, `${idOf(layer)}.json`);
  const layers: Descriptor[] = await Promise.all(
    image.layers.map((layer) =>
      fs.existsSync(record(layer))
        ? JSON.parse(fs.readFileSync(record(layer), 'utf8'))
        : addBlob(layer, scratch, blobs),
    ),
  );
  const blob = (type: string, value: object): Descriptor => {
    const text = JSON.stringify(value);
    fs.writeFileSync(path.join(blobs, sha256(text)), text);
    return { mediaType: `${OCI}.${type}.v1+json`, digest: `sha256:${sha256(text)}`, size: text.length };
  };
  const config = blob('config', {
    os: 'linux',
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    config: image.config,
    rootfs: { type: 'layers', diff_ids: layers.map((layer) => layer.digest) },
  });
  const manifest = blob('manifest', { schemaVersion: 2, config, layers });
  const manifests = [{ ...manifest, annotations: { 'io.containerd.image.name': image.name } }];
  fs.writeFileSync(path.join(layout, 'index.json'), JSON.stringify({ schemaVersion: 2, manifests }));
  fs.writeFileSync(path.join(layout, 'oci-layout'), '{"imageLayoutVersion":"1.0.0"}');
  // Docker before 25 reads this file instead of the index.
  const fileOf = ({ digest }: Descriptor): string => path.join('blobs', ...digest.split(':'));
  fs.writeFileSync(
    path.join(layout, 'manifest.json'),
    JSON.stringify([{ Config: fileOf(config), RepoTags: [image.name], Layers: layers.map(fileOf) }]),
  );
  await importer(cluster, ['tar', '--create', '--dereference', '-C', layout, ...fs.readdirSync(layout)]);
  for (const [index, layer] of image.layers.entries())
    fs.writeFileSync(record(layer), JSON.stringify(layers[index]));
}

const load = async (cluster: string, image: Image): Promise<string> =>
  (await hasImage(cluster, image.name)) ? image.name : assemble(cluster, image, importArchive);

async function assemble(cluster: string, image: Image, importer: Importer): Promise<string> {
  const scratch = fs.mkdtempSync(path.join(cluster, 'build-'));
  await importImage(cluster, scratch, image, importer).finally(() => fs.rmSync(scratch, { recursive: true }));
  return image.name;
}

export const loadPauseImage = (cluster: string): Promise<string> =>
  load(cluster, {
    name: PAUSE_IMAGE,
    layers: [shell],
    config: { Entrypoint: ['/usr/bin/tini', '--', '/bin/sleep', '3650d'] },
  });

async function belayImage(source: string, ...more: readonly Layer[]): Promise<Image> {
  const layers = [shell, databases(await pbmBuild(), await resticBuild()), dependencies(source), ...more];
  const config = runtimeConfig(source);
  const tag = sha256(JSON.stringify([layers.map(idOf), config])).slice(0, 12);
  return { name: `localhost/belay:test-${tag}`, layers, config };
}

/** Returns the name of the image of this checkout, without the versions of MongoDB in `omitted`. */
export const loadImage = async (cluster: string, omitted: readonly string[] = []): Promise<string> =>
  load(cluster, await belayImage(ROOT, mongosh, checkoutPackage(), ...omitted.map(without)));

/** The same for a new Docker engine. */
export const loadDockerImage = async (directory: string, importer: Importer): Promise<string> =>
  assemble(directory, await belayImage(ROOT, mongosh, mountPoints, checkoutPackage()), importer);

/** Returns the name of a release's image and the directory of its chart. */
export async function loadRelease(
  cluster: string,
  release: Release,
): Promise<{ readonly image: string; readonly chart: string }> {
  const source = path.resolve(await installRelease(release), '../..');
  const image = await load(cluster, await belayImage(source, releasePackage(source)));
  return { image, chart: path.join(source, 'packaging/helm/belay') };
}
