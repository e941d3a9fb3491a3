/**
 * A host's disk that can hang or become slow: ext4 on a loop device. It exists only in a mount namespace of the test,
 * because a frozen mount would also stop unrelated processes. Needs root and cgroup v1.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { type Bytes, GIB } from '../../src/base/units.ts';
import { lineOf } from './stack.ts';

/** CI must not skip these tests. */
export const canMakeDisks: boolean =
  (process.env['CI'] !== undefined && !process.env['BELAY_WITHOUT_CGROUP_V1']) ||
  (process.getuid?.() === 0 && existsSync('/sys/fs/cgroup/blkio/tasks'));

export interface MemberDiskOptions {
  /** A command prefix that enters the mount namespace for the disk. By default the disk gets a new one. */
  readonly within?: readonly string[];
  readonly size?: Bytes;
}

export class MemberDisk {
  readonly path: string;
  readonly #keeper: ChildProcess;
  readonly #cgroup: string;
  readonly #device: string;
  #isFrozen = false;

  private constructor(path: string, keeper: ChildProcess, cgroup: string, device: string) {
    this.path = path;
    this.#keeper = keeper;
    this.#cgroup = cgroup;
    this.#device = device;
  }

  /** `path` is an agent's directory, or its `volumes`. Start the agent afterwards, with the prefix `enter`. */
  static async create(path: string, options: MemberDiskOptions = {}): Promise<MemberDisk> {
    const { within = ['unshare', '--mount', '--propagation=private'], size = 16 * GIB } = options;
    const [program, ...args] = [...within, 'sh', `${import.meta.dirname}/memberDisk.sh`, path, String(size)];
    const keeper = spawn(program!, args, { detached: true });
    const [cgroup, device] = (await lineOf(keeper, '/belay-')).split(' ');
    return new MemberDisk(path, keeper, cgroup!, device!);
  }

  /** A command prefix for the processes that use the disk. It enters the namespace, and the cgroup that `slow` limits. */
  get enter(): readonly string[] {
    const join = ['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', this.#cgroup];
    return [...join, 'nsenter', `--target=${this.#keeper.pid}`, '--mount'];
  }

  /** The disk's files as this process sees them. Never write there while the disk hangs. */
  get files(): string {
    return `/proc/${this.#keeper.pid}/root${this.path}`;
  }

  /** Every write blocks until `heal`, and not even SIGKILL ends a process that waits for one. */
  async hang(): Promise<void> {
    await this.#fsfreeze('--freeze');
    this.#isFrozen = true;
  }

  /** All processes share this many writes a second. At the default, a busy member's flush takes seconds. */
  slow(writesPerSecond = 2): void {
    writeFileSync(`${this.#cgroup}/blkio.throttle.write_iops_device`, `${this.#device} ${writesPerSecond}`);
  }

  /** Limits the bytes that are read in a second, and those that processes flush. The kernel's own writeback has no limit. Zero lifts it. */
  limitRate(bytesPerSecond: Bytes): void {
    for (const kind of ['read', 'write'])
      writeFileSync(`${this.#cgroup}/blkio.throttle.${kind}_bps_device`, `${this.#device} ${bytesPerSecond}`);
  }

  async heal(): Promise<void> {
    this.slow(0);
    if (this.#isFrozen) await this.#fsfreeze('--unfreeze');
    this.#isFrozen = false;
  }

  /** Call this before the stack stops, so that its processes can end. */
  async close(): Promise<void> {
    if (this.#keeper.exitCode !== null) return;
    this.#keeper.stdin?.end();
    await once(this.#keeper, 'exit');
  }

  async #fsfreeze(action: string): Promise<void> {
    await promisify(execFile)('nsenter', [
      `--target=${this.#keeper.pid}`,
      '--mount',
      'fsfreeze',
      action,
      this.path,
    ]);
  }
}
