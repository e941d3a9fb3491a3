/** `npm run package`: builds the files of a release, and publishes nothing. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { create } from 'tar';
import pkg from '../package.json' with { type: 'json' };
import { ARCHITECTURES, type Architecture, buildPackage, isArchitecture, stage } from './package/linux.ts';
import { sbom } from './package/sbom.ts';

function fail(message: string): never {
  console.error(
    `${message}\nusage: npm run package -- [--arch x64|arm64] [--out DIRECTORY] [--revision NUMBER]`,
  );
  process.exit(2);
}

function options(): { readonly arch: readonly string[]; readonly out: string; readonly revision: string } {
  const text = (value: string) => ({ type: 'string', default: value }) as const;
  const arch = { type: 'string', multiple: true, default: Object.keys(ARCHITECTURES) } as const;
  try {
    return parseArgs({ options: { arch, out: text('artifacts'), revision: text('1') } }).values;
  } catch (error) {
    return fail((error as Error).message);
  }
}

const { arch: architectures, out, revision } = options();
if (!architectures.every(isArchitecture)) fail(`--arch must be ${Object.keys(ARCHITECTURES).join(' or ')}`);
if (!/^[1-9]\d*$/.test(revision)) fail('--revision must be a positive integer');
const { version } = pkg;
if (!fs.readFileSync('packaging/helm/belay/Chart.yaml', 'utf8').includes(`\nversion: ${version}\n`))
  fail('the chart does not have the version of package.json; run npm run generate');

const sums = path.join(out, 'SHA256SUMS');
/** The files of an earlier run, as for the other processor, stay listed. */
const listed = (): readonly string[] =>
  fs.existsSync(sums) ? (fs.readFileSync(sums, 'utf8').match(/(?<=^\w{64} {2}).+/gm) ?? []) : [];

/** Builds the files for one processor in `scratch`, and copies them to the output directory. */
async function build(arch: Architecture, scratch: string): Promise<void> {
  const { tarball, root } = stage(scratch, arch);
  const chart = path.join(scratch, `belay-chart-${version}.tgz`);
  await create({ file: chart, cwd: path.join(root, 'packaging/helm'), gzip: true, portable: true }, [
    'belay',
  ]);
  const bom = path.join(scratch, `belay-${version}-${arch}.cdx.json`);
  fs.writeFileSync(bom, `${JSON.stringify(sbom(root), null, 2)}\n`);
  const linux = (['deb', 'rpm'] as const).map((format) =>
    buildPackage(format, { root, arch, revision }, scratch),
  );

  fs.mkdirSync(out, { recursive: true });
  const built = [tarball, ...linux, chart, bom];
  for (const file of built) fs.copyFileSync(file, path.join(out, path.basename(file)));
  const names = [...new Set([...listed(), ...built.map((file) => path.basename(file))])]
    .filter((name) => fs.existsSync(path.join(out, name)))
    .sort();
  const sha256 = (name: string): string =>
    createHash('sha256')
      .update(fs.readFileSync(path.join(out, name)))
      .digest('hex');
  fs.writeFileSync(sums, names.map((name) => `${sha256(name)}  ${name}\n`).join(''));
}

for (const arch of architectures) {
  await using scratch = await fs.promises.mkdtempDisposable(path.join(os.tmpdir(), 'belay-package-'));
  await build(arch, scratch.path);
}
for (const name of [...listed(), 'SHA256SUMS']) console.log(path.join(out, name));
