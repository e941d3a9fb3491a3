/** Builds this checkout's npm package once for all tests, which then run what users install. */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { DAY } from '../../src/base/units.ts';
import { run } from './kubernetes/tools.ts';

const ROOT = path.resolve(import.meta.dirname, '../..');
/** Below the checkout, so that a build finds its dependencies. */
const BUILDS = path.join(ROOT, 'node_modules/.cache/builds');

/** Changes with each file that Belay may use when it runs. */
export function sourceHash(): string {
  const hash = createHash('sha256');
  const inputs = fs.globSync(['package*.json', '{bin,examples,packaging,scripts,simulator,src}/**'], {
    cwd: ROOT,
  });
  for (const name of inputs.sort()) {
    const file = path.join(ROOT, name);
    if (!/^packaging\/helm|\.test\.tsx?$/.test(name) && fs.statSync(file).isFile())
      hash.update(name).update(fs.readFileSync(file));
  }
  return hash.digest('hex').slice(0, 16);
}

/** Packs `source`, and moves the package's files to the new directory `target`. */
export async function unpackPackage(source: string, target: string): Promise<void> {
  fs.mkdirSync(path.dirname(target), { recursive: true });
  const scratch = fs.mkdtempSync(`${target}.`);
  try {
    // Packing rebuilds dist/, so concurrent runs take turns.
    await run('flock', ['package.json', 'npm', 'pack', '--offline', '--pack-destination', scratch], {
      cwd: source,
    });
    await run('tar', ['-xf', ...fs.globSync(`${scratch}/*.tgz`), '-C', scratch]);
    if (!fs.existsSync(target)) fs.renameSync(path.join(scratch, 'package'), target);
  } finally {
    fs.rmSync(scratch, { recursive: true });
  }
}

function removeOldBuilds(): void {
  for (const build of fs.globSync(`${BUILDS}/*`))
    if (Date.now() - fs.statSync(build).mtimeMs > DAY) fs.rmSync(build, { recursive: true, force: true });
}

/** Returns the directory of the package. */
export async function buildBelay(): Promise<string> {
  const given = process.env['BELAY_TEST_BUILD'];
  if (given) return given;
  removeOldBuilds();
  const directory = path.join(BUILDS, sourceHash());
  const target = path.join(directory, 'belay');
  if (!fs.existsSync(target)) await unpackPackage(ROOT, target);
  // The launcher looks for Node beside the package, where npm installs it.
  for (const node of fs.globSync('node-linux-*', { cwd: path.join(ROOT, 'node_modules') }))
    await run('ln', ['-sfn', path.join(ROOT, 'node_modules', node), path.join(directory, node)]);
  return target;
}

/** Vitest's global setup. */
export async function setup(): Promise<void> {
  process.env['BELAY_TEST_BUILD'] = await buildBelay();
}
