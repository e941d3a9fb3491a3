/** Starts and stops a real one-node Kubernetes cluster. node/isolate.sh separates it from the machine. */
import { deepStrictEqual } from 'node:assert';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { kubectl, until } from './kubectl.ts';
import { run, TOOLS } from './tools.ts';

const read = (...parts: readonly string[]): string => {
  const file = path.join(...parts);
  return fs.existsSync(file) ? fs.readFileSync(file, 'utf8').trim() : '';
};

/** What Kubernetes would change on the machine if the isolation failed. */
function machineState(): unknown {
  const settings = fs.globSync([
    '/proc/sys/vm/{overcommit_memory,panic_on_oom}',
    '/proc/sys/kernel/{hostname,panic,panic_on_oops,keys/root_max*}',
    '/proc/sys/net/{ipv4/ip_forward,netfilter/nf_conntrack_max}',
    '/sys/module/nf_conntrack/parameters/hashsize',
    '/etc/resolv.conf',
  ]);
  const folders = fs.globSync([
    '/{etc,opt,run,usr/libexec,var/lib,var/log}/{cni,containerd,containers,etcd,kubelet,kubernetes,pods}',
    '/sys/fs/cgroup/*/{kubepods,k8s.io}',
    '/sys/class/net/cni0',
  ]);
  return { settings: settings.sort().map((file) => [file, read(file)]), folders: folders.sort() };
}

const assertMachineUnchanged = (directory: string): void =>
  deepStrictEqual(machineState(), JSON.parse(read(directory, 'machine.json')));

/** The parent of the cluster's process 1, if it still runs. */
function findProcess(directory: string): number | undefined {
  const pid = Number(read(directory, 'pid'));
  return read(`/proc/${pid}/cmdline`).includes(path.join(directory, 'isolate.sh')) ? pid : undefined;
}

export function clusterPid(directory: string): number {
  const pid = findProcess(directory);
  if (pid === undefined)
    throw new Error(`no cluster runs in ${directory}\n${read(directory, 'logs/init.log')}`);
  return pid;
}

export function checkRequirements(): void {
  if (process.getuid?.() !== 0 || !fs.existsSync('/sys/fs/cgroup/memory/tasks'))
    throw new Error(
      'the test cluster needs root and cgroup v1. To use another, pass --kubeconfig and --image',
    );
}

/** `directory` must not exist. Unless it is `detached`, the cluster cannot outlive this process. */
export function startCluster(directory: string, detached: boolean): void {
  fs.mkdirSync(directory, { mode: 0o700 });
  fs.cpSync(path.join(import.meta.dirname, 'node'), directory, { recursive: true });
  fs.mkdirSync(path.join(directory, 'logs'));
  fs.writeFileSync(path.join(directory, 'machine.json'), JSON.stringify(machineState()));
  const log = fs.openSync(path.join(directory, 'logs/init.log'), 'a');
  const child = spawn(
    'setpriv',
    [
      '--pdeathsig',
      detached ? 'clear' : 'KILL',
      'bash',
      path.join(directory, 'isolate.sh'),
      directory,
      TOOLS,
    ],
    { detached: true, stdio: ['ignore', log, log], env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' } },
  );
  child.unref();
  fs.closeSync(log);
  fs.writeFileSync(path.join(directory, 'pid'), String(child.pid));
}

export async function untilStarted(directory: string, file: 'containerd.sock' | 'ready'): Promise<void> {
  const pid = read(directory, 'pid');
  const logs = (): string[] =>
    fs.globSync(`${directory}/logs/*`).map((log) => `${log}:\n${read(log).slice(-1_000)}`);
  await until('the cluster to start', () => {
    if (!fs.existsSync(`/proc/${pid}`)) throw new Error('the cluster ended');
    return fs.existsSync(path.join(directory, file));
  }).catch((error: Error) => {
    throw new Error([error.message, ...logs()].join('\n'));
  });
  assertMachineUnchanged(directory);
}

const succeeds = (command: Promise<unknown>): Promise<boolean> =>
  command.then(
    () => true,
    () => false,
  );

/** Pods, mounts and the network end with process 1. Throws if the machine's settings have changed. */
export async function stopCluster(directory: string): Promise<void> {
  if (read(directory, 'machine.json') === '') throw new Error(`${directory} is not a test cluster`);
  const pid = findProcess(directory);
  if (pid !== undefined) process.kill(pid, 'SIGKILL');
  for (const [cgroup] of read(directory, 'cgroups').matchAll(/\/.*\/belay-test-\d+$/gm))
    await until(
      `the removal of ${cgroup}`,
      () => !fs.existsSync(cgroup) || succeeds(run('find', [cgroup, '-type', 'd', '-delete'])),
    );
  assertMachineUnchanged(directory);
  fs.rmSync(directory, { recursive: true });
}

/** The directory of the cluster under test; undefined if the cluster was given by a kubeconfig. */
export const ownCluster = (): string | undefined => process.env['BELAY_TEST_CLUSTER'] || undefined;

function requireOwnCluster(): string {
  const directory = ownCluster();
  if (directory === undefined) throw new Error('this needs the built-in cluster, not --kubeconfig');
  return directory;
}

/** Kills the API server and waits until it is back. */
export async function restartApiServer(): Promise<void> {
  const directory = requireOwnCluster();
  const pid = read(directory, 'kube-apiserver.pid');
  await run('nsenter', [
    `--pid=/proc/${clusterPid(directory)}/ns/pid_for_children`,
    'sh',
    '-c',
    `kill -9 ${pid}`,
  ]);
  await until(
    'the API server',
    () => read(directory, 'kube-apiserver.pid') !== pid && succeeds(kubectl(['get', '--raw', '/readyz'])),
  );
}

export interface AuditedWrite {
  readonly verb: string;
  readonly requestURI: string;
  readonly user: { readonly username: string };
  readonly objectRef?: { readonly resource: string; readonly name?: string };
}

/** Every writing request of a user so far, including those that changed nothing. */
export const auditedWrites = (username: string): readonly AuditedWrite[] =>
  fs
    .readFileSync(path.join(requireOwnCluster(), 'logs/audit.log'), 'utf8')
    .split('\n')
    .slice(0, -1)
    .filter((line) => line.includes(username))
    .map((line) => JSON.parse(line) as AuditedWrite)
    .filter((write) => write.user.username === username);
