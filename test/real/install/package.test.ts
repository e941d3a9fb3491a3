// @module-tag downloads
/** Installs the package as users do and runs the demo from it. Under root, the commands run as `nobody`. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ROOT } from '../../support/stack.ts';

const TIMEOUT = 600_000;
const NOBODY = 65534;
const isRoot = process.getuid?.() === 0;
const home = mkdtempSync(path.join(os.tmpdir(), 'belay-package-'));
const exec = promisify(execFile);
let packed: { filename: string; files: { path: string }[] };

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
  const { stdout } = await exec(
    'flock',
    ['package.json', 'npm', 'pack', '--json', '--pack-destination', home],
    { cwd: ROOT },
  );
  [packed] = JSON.parse(stdout);
  await exec('git', ['clone', '--quiet', '--depth=1', `file://${ROOT}`, path.join(home, 'repository')]);
  for (const prefix of ['global', 'git']) mkdirSync(path.join(home, prefix));
  if (isRoot) await exec('chown', ['-R', `${NOBODY}:${NOBODY}`, home]);
}, TIMEOUT);

afterAll(() => rmSync(home, { recursive: true, force: true }));

test('the package has compiled JavaScript, and no TypeScript or tests', () => {
  const files = packed.files.map((file) => file.path);
  expect(files).toContain('dist/bin/main.js');
  expect(files).toContain('dist/console/index.html');
  expect(files.filter((file) => /\.ts$|\.test\.|^test\//.test(file))).toEqual([]);
});

test.each([
  ['global', () => ['--global', `./${packed.filename}`], 'bin/belay'],
  ['git', () => [`git+file://${home}/repository`], 'node_modules/.bin/belay'],
])(
  'A1.7 after a %s installation, the demo runs real MongoDB',
  { timeout: TIMEOUT },
  async (prefix, source, bin) => {
    await asUser('npm', 'install', '--prefix', path.join(home, prefix), ...source());
    const output = await asUser(path.join(home, prefix, bin), 'demo', '--once');
    expect(output).toMatch(/wrote and read.*every price is back/is);
    expect(output).not.toMatch(/simulator/i);
  },
);

test('the installed package includes the simulator', { timeout: TIMEOUT }, async () => {
  const output = await asUser(path.join(home, 'global/bin/belay'), 'demo', '--once', '--simulate');
  expect(output).toMatch(/simulator.*wrote and read/is);
});
