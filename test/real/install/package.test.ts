// @module-tag downloads
/** Installs the package as users do and runs the demo from it. Under root, the commands run as `nobody`. */
import { execFile } from 'node:child_process';
import { globSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildBelay } from '../../support/build.ts';

const TIMEOUT = 600_000;
const NOBODY = 65534;
const isRoot = process.getuid?.() === 0;
const home = mkdtempSync(path.join(os.tmpdir(), 'belay-package-'));
const exec = promisify(execFile);
let build: string;

/** The environment without the settings that `npm run` adds for this checkout. */
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => name === 'npm_config_registry' || !/^(npm_|XDG_|BELAY_|MAMBA_ROOT|NODE_COMPILE)/.test(name),
    ),
  ),
  PATH: (process.env['PATH'] ?? '')
    .split(':')
    .filter((dir) => !dir.includes('node_modules'))
    .join(':'),
  HOME: home,
  NO_COLOR: '1',
  BELAY_INSTALL_SOURCES: 'conda',
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_update_notifier: 'false',
};

async function asUser(command: string, ...args: string[]) {
  const { stdout, stderr } = await exec(command, args, {
    cwd: home,
    env,
    ...(isRoot ? { uid: NOBODY, gid: NOBODY } : {}),
  });
  return stdout + stderr;
}

beforeAll(async () => {
  // The build is the unpacked result of `npm pack`, so packing it again saves a second compilation.
  build = await buildBelay();
  await exec('tar', ['-czf', path.join(home, 'belay.tgz'), '--transform=s,^\\.,package,', '.'], {
    cwd: build,
  });
  mkdirSync(path.join(home, 'global'));
  if (isRoot) await exec('chown', ['-R', `${NOBODY}:${NOBODY}`, home]);
}, TIMEOUT);

afterAll(() => rmSync(home, { recursive: true, force: true }));

test('the package has compiled JavaScript, and no TypeScript or tests', () => {
  const files = globSync('**', { cwd: build });
  expect(files).toContain('dist/bin/main.js');
  expect(files).toContain('dist/console/index.html');
  expect(files.filter((file) => /\.ts$|\.test\.|^test\//.test(file))).toEqual([]);
});

test('A1.7 after a global installation, the demo runs real MongoDB', { timeout: TIMEOUT }, async () => {
  await asUser('npm', 'install', '--global', '--prefix', path.join(home, 'global'), './belay.tgz');
  const output = await asUser(path.join(home, 'global/bin/belay'), 'demo', '--once');
  expect(output).toMatch(/wrote and read.*every price is back/is);
  expect(output).not.toMatch(/simulator/i);
});

test('the installed package includes the simulator', { timeout: TIMEOUT }, async () => {
  const output = await asUser(path.join(home, 'global/bin/belay'), 'demo', '--once', '--simulate');
  expect(output).toMatch(/simulator.*wrote and read/is);
});
