/** A CycloneDX bill of materials of an installed package: its dependencies, Node, and the libraries in the console's bundle. */
import fs from 'node:fs';
import path from 'node:path';

interface Locked {
  readonly name?: string;
  readonly version: string;
  readonly license?: string;
  readonly integrity?: string;
}

export function sbom(root: string): object {
  const read = (file: string): string => fs.readFileSync(path.join(root, file), 'utf8');
  const { packages } = JSON.parse(read('package-lock.json')) as { packages: Record<string, Locked> };
  // Vite lists what it has bundled. These are development dependencies, which npm's own list would leave out.
  const bundled = new Set(
    [...read('dist/console/licenses.md').matchAll(/^## (\S+) - (\S+)/gm)].map(
      ([, name, version]) => `${name}@${version}`,
    ),
  );
  if (bundled.size === 0) throw new Error('dist/console/licenses.md names no library');
  const components = new Map<string, object>();
  for (const [location, { name: alias, version, license, integrity }] of Object.entries(packages)) {
    const name = alias ?? location.split('node_modules/').at(-1);
    const id = `${name}@${version}`;
    if (location === '' || !(bundled.has(id) || fs.existsSync(path.join(root, location, 'package.json'))))
      continue;
    const purl = `pkg:npm/${id.replace(/^@/, '%40')}`;
    const [, sha512] = /^sha512-(\S+)/.exec(integrity ?? '') ?? [];
    components.set(id, {
      type: name?.startsWith('node-linux-') ? 'platform' : 'library',
      'bom-ref': purl,
      name,
      version,
      purl,
      // Scanners know Node by this name.
      ...(name?.startsWith('node-linux-') && { cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*` }),
      ...(license && { licenses: [{ license: { name: license } }] }),
      ...(sha512 && { hashes: [{ alg: 'SHA-512', content: Buffer.from(sha512, 'base64').toString('hex') }] }),
    });
  }
  const unknown = [...bundled].filter((id) => !components.has(id));
  if (unknown.length > 0) throw new Error(`the lock file lacks ${unknown.join(', ')}; run npm ci`);
  const { version } = JSON.parse(read('package.json')) as Locked;
  const commit = read('dist/commit').trim();
  return {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: {
      component: {
        type: 'application',
        name: 'belay',
        version,
        ...(commit && { properties: [{ name: 'commit', value: commit }] }),
      },
    },
    components: [...components.values()],
  };
}
