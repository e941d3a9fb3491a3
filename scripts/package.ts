/** `npm run package`: builds the files of a release, and publishes nothing. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { create } from 'tar';
import pkg from '../package.json' with { type: 'json' };
import { ARCHITECTURES, buildPackage, isArchitecture, stage } from './package/linux.ts';
import { sbom } from './package/sbom.ts';

function fail(message: string): never {
  console.error(
    `${message}\nusage: npm run package -- [--arch x64|arm64] [--out DIRECTORY] [--revision NUMBER]`,
  );
  process.exit(2);
}

function options(): { readonly arch: string; readonly out: string; readonly revision: string } {
  const text = (value: string) => ({ type: 'string', default: value }) as const;
  try {
    return parseArgs({ options: { arch: text(process.arch), out: text('artifacts'), revision: text('1') } })
      .values;
  } catch (error) {
    return fail((error as Error).message);
  }
}

const { arch, out, revision } = options();
if (!isArchitecture(arch)) fail(`--arch must be ${Object.keys(ARCHITECTURES).join(' or ')}`);
if (!/^[1-9]\d*$/.test(revision)) fail('--revision must be a positive integer');
const { version } = pkg;
if (!fs.readFileSync('packaging/helm/belay/Chart.yaml', 'utf8').includes(`\nversion: ${version}\n`))
  fail('the chart does not have the version of package.json; run npm run generate');

const scratch = fs.mkdtempSync(path.join(os.tmpdir(), 'belay-package-'));
try {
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
  const sums = path.join(out, 'SHA256SUMS');
  // The files of an earlier run, as for the other architecture, stay listed.
  const earlier = fs.existsSync(sums)
    ? (fs.readFileSync(sums, 'utf8').match(/(?<=^\w{64} {2}).+/gm) ?? [])
    : [];
  const built = [tarball, ...linux, chart, bom];
  for (const file of built) fs.copyFileSync(file, path.join(out, path.basename(file)));
  const names = [...new Set([...earlier, ...built.map((file) => path.basename(file))])]
    .filter((name) => fs.existsSync(path.join(out, name)))
    .sort();
  const sha256 = (name: string): string =>
    createHash('sha256')
      .update(fs.readFileSync(path.join(out, name)))
      .digest('hex');
  fs.writeFileSync(sums, names.map((name) => `${sha256(name)}  ${name}\n`).join(''));
  for (const file of [...built, sums]) console.log(path.join(out, path.basename(file)));
} finally {
  fs.rmSync(scratch, { recursive: true, force: true });
}
