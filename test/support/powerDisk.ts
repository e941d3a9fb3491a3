/**
 * A disk whose power can be cut: XFS on a loop device, which is shut down without flushing its log or any file.
 * Create it only in a mount namespace of the test. Needs root and xfsprogs.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { GIB } from '../../src/base/units.ts';

const run = ([program, ...args]: readonly string[]): string =>
  execFileSync(program!, args, { encoding: 'utf8' }).trim();

export class PowerDisk {
  readonly path: string;
  readonly #image: string;
  readonly #namespaces: readonly (readonly string[])[];
  #device = 0;

  /** `namespaces` are the command prefixes that enter the other mount namespaces that need the disk. */
  constructor(path: string, namespaces: readonly (readonly string[])[] = []) {
    this.path = path;
    this.#image = `${path}.image`;
    this.#namespaces = [[], ...namespaces];
    mkdirSync(path, { recursive: true });
    writeFileSync(this.#image, '');
    truncateSync(this.#image, 16 * GIB);
    run(['mkfs.xfs', '-q', '-K', this.#image]);
    this.#mount();
  }

  /** Every later call on the disk fails, and whatever was not flushed is lost. */
  cut(): void {
    // Without the mount, the command would shut down the file system beneath it.
    if (statSync(this.path).dev !== this.#device) throw new Error(`${this.path} is not this disk`);
    run(['xfs_io', '-x', '-c', 'shutdown', this.path]);
  }

  /** Mounts the disk again, which replays its log. */
  restore(): void {
    this.close();
    this.#mount();
  }

  close(): void {
    for (const enter of this.#namespaces) run([...enter, 'umount', '-n', '--lazy', this.path]);
  }

  /** Each mount gets a new device, because a process that has not ended yet may still hold the last one. */
  #mount(): void {
    const device = run(['losetup', '--find', '--show', this.#image]);
    this.#device = statSync(device).rdev;
    try {
      for (const enter of this.#namespaces) run([...enter, 'mount', '-n', '-o', 'nouuid', device, this.path]);
    } finally {
      // The device goes with its last mount.
      run(['losetup', '--detach', device]);
    }
  }
}
