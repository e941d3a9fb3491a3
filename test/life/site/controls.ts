/** Files that set the clock of each process through libfaketime, and that keep a mongod from starting. */
import { globSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { MONGODB_7, MONGODB_8, MONGODB_DIR } from '../../support/mongodb.ts';
import type { Fault } from '../event.ts';

type Clocked = NonNullable<Fault['clock']>;

export class Controls {
  /** The agent's `--bin-dir`, in which each mongod is a script that starts the real one. */
  readonly builds: string;
  readonly #directory: string;
  readonly #adjustable: readonly Clocked[];

  constructor(
    directory: string,
    adjustable: readonly Clocked[],
    versions: readonly string[] = [MONGODB_7, MONGODB_8],
  ) {
    this.#directory = `${directory}/controls`;
    this.#adjustable = adjustable;
    this.builds = `${directory}/builds`;
    mkdirSync(this.#directory);
    for (const version of versions) this.#wrapBuild(version);
    for (const clock of adjustable) this.setClock(clock, 0);
  }

  /** The variables with which a process follows its clock file. Reading the time is slower then, so others get none. */
  environment(process: Clocked, file: string = process): Record<string, string> {
    if (!this.#adjustable.includes(process)) return {};
    const [library] = globSync('/usr/lib/*/faketime/libfaketimeMT.so.1');
    if (library === undefined) throw new Error('libfaketime is missing; install the package faketime');
    return {
      LD_PRELOAD: library,
      FAKETIME_TIMESTAMP_FILE: `${this.#directory}/${file}`,
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      FAKETIME_FORCE_MONOTONIC_FIX: '0',
      NO_FAKE_STAT: '1',
    };
  }

  /** A member's clock is named by its port. */
  async shiftClock(clock: Clocked | number, offset: Millis, duration: Millis): Promise<void> {
    this.setClock(clock, offset);
    await sleep(duration);
    this.setClock(clock, 0);
  }

  /** The member on this port fails to start, or the temporary mongods of restores wait. Returns the function that ends this. */
  block(target: number | 'temporary'): () => void {
    const file = `${this.#directory}/${target}.blocked`;
    writeFileSync(file, '');
    return () => rmSync(file, { force: true });
  }

  /** The member on this port gets these options at its next starts. Returns the function that ends this. */
  addOptions(port: number, options: string): () => void {
    const file = `${this.#directory}/${port}.options`;
    writeFileSync(file, options);
    return () => rmSync(file, { force: true });
  }

  setClock(clock: string | number, offset: Millis): void {
    const file = `${this.#directory}/${clock}`;
    writeFileSync(`${file}.new`, `${offset < 0 ? '' : '+'}${offset / SECOND}\n`);
    renameSync(`${file}.new`, file);
  }

  #wrapBuild(version: string): void {
    const [real, bin] = [`${MONGODB_DIR}/${version}/bin`, `${this.builds}/${version}/bin`];
    // MongoDB 8.0 hangs at its start under libfaketime.
    const variables = version === MONGODB_7 ? this.environment('mongod', '$port') : {};
    const clock = Object.entries(variables).map(([name, value]) => `${name}="${value}"`);
    const script = `#!/bin/sh
case "$*" in
  *--outputConfig* | *--version*) ;;
  */mongod.conf*)
    port=$(sed -n 's/^ *port: //p' "$2")
    [ ! -e "${this.#directory}/$port.blocked" ] || exit 14
    [ -e "${this.#directory}/$port" ] || echo +0 > "${this.#directory}/$port"
    set -- "$@" $(cat "${this.#directory}/$port.options" 2>/dev/null)
    export port ${clock.join(' ')} ;;
  *) while [ -e "${this.#directory}/temporary.blocked" ]; do sleep 1; done ;;
esac
exec "${real}/mongod" "$@"
`;
    mkdirSync(bin, { recursive: true });
    writeFileSync(`${bin}/mongod`, script, { mode: 0o755 });
    symlinkSync(`${real}/mongos`, `${bin}/mongos`);
  }
}
