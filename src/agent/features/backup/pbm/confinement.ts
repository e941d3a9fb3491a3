/**
 * Hides other databases' files from pbm-agent. PBM reads its storage path from the database, so a database's administrator
 * can point it at any directory. The process gets a user and mount namespace, a root with only its own files, and no
 * capabilities. Every wrapper replaces itself, so the process id stays, and storages are mounted without a restart.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { FILE_CALLS, type FileCalls } from '../../../../backup/storage/fileCalls.ts';
import { mountContaining } from '../../../../backup/storage/mount.ts';
import { MINUTE, SECOND } from '../../../../base/units.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { processEnvironment } from '../../../../system/environment.ts';
import { derivedWriteIfChanged, readJson, readText } from '../../../../system/files.ts';
import { servicePaths } from '../../../core/layout.ts';

const SYSTEM = [
  '/usr',
  '/bin',
  '/sbin',
  '/lib',
  '/lib64',
  '/etc',
  '/proc',
  '/sys',
  '/dev/null',
  '/dev/random',
  '/dev/urandom',
  '/var/lib/ca-certificates',
];
/** An unresponsive network mount must not hold up the other storages. */
const STORAGE_TIMEOUT = 10 * SECOND;

/** The root is read-only, so that a write to a storage that is not mounted fails. mongod needs /tmp in a physical restore. */
const SCRIPT = `set -e
PATH=$PATH:/usr/bin:/bin:/usr/sbin:/sbin
here=\${0%/*}
mount -n --bind "$here/root" "$here/root"
mount -n --bind "$here/root/tmp" "$here/root/tmp"
mount -n --all --fstab "$here/files.fstab"
mount -n --all --fstab "$here/storages.fstab" || true
mount -n -o remount,bind,ro "$here/root"
unset TMPDIR
exec chroot "$here/root" setpriv --bounding-set=-all --inh-caps=-all --no-new-privs -- "$@"
`;

const run = ([program = '', ...args]: readonly string[]): Promise<{ stdout: string }> =>
  promisify(execFile)(program, args, { env: processEnvironment({}), timeout: MINUTE });

async function identityOf(calls: FileCalls, path: string): Promise<string> {
  const { dev, ino } = await calls.identity(path);
  return `${dev} ${ino}`;
}

export class Confinement {
  readonly #service: string;
  readonly #directory: string;
  readonly #root: string;
  readonly #busy = new Set<string>();
  /** The identities of the storages at the last start. Another start would not change how the process sees them. */
  readonly #atStart = new Map<string, string>();

  /** `directory` is PBM's, inside the member's service directory. */
  constructor(directory: string) {
    this.#service = dirname(directory);
    this.#directory = join(directory, 'confinement');
    this.#root = join(this.#directory, 'root');
  }

  /** Runs the command that follows it, after `prepare`. */
  get command(): readonly string[] {
    return [
      'unshare',
      '--user',
      '--map-root-user',
      '--mount',
      '--propagation=slave',
      'sh',
      join(this.#directory, 'enter.sh'),
    ];
  }

  /** Builds the root for the next start. Returns why this host cannot confine a process, or null. */
  async prepare(files: readonly string[], storages: readonly string[]): Promise<string | null> {
    if (process.env['BELAY_PBM_CONFINEMENT'] === 'off') return 'BELAY_PBM_CONFINEMENT is off';
    // The mounts exist only in the process's namespace, so this removes empty mount points.
    rmSync(this.#directory, { recursive: true, force: true });
    mkdirSync(join(this.#root, 'tmp'), { recursive: true, mode: 0o700 });
    const visible = outermost([
      this.#service,
      ...SYSTEM,
      ...resolverFiles(),
      ...this.#options('\\w+File').filter((path) => statSync(path).isFile()),
      ...files,
    ]);
    for (const path of visible) this.#addMountPoint(path, statSync(path).isDirectory());
    writeFileSync(join(this.#directory, 'enter.sh'), SCRIPT);
    this.#writeTable('files', visible);
    this.#writeTable('storages', []);
    try {
      await run([...this.command, 'true']);
    } catch (error) {
      const { killed, stderr, code } = error as { killed?: boolean; stderr?: string; code?: unknown };
      // A slow host is no reason to run unconfined.
      if (killed) throw new Error('timed out while confining pbm-agent');
      return stderr?.trim().split('\n')[0] || `cannot run unshare (${code})`;
    }
    this.#atStart.clear();
    await this.#setStorages(storages, async (path, calls) =>
      this.#atStart.set(path, await identityOf(calls, path)),
    );
    this.#writeTable('storages', [...this.#atStart.keys()]);
    return null;
  }

  /**
   * Changes the storages of the running process. Also follows a directory that was recreated or remounted. Returns false if
   * the process needs a restart: where mounts are not shared, it does not get those that were made after its start.
   */
  async update(pid: number, storages: readonly string[]): Promise<boolean> {
    let complete = true;
    await this.#setStorages(storages, async (path, calls) => {
      const identity = await identityOf(calls, path);
      if ((await identityOf(calls, `/proc/${pid}/root${path}`).catch(() => null)) === identity) return;
      this.#unmount(path);
      this.#addMountPoint(path, true);
      const enter = ['nsenter', `--target=${pid}`, '--user', '--mount', '--preserve-credentials'];
      // A path that leads elsewhere in the process's namespace, such as to the directory below a mount, must stay unwritable.
      const seen = await run([...enter, 'sh', '-c', 'stat -L -c "%d %i" "$0" || test $? = 1', path]);
      if (seen.stdout.trim() === identity)
        await run([...enter, 'mount', '-n', '--rbind', path, join(this.#root, path)]);
      else if (this.#atStart.get(path) !== identity) complete = false;
    });
    return complete;
  }

  /** A storage that cannot be mounted stays unwritable, which PBM reports. The next update tries again. */
  async #setStorages(
    storages: readonly string[],
    mount: (path: string, calls: FileCalls) => Promise<unknown>,
  ): Promise<void> {
    const paths = [...this.#volume(), ...storages];
    const record = join(this.#directory, 'storages.json');
    for (const path of (readJson(record) ?? []) as readonly string[])
      if (!paths.includes(path)) this.#unmount(path);
    derivedWriteIfChanged(record, JSON.stringify(paths));
    const mounting = paths
      .filter((path) => !this.#busy.has(path))
      .map(async (path) => {
        this.#busy.add(path);
        try {
          this.#addMountPoint(path, true);
          const isStorage = storages.includes(path);
          const calls = isStorage ? mountContaining(path).calls : FILE_CALLS;
          if (isStorage) await calls.makeDirectory(path);
          await mount(path, calls);
        } finally {
          this.#busy.delete(path);
        }
      });
    await bounded(systemClock, Promise.allSettled(mounting), STORAGE_TIMEOUT).catch(() => {});
  }

  /** Removing a mount point detaches its mounts in other namespaces, and leaves their files alone. */
  #unmount(path: string): void {
    rmSync(join(this.#root, path), { recursive: true, force: true });
  }

  #addMountPoint(path: string, isDirectory: boolean): void {
    const point = join(this.#root, path);
    if (existsSync(point)) return;
    mkdirSync(dirname(point), { recursive: true });
    if (isDirectory) mkdirSync(point, 0o500);
    else writeFileSync(point, '');
  }

  #writeTable(name: string, paths: readonly string[]): void {
    const field = (path: string): string =>
      path.replace(
        /[ \t\r\n\\]/g,
        (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`,
      );
    const lines = paths.map((path) => `${field(path)} ${field(join(this.#root, path))} none rbind 0 0\n`);
    writeFileSync(join(this.#directory, `${name}.fstab`), lines.join(''));
  }

  /** For physical backups and restores. It is mounted like a storage, because a repair can recreate it. */
  #volume(): readonly string[] {
    return outermost(this.#options('dbPath').flatMap((path) => [dirname(path), realpathSync(path)]));
  }

  /** The existing paths in mongod's options whose names match, such as an encryption key file. */
  #options(pattern: string): readonly string[] {
    const config = readText(servicePaths(this.#service).config) ?? '';
    return [...config.matchAll(new RegExp(`^ +${pattern}: "?(/.*?)"?$`, 'gm'))]
      .map(([, path = '']) => path)
      .filter(existsSync);
  }
}

/** /etc/resolv.conf is often a link to a file that is replaced on every change. */
const resolverFiles = (): readonly string[] =>
  existsSync('/etc/resolv.conf') ? [dirname(realpathSync('/etc/resolv.conf'))] : [];

function outermost(paths: readonly string[]): readonly string[] {
  const existing = [...new Set(paths)].filter(
    (path) => path !== '/' && path.startsWith('/') && existsSync(path),
  );
  return existing.filter((path) => !existing.some((other) => path.startsWith(`${other}/`)));
}
