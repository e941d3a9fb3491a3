/** A QEMU guest without a network device. It runs shell scripts that arrive on a serial port. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Image } from './image.ts';

const KERNEL_ARGUMENTS =
  'root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet cryptomgr.notests mitigations=off systemd.wants=test-shell.service';

export class Guest {
  readonly #qemu: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;

  constructor({ kernel, disk }: Image, consoleLog: string) {
    this.#qemu = spawn('qemu-system-x86_64', [
      // The guest's clock counts instructions, so its timeouts do not depend on the speed of this machine.
      ...['-accel', 'tcg', '-icount', 'shift=0', '-cpu', 'max', '-m', '3072'],
      ...['-nodefaults', '-nic', 'none', '-display', 'none'],
      ...['-serial', `file:${consoleLog}`, '-serial', 'stdio'],
      ...[
        '-drive',
        `file=${disk},format=raw,if=none,id=disk,cache=unsafe`,
        '-device',
        'nvme,drive=disk,serial=1',
      ],
      ...['-kernel', kernel, '-append', KERNEL_ARGUMENTS],
    ]);
    this.#qemu.stderr.pipe(process.stderr);
    this.#lines = createInterface(this.#qemu.stdout)[Symbol.asyncIterator]();
  }

  async #answer(script: string): Promise<string> {
    const { done, value } = await this.#lines.next();
    if (done) throw new Error(`QEMU ended during: ${script}`);
    const [status, encoded = ''] = value.split(' ');
    const output = Buffer.from(encoded, 'base64').toString().trim();
    if (status !== '0') throw new Error(`exit ${status}: ${script}\n${output}`);
    return output;
  }

  async booted(): Promise<void> {
    await this.#answer('boot');
  }

  /** Runs a bash script as root, and returns both of its outputs. */
  run(script: string): Promise<string> {
    this.#qemu.stdin.write(`${Buffer.from(script).toString('base64')}\n`);
    return this.#answer(script);
  }

  /** Repeats a command until it succeeds, for two minutes of the guest's time. */
  until(command: string): Promise<string> {
    return this.run(
      `until (${command}) >/dev/null 2>&1 || [ $SECONDS -gt 120 ]; do sleep 2; done; ${command}`,
    );
  }

  async reboot(): Promise<void> {
    await this.run('(sleep 2; systemctl reboot) &');
    await this.booted();
  }

  stop(): void {
    this.#qemu.kill('SIGKILL');
  }
}
