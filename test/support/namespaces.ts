/**
 * Network namespaces as hosts. The test file runs inside private network, mount and PID namespaces, which hold the
 * bridge, the host names and every process. The machine sees none of them, and the kernel removes them when the run ends.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { hasNamespaces, INSIDE, sandbox } from '../all/sandbox.ts';
import { has, ROOT } from './stack.ts';

export const HOSTS = ['db1', 'db2', 'db3'] as const;
/** Where the hosts reach the control plane and the test's clients: the bridge. */
export const CONTROL = 'control';

const TIME_LIMIT = 2_400_000;

const NAMES: readonly string[] = [CONTROL, ...HOSTS];
const addressOf = (name: string): string => `192.0.2.${NAMES.indexOf(name) + 1}`;

function missingRequirement(): string | null {
  if (process.getuid?.() !== 0) return 'network namespaces need root';
  if (!has('ip', '-V') || !has('nft', '--version')) return 'iproute2 and nftables must be installed';
  return hasNamespaces() ? null : 'this environment does not allow new namespaces';
}

/**
 * Declares `suite`, the tests of `file`. Outside the namespaces of `npm run test:all`, it declares one test that runs the
 * file again inside such namespaces. Where that is impossible it skips, except in CI. `prepare` runs before that
 * and can download; it returns environment variables for the suite.
 */
export function isolated(
  title: string,
  file: string,
  suite: () => void,
  prepare?: () => Promise<NodeJS.ProcessEnv>,
): void {
  const missing = missingRequirement();
  if (process.env[INSIDE] !== undefined && missing === null) {
    suite();
    return;
  }
  test(title, { timeout: TIME_LIMIT }, async ({ skip }) => {
    if (missing !== null && !process.env['CI']) skip(missing);
    expect(missing).toBeNull();
    const vitest = [
      process.execPath,
      path.join(ROOT, 'node_modules/vitest/vitest.mjs'),
      'run',
      '--reporter=verbose',
      file,
    ];
    const { prefix, env } = sandbox([]);
    const [program = '', ...args] = [...prefix, ...vitest];
    const child = spawn(program, args, {
      cwd: ROOT,
      env: { ...process.env, ...(await prepare?.()), ...env },
      stdio: ['ignore', 'inherit', 'inherit'],
    });
    onTestFinished(() => void child.kill('SIGKILL'));
    const [code] = await once(child, 'exit');
    expect(code, 'exit code of the isolated tests, whose report is above').toBe(0);
  });
}

function run([command = '', ...args]: readonly string[], input = ''): void {
  execFileSync(command, args, { input });
}

/** The prefix that runs a command on a host. */
export const onHost = (host: string): readonly string[] => ['nsenter', `--net=/run/netns/${host}`];

/** Creates the bridge, the hosts and their names. */
export function createNetwork(): void {
  if (process.env[INSIDE] === undefined || Object.keys(os.networkInterfaces()).some((name) => name !== 'lo'))
    throw new Error('createNetwork must run inside isolated()');
  run(['mount', '-t', 'tmpfs', 'tmpfs', '/run']);
  writeFileSync(
    '/run/hosts',
    `127.0.0.1 localhost ${os.hostname()}\n${NAMES.map((name) => `${addressOf(name)} ${name}\n`).join('')}`,
  );
  run(['mount', '--bind', '/run/hosts', '/etc/hosts']);
  const batch = ['ip', '-batch', '-'];
  const up = (name: string, device: string): string =>
    `link set lo up\naddress add ${addressOf(name)}/24 dev ${device}\nlink set ${device} up\n`;
  run(batch, `link add br0 address 02:00:00:00:00:01 type bridge\n${up(CONTROL, 'br0')}`);
  for (const host of HOSTS) {
    run(['ip', 'netns', 'add', host]);
    run(batch, `link add ${host} type veth peer name eth0 netns ${host}\nlink set ${host} master br0 up\n`);
    run([...onHost(host), ...batch], up(host, 'eth0'));
  }
}

/** Silently drops all packets between a host and the given others, by default everything on the bridge. */
export function cut(host: string, from: readonly string[] = NAMES): void {
  const others = from
    .filter((name) => name !== host)
    .map(addressOf)
    .join(', ');
  run(
    [...onHost(host), 'nft', '-f', '-'],
    `table ip partition {
      chain incoming { type filter hook input priority 0; ip saddr { ${others} } drop; }
      chain outgoing { type filter hook output priority 0; ip daddr { ${others} } drop; }
    }\n`,
  );
}

/** Stops a host from connecting to the other hosts, which can still connect to it. */
export function cutOutgoing(host: string, ports: readonly number[]): void {
  const others = HOSTS.filter((name) => name !== host).map(addressOf);
  run(
    [...onHost(host), 'nft', '-f', '-'],
    `table ip partition {
      chain outgoing { type filter hook output priority 0; ip daddr { ${others} } tcp dport { ${ports} } drop; }
    }\n`,
  );
}

export function heal(host: string): void {
  run([...onHost(host), 'nft', 'delete', 'table', 'ip', 'partition']);
}
