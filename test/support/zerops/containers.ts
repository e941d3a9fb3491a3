/**
 * Runs uploaded artifacts, each in its own network, mount and PID namespaces on the bridge of `createNetwork`. Containers
 * find MongoDB through `environment`, because preparation commands are not run.
 */
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs';
import { BlockList, connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { onHost } from '../namespaces.ts';
import type { Containers, FakeService } from './model.ts';
import type { RouteRule, Setup } from './requests.ts';

/** The container has its own /tmp and /var, so it sees the machine's, which may hold the binaries, below /mnt/machine. */
const BOOT = `set -e
mount -t tmpfs tmpfs /mnt; mkdir /mnt/www "/mnt/$3"
mount --bind "$1" /mnt/www; mount --bind "$2" "/mnt/$3"
for d in tmp var; do mkdir -p /mnt/machine/$d; mount --rbind /$d /mnt/machine/$d; done
mount -t tmpfs tmpfs /var; mkdir /var/www; mount --bind /mnt/www /var/www
mount -t tmpfs tmpfs /tmp
cd /var/www; "$4" & wait $!`;

export class NamespaceContainers implements Containers {
  readonly #directory: string;
  readonly #environment: Readonly<Record<string, string>>;
  readonly #networks = new Set<string>();
  readonly #running = new Map<
    string,
    { name: string; child: ChildProcess; closed: Promise<unknown>; boot(): void }
  >();
  #proxies: readonly Server[] = [];

  constructor(directory: string, environment: Readonly<Record<string, string>>) {
    this.#directory = directory;
    this.#environment = Object.fromEntries(
      Object.entries(environment).map(([name, value]) => [
        name,
        value.replace(/(^|:)(?=\/(tmp|var)\/)/g, '$1/mnt/machine'),
      ]),
    );
  }

  readonly start = async (service: FakeService, { run, deploy }: Setup, archive: Buffer): Promise<void> => {
    const { id, name } = service;
    const [volume, log] = [join(this.#directory, run.volume.hostname), join(this.#directory, `${name}.log`)];
    mkdirSync(volume, { recursive: true });
    this.#connect(name);
    const variables = Object.fromEntries(service.variables.map(({ key, content }) => [key, content]));
    const env = {
      PATH: '/usr/sbin:/usr/bin:/bin',
      HOME: '/tmp',
      ...this.#environment,
      ...variables,
      ...run.envVariables,
    };
    const script = ['sh', '-c', BOOT, 'sh', this.#unpack(archive), volume, run.volume.hostname, run.start];
    const [command = '', ...args] = [
      ...onHost(name),
      'unshare',
      '--mount',
      '--pid',
      '--mount-proc',
      '--kill-child',
      ...script,
    ];
    const boot = (): ChildProcess => {
      const output = openSync(log, 'a');
      // The pipe closes when the container's processes have ended.
      const child = spawn(command, args, { env, stdio: ['ignore', 'pipe', output] });
      child.stdout?.resume();
      closeSync(output);
      this.#running.set(id, { name, child, closed: once(child, 'close'), boot });
      return child;
    };
    const child = boot();
    const { exec, failureTimeout } = deploy.readinessCheck;
    const probe = [
      `--mount=/proc/${child.pid}/ns/mnt`,
      `--pid=/proc/${child.pid}/ns/pid_for_children`,
      exec.command,
    ];
    for (const end = Date.now() + failureTimeout * 1000; Date.now() < end && child.exitCode === null;) {
      await sleep(300);
      if (await promisify(execFile)('nsenter', probe).catch(() => false)) return;
    }
    await this.remove(service);
    throw new Error(`readiness check failed: ${readFileSync(log, 'utf8').slice(-500)}`);
  };

  /** Kills a container without warning, or deletes a volume. */
  readonly remove = async ({ id, name }: FakeService): Promise<void> => {
    const container = this.#running.get(id);
    this.#running.delete(id);
    container?.child.kill('SIGKILL');
    await container?.closed;
    rmSync(join(this.#directory, name), { recursive: true, force: true, maxRetries: 5 });
  };

  async crash(service: FakeService): Promise<void> {
    const container = this.#running.get(service.id);
    await this.remove(service);
    container?.boot();
  }

  /** IPv4 routes listen on the bridge. */
  readonly publish = async (routes: readonly RouteRule[]): Promise<void> => {
    for (const proxy of this.#proxies) proxy.close();
    this.#proxies = routes
      .filter(({ publicIpType }) => publicIpType === 'IP_V4')
      .map((route) => this.#proxy(route));
    await Promise.all(this.#proxies.map((proxy) => once(proxy, 'listening')));
  };

  #proxy({ firewallIpRanges, serviceStackId, internalPort, publicPort }: RouteRule): Server {
    const allowed = new BlockList();
    for (const [address = '', bits] of firewallIpRanges.map((cidr) => cidr.split('/')))
      allowed.addSubnet(address, Number(bits));
    return createServer((client) => {
      const container = this.#running.get(serviceStackId);
      if (container && allowed.check(client.remoteAddress ?? ''))
        pipeline(client, connect(internalPort, container.name), client, () => {});
      else client.destroy();
    }).listen(publicPort, '192.0.2.1');
  }

  #unpack(archive: Buffer): string {
    const target = join(this.#directory, createHash('sha1').update(archive).digest('hex'));
    if (existsSync(target)) return target;
    mkdirSync(target);
    execFileSync('tar', ['-xz', '-C', target], { input: archive });
    return target;
  }

  #connect(name: string): void {
    if (this.#networks.has(name)) return;
    const number = 10 + this.#networks.add(name).size;
    const ip = (prefix: readonly string[], input: string): void => {
      const [command = '', ...args] = [...prefix, 'ip', '-batch', '-'];
      execFileSync(command, args, { input });
    };
    execFileSync('ip', ['netns', 'add', name]);
    ip([], `link add c${number} type veth peer name eth0 netns ${name}\nlink set c${number} master br0 up\n`);
    ip(onHost(name), `link set lo up\naddress add 192.0.2.${number}/24 dev eth0\nlink set eth0 up\n`);
    appendFileSync('/run/hosts', `192.0.2.${number} ${name} ${name}.zerops\n`);
  }
}
