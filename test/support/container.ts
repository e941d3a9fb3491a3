/** Runs `belay up --container` as an engine would: as user 2000, with its own process ids, host name and /tmp. Use it in `isolated`. */
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chownSync, mkdirSync, mkdtempSync, readFileSync, realpathSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { NEUTRAL_CATALOG } from './catalog.ts';
import { onHost } from './namespaces.ts';
import { ROOT } from './stack.ts';

const UID = 2000;
export const AS_USER = ['setpriv', `--reuid=${UID}`, `--regid=${UID}`, '--clear-groups'];
const PATIENCE = 120_000;

/** The user may be unable to reach the checkout and the builds where they are. */
export const IMAGE = { belay: '/run/image/belay', mongodb: '/run/image/mongodb', bin: '/run/image/bin' };

export function mount(source: string, target: string): void {
  mkdirSync(target, { recursive: true });
  execFileSync('mount', ['--bind', realpathSync(source), target]);
}

export function ownedDirectory(directory: string): string {
  mkdirSync(directory, { recursive: true });
  chownSync(directory, UID, UID);
  return directory;
}

export const mountCheckout = (): void => mount(ROOT, IMAGE.belay);

export interface ContainerOptions {
  /** The network namespace. */
  readonly host?: string;
  readonly root?: boolean;
  readonly env?: Readonly<Record<string, string>>;
}

export class Container {
  log = '';
  readonly exited: Promise<number | null>;
  readonly #child: ChildProcess;
  readonly #host: readonly string[];
  readonly #env: NodeJS.ProcessEnv;

  constructor(args: readonly string[], { host = 'db1', root = false, env = {} }: ContainerOptions = {}) {
    const tmp = ownedDirectory(mkdtempSync('/run/tmp-'));
    this.#host = onHost(host);
    this.#env = {
      PATH: `${IMAGE.bin}:/usr/sbin:/usr/bin:/sbin:/bin`,
      HOME: tmp,
      TMPDIR: tmp,
      NODE_COMPILE_CACHE: root ? tmp : ownedDirectory('/run/compile'),
      BELAY_INSTALL_DIR: IMAGE.mongodb,
      BELAY_INSTALL_SOURCES: 'none',
      BELAY_CATALOG: NEUTRAL_CATALOG,
      ...env,
    };
    const [program = '', ...rest] = [
      ...this.#host,
      ...['unshare', '--pid', '--uts', '--fork', '--mount-proc'],
      ...['sh', '-c', 'hostname "$0" && exec "$@"', randomBytes(6).toString('hex')],
      ...(root ? [] : AS_USER),
      ...[`${IMAGE.belay}/bin/belay`, 'up', ...args],
    ];
    this.#child = spawn(program, rest, { env: this.#env, cwd: '/' });
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.on('data', (chunk) => {
        this.log += chunk;
      });
    this.exited = once(this.#child, 'close').then(([code]) => code);
  }

  /** Like `docker exec`. */
  belay(...args: readonly string[]): Promise<{ readonly code: unknown; readonly out: string }> {
    const [program = '', ...rest] = [...this.#host, ...AS_USER, `${IMAGE.belay}/bin/belay`, ...args];
    return new Promise((resolve) =>
      execFile(program, rest, { env: this.#env, cwd: '/' }, (error, out, err) =>
        resolve({ code: error?.code ?? 0, out: out + err }),
      ),
    );
  }

  async untilLogged(text: string): Promise<void> {
    const deadline = Date.now() + PATIENCE;
    for (let ended = false; !this.log.includes(text); await sleep(100)) {
      if (ended || Date.now() > deadline) throw new Error(`the log lacks "${text}":\n${this.log}`);
      ended = this.#child.stdout?.closed === true && this.#child.stderr?.closed === true;
    }
  }

  /** Signals process 1, whose end kills all others. */
  signal(name: NodeJS.Signals): void {
    const { pid, exitCode, signalCode } = this.#child;
    if (exitCode !== null || signalCode !== null) return;
    const first = Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'));
    if (first > 0) process.kill(first, name);
  }

  stop(name: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    this.signal(name);
    return this.exited;
  }
}
