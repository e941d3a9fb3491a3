/** Moves images into the containerd of a node, which is named by its directory. */
import fs from 'node:fs';
import path from 'node:path';
import { run, TOOLS } from './tools.ts';

export const PAUSE_IMAGE = 'localhost/pause:1';

const CTR = path.join(TOOLS, 'debian/usr/bin/ctr');
const images = (node: string): readonly string[] => [
  `--address=${path.join(node, 'containerd.sock')}`,
  '--namespace=k8s.io',
  'images',
];

export const hasImage = async (node: string, name: string): Promise<boolean> =>
  (await run(CTR, [...images(node), 'list', '--quiet'])).split('\n').includes(name);

/** Imports the archive that `command` prints. */
export async function importArchive(node: string, command: readonly string[]): Promise<void> {
  await run('sh', [
    '-c',
    'ctr=$0 a=$1 n=$2; shift 3; "$@" | "$ctr" "$a" "$n" images import -',
    CTR,
    ...images(node),
    ...command,
  ]);
}

const blob = (digest: string): string => path.join('blobs', ...digest.split(':'));
const store = (node: string): string =>
  path.join(node, 'scratch/var/lib/containerd/io.containerd.content.v1.content');

/** Sends only the layers that `to` lacks. */
export async function copyImage(from: string, to: string, name: string): Promise<void> {
  if (await hasImage(to, name)) return;
  const listed = await run(CTR, [...images(from), 'list', `name==${name}`]);
  const [, mediaType, digest = ''] = /(\S+) +(sha256:\w+)/.exec(listed) ?? [];
  const manifest = fs.readFileSync(path.join(store(from), blob(digest)));
  const { config, layers } = JSON.parse(manifest.toString());
  const missing = [{ digest }, config, ...layers]
    .map((part) => blob(part.digest))
    .filter((file) => !fs.existsSync(path.join(store(to), file)));
  const manifests = [
    { mediaType, digest, size: manifest.length, annotations: { 'io.containerd.image.name': name } },
  ];
  fs.writeFileSync(path.join(to, 'index.json'), JSON.stringify({ schemaVersion: 2, manifests }));
  fs.writeFileSync(path.join(to, 'oci-layout'), '{"imageLayoutVersion":"1.0.0"}');
  await importArchive(to, [
    'tar',
    '--create',
    '-C',
    to,
    'index.json',
    'oci-layout',
    '-C',
    store(from),
    ...missing,
  ]);
}
