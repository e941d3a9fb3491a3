// @module-tag downloads
/** The README's two commands in a copy without git history, with an empty HOME and no conda client. */
import { execFile } from 'node:child_process';
import { cpSync, globSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { trackedFiles } from '../../support/markdown.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import { ROOT } from '../../support/stack.ts';
import { startVendorSite, type VendorSite } from '../../support/vendorSite.ts';

const UNIT = 'test/storedSpecs.test.ts';
const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-archive-'));
const cwd = path.join(directory, 'belay');
let site: VendorSite;

beforeAll(async () => {
  for (const file of trackedFiles(ROOT)) cpSync(path.join(ROOT, file), path.join(cwd, file));
  symlinkSync(path.join(ROOT, 'node_modules'), path.join(cwd, 'node_modules'));
  site = await startVendorSite(directory, [MONGODB_8]);
});
afterAll(() => {
  site?.close();
  rmSync(directory, { recursive: true, force: true });
});

function npm(args: readonly string[], { env: vendor } = site) {
  const HOME = mkdtempSync(path.join(directory, 'home-'));
  const env = {
    ...vendor,
    HOME,
    PATH: process.env['PATH'],
    NO_COLOR: '1',
    BELAY_INSTALL_SOURCES: 'mirror,vendor',
  };
  return new Promise<{ code: number | null; output: string; builds: string[] }>((resolve) => {
    const child = execFile('npm', args, { cwd, env }, (_, out, err) => {
      const builds = globSync('*', { cwd: path.join(HOME, '.cache/belay/mongodb') }).sort();
      resolve({ code: child.exitCode, output: out + err, builds });
    });
  });
}

test('the files are found without git', () => {
  expect(trackedFiles(cwd).toSorted()).toEqual(trackedFiles(ROOT).toSorted());
});

test('a unit file installs nothing', async () => {
  const result = await npm(['test', '--', UNIT]);
  expect(result, result.output).toMatchObject({ code: 0, builds: [] });
});

test('if no source has the build, the unit tests run and one message says what to do', async () => {
  const empty = await startVendorSite(mkdtempSync(path.join(directory, 'empty-')), []);
  const { code, output } = await npm(['test', '--', UNIT, 'test/e2e'], empty).finally(empty.close);
  expect(output).toMatch(/Test Files {2}1 passed/);
  expect(output.match(/because they need MongoDB/g)).toHaveLength(1);
  expect(output).toContain('BELAY_INSTALL_MIRROR');
  expect(code).toBe(1);
});

test('the demo writes to real MongoDB from the vendor', async () => {
  const result = await npm(['run', 'demo', '--', '--once']);
  expect(result, result.output).toMatchObject({ code: 0, builds: [MONGODB_8] });
  expect(result.output).toContain('wrote and read');
  expect(result.output).not.toContain('simulator');
});
