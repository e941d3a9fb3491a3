/** Starting and ending one process so that it outlives this one. */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, constants, existsSync, openSync } from 'node:fs';
import { type Bytes, MINUTE, type Millis } from '../../../base/units.ts';
import { processEnvironment } from '../../../system/environment.ts';
import { readKernelFile } from '../../../system/procfs.ts';

export interface LaunchSpec {
  readonly executable: string;
  readonly args: readonly string[];
  /** Where standard output and error go. */
  readonly output: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly limits: { readonly memoryBytes: Bytes | null; readonly cpus: number | null };
  /** Unit name under systemd. */
  readonly unit: string;
  readonly shutdownTimeout?: Millis | undefined;
}

/** systemd cannot see progress. By default it forces a reboot after this time anyway. */
const SCOPE_STOP_TIMEOUT: Millis = 30 * MINUTE;
const CAP_NET_ADMIN = 1n << 12n;
const SETPRIV = '/usr/bin/setpriv';

/** Whose service manager takes the members: the machine's, this user's, or none (then there are no limits). */
export type Manager = 'system' | 'user' | null;

/** Systemd counts only where it runs this machine and this user may ask it. */
export function serviceManager(
  env: NodeJS.ProcessEnv = process.env,
  uid: number | undefined = process.getuid?.(),
  exists: (path: string) => boolean = existsSync,
): Manager {
  if (!exists('/run/systemd/system')) return null;
  if (uid === 0) return 'system';
  const runtime = env['XDG_RUNTIME_DIR'];
  return runtime !== undefined && exists(`${runtime}/systemd/private`) ? 'user' : null;
}

/**
 * Starts the process in a session of its own with output to a file: neither the end of the agent nor a signal to its
 * group reaches it. Under systemd it becomes a scope of its own, outside of the agent's control group and with its limits;
 * `systemd-run --scope` replaces itself by the program, so the number of the process stays.
 */
export function launch(spec: LaunchSpec, manager: Manager = serviceManager()): ChildProcess {
  const command = manager === null ? [spec.executable, ...spec.args] : scoped(spec, manager);
  const [program, ...args] = [...withoutCapabilities(), ...command];
  // Append mode lets the agent truncate the file while the process writes to it.
  const { O_WRONLY, O_CREAT, O_TRUNC, O_APPEND } = constants;
  const output = openSync(spec.output, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND, 0o600);
  try {
    const child = spawn(program as string, args, {
      detached: true,
      stdio: ['ignore', output, output],
      env: processEnvironment(spec.environment),
      cwd: '/',
    });
    child.unref();
    return child;
  } finally {
    closeSync(output);
  }
}

/** The agent may have CAP_NET_ADMIN for nftables, which its children would inherit. */
function withoutCapabilities(): readonly string[] {
  const ambient = BigInt(
    `0x${/^CapAmb:\s*(\w+)/m.exec(readKernelFile('/proc/self/status') ?? '')?.[1] ?? 0}`,
  );
  const inherits = (ambient & CAP_NET_ADMIN) !== 0n && existsSync(SETPRIV);
  return inherits ? [SETPRIV, '--inh-caps=-net_admin', '--ambient-caps=-net_admin', '--'] : [];
}

/** The command under systemd: limits as properties of a transient scope. */
export function scoped(spec: LaunchSpec, manager: 'system' | 'user'): readonly string[] {
  const { memoryBytes, cpus } = spec.limits;
  const properties = [
    ...(memoryBytes === null ? [] : [`MemoryMax=${memoryBytes}`]),
    ...(cpus === null ? [] : [`CPUQuota=${Math.max(1, Math.round(cpus * 100))}%`]),
    // mongod has a thread for each connection.
    'TasksMax=infinity',
    `TimeoutStopSec=${Math.ceil((spec.shutdownTimeout ?? SCOPE_STOP_TIMEOUT) / MINUTE)}min`,
  ];
  return [
    'systemd-run',
    ...(manager === 'user' ? ['--user'] : []),
    '--scope',
    '--quiet',
    '--collect',
    `--unit=${spec.unit}`,
    ...properties.flatMap((property) => ['-p', property]),
    '--',
    spec.executable,
    ...spec.args,
  ];
}

/** Signals the whole group of a process that leads one; a process that is gone is no error. */
export function signal(pid: number, name: NodeJS.Signals): void {
  for (const target of [-pid, pid]) {
    try {
      process.kill(target, name);
      return;
    } catch {
      // Not a group leader: the process itself is next. Gone: that is what was wanted.
    }
  }
}
