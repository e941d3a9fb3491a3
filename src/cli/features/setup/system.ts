/** The changes that `belay setup` makes to this machine. All are idempotent. */
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type BelayError, permanent } from '../../../base/error.ts';
import { MINUTE, SECOND } from '../../../base/units.ts';
import { atomicWrite } from '../../../system/files.ts';
import { packageFile } from '../../packageFile.ts';

const USER = 'belay';
const START_TIMEOUT = 2 * MINUTE;
const EXECUTABLE = packageFile('bin/belay');
export const STATE = '/var/lib/belay';
export const SETTINGS = '/etc/belay';
/** Where the .deb and the .rpm put Belay and its units. */
export const PACKAGE_HOME = '/usr/lib/belay';
export const PACKAGED_UNITS = '/usr/lib/systemd/system';
const LOCAL_UNITS = '/etc/systemd/system';

export interface Account {
  readonly uid: number;
  readonly gid: number;
}

export const setupFailed = (message: string, fix: string): BelayError =>
  permanent('SetupFailed', message, fix);

export function run(program: string, ...args: readonly string[]): string {
  const env = { PATH: `${process.env['PATH']}:/usr/sbin:/sbin` };
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    env,
    encoding: 'utf8',
    timeout: 5 * MINUTE,
  });
  if (status === 0) return stdout.trim();
  throw setupFailed(
    `${[program, ...args].join(' ')} failed: ${error?.message ?? stderr.trim()}`,
    'correct the cause and run the command again',
  );
}

export function checkMachine(): void {
  if (!existsSync('/run/systemd/system'))
    throw setupFailed(
      'this machine does not run systemd',
      'run belay agent or belay server under its service manager',
    );
  if (process.getuid?.() !== 0) throw setupFailed('setup needs root', 'run it with sudo');
  // The control plane's unit hides home directories and temporary files.
  if (!/^[\w./@+-]+$/.test(EXECUTABLE) || /^\/(home|root|tmp|var\/tmp)\//.test(EXECUTABLE)) throw notShared();
}

const notShared = (): BelayError =>
  setupFailed(
    `a service of user ${USER} cannot run ${EXECUTABLE}`,
    'install the package for all users, with umask 022: sudo npm install --global --prefix /usr PACKAGE',
  );

/** Creates the user, the settings directory and a data directory. */
export function prepareAccount(dataDirectory: string): Account {
  process.umask(0o022);
  if (spawnSync('id', [USER]).status !== 0) {
    run('groupadd', '--system', '--force', USER);
    run('useradd', '--system', '--gid', USER, '--home-dir', STATE, '--shell', '/usr/sbin/nologin', USER);
  }
  const account = { uid: Number(run('id', '-u', USER)), gid: Number(run('id', '-g', USER)) };
  if (spawnSync('test', ['-x', EXECUTABLE], account).status !== 0) throw notShared();
  if (!existsSync(SETTINGS)) run('install', '-d', '-m', '0750', '-g', USER, SETTINGS);
  // As root, belay state restore creates directories and a store that only root can open.
  if (lstatSync(dataDirectory, { throwIfNoEntry: false })?.uid === 0) {
    run('chown', '-R', `${USER}:${USER}`, dataDirectory);
    run('chmod', 'a+x', STATE);
  }
  run('install', '-d', '-m', '0700', '-o', USER, '-g', USER, dataDirectory);
  return account;
}

/** Root must not follow links in a directory that the service can write. */
export async function asAccount<T>({ uid, gid }: Account, work: () => Promise<T>): Promise<T> {
  process.setegid?.(gid);
  process.seteuid?.(uid);
  try {
    return await work();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(0);
  }
}

export function writeUnitFile(name: string, text: string): void {
  const file = join(LOCAL_UNITS, name);
  mkdirSync(dirname(file), { recursive: true });
  atomicWrite(file, text);
}

/** Installs a file of `packaging/systemd`, unless the .deb or the .rpm has. A copy would hide the next package's unit. */
export function installUnitFile(source: string, name: string = source): void {
  if (EXECUTABLE.startsWith(`${PACKAGE_HOME}/`) && existsSync(join(PACKAGED_UNITS, name))) {
    if (!existsSync(join(LOCAL_UNITS, name))) return;
    // The link that enables the unit points to the copy.
    run('systemctl', 'disable', name);
    rmSync(join(LOCAL_UNITS, name), { force: true });
    return;
  }
  const text = readFileSync(packageFile(`packaging/systemd/${source}`), 'utf8');
  writeUnitFile(name, text.replaceAll('/usr/bin/belay', EXECUTABLE));
}

/** Enables and restarts the unit, and waits until its main process is ready. */
export async function startUnit(unit: string, isReady: (pid: number) => boolean): Promise<void> {
  // Enabling also reloads the unit files.
  run('systemctl', 'enable', unit);
  run('systemctl', 'restart', unit);
  const pid = Number(run('systemctl', 'show', '--value', '--property=MainPID', unit));
  const deadline = performance.now() + START_TIMEOUT;
  while (existsSync(`/proc/${pid}`) && performance.now() < deadline) {
    if (isReady(pid)) return;
    await sleep(SECOND / 2);
  }
  throw setupFailed(
    `${unit} did not start:\n${run('journalctl', '--unit', unit, '--lines=10', '--output=cat')}`,
    `correct its settings in ${SETTINGS} and run the command again`,
  );
}
