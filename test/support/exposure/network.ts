/** A second, public network for the hosts of `namespaces.ts`, with two clients that cannot reach the private one. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync } from 'node:fs';
import path from 'node:path';
import type { MongoDBStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import type { Database } from '../database.ts';
import { CONTROL, createNetwork, HOSTS, onHost } from '../namespaces.ts';
import { Stack } from '../stack.ts';
import type { Calls } from './clientProcess.ts';

const NUMBERS: Readonly<Record<string, number>> = { db1: 2, db2: 3, db3: 4, inside: 20, outside: 40 };
export const INSIDE_CIDRS = ['198.51.100.16/28', '2001:db8::20/124'];
export const OUTSIDE_CIDRS = ['198.51.100.40/32', '2001:db8::40/128'];

export const publicIps = (name: string): readonly [string, string] => [
  `198.51.100.${NUMBERS[name]}`,
  `2001:db8::${NUMBERS[name]}`,
];
export const privateIps = (name: string): readonly [string, string] => [
  `192.0.2.${NUMBERS[name]}`,
  `fd00::${NUMBERS[name]}`,
];
export const publicName = (host: string): string => `${host}.example.test`;
export const ipFlags = (host: string): readonly string[] => [
  '--bind-ip',
  ...privateIps(host),
  '--public-ip',
  ...publicIps(host),
];

export function runOn(host: string | null, words: readonly string[], input = ''): string {
  const [command = '', ...args] = [...(host === null ? [] : onHost(host)), ...words];
  return execFileSync(command, args, { input, encoding: 'utf8' });
}

/** Creates both networks and starts a control plane. `HOST.vpn.test` is a second name of a private address. */
export function startWithPublicNetwork(): Promise<Stack> {
  createNetwork();
  const ip = (host: string | null, ...lines: readonly string[]): string =>
    runOn(host, ['ip', '-batch', '-'], `${lines.join('\n')}\n`);
  ip(null, 'link add br1 type bridge mcast_snooping 0', 'link set br1 up');
  for (const client of ['inside', 'outside']) ip(null, `netns add ${client}`);
  for (const name of Object.keys(NUMBERS)) {
    const [v4, v6] = publicIps(name);
    ip(
      null,
      `link add pub-${name} type veth peer name eth1 netns ${name}`,
      `link set pub-${name} master br1 up`,
    );
    ip(name, `address add ${v4}/24 dev eth1`, `address add ${v6}/64 dev eth1 nodad`, 'link set eth1 up');
  }
  for (const host of HOSTS) {
    ip(host, `address add ${privateIps(host)[1]}/64 dev eth0 nodad`);
    appendFileSync(
      '/run/hosts',
      `${publicIps(host)[0]} ${publicName(host)}\n${privateIps(host)[0]} ${host}.vpn.test\n`,
    );
  }
  const args = ['--agent-listen', '[::]:7718', '--public-url', `https://${CONTROL}:7718`];
  return Stack.start({ agents: [], server: { args } });
}

export type Client = <K extends keyof Calls>(
  name: K,
  ...args: Parameters<Calls[K]>
) => Promise<Awaited<ReturnType<Calls[K]>>>;

/** Takes one call at a time. The process ends with the PID namespace. */
export function startClient(namespace: string): Client {
  const [command = '', ...prefix] = onHost(namespace);
  const script = path.join(import.meta.dirname, 'clientProcess.ts');
  const child = spawn(command, [...prefix, process.execPath, script], {
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  return (async (...call: unknown[]) => {
    child.send(call);
    const [{ value, error }] = await once(child, 'message');
    if (error !== undefined) throw new Error(error);
    return value;
  }) as Client;
}

export const endpointsOf = async (
  db: Database,
  kind: 'public' | 'private',
): Promise<MongoDBStatus['endpoints']> =>
  ((await db.status()) as unknown as MongoDBStatus).endpoints.filter((endpoint) => endpoint.kind === kind);

export const exposedOf = async (db: Database): Promise<unknown> =>
  (await db.status()).conditions?.find(({ type }) => type === 'Exposed');

export const printedString = async ({ stack, name }: Database): Promise<string> =>
  (await stack.run('connect', name, '--public', '--user', `${name}-app`, '--print')).trim();

/** For each endpoint, whether the client reaches its port on the host's public IPv4 and IPv6 address. */
export async function reached(
  client: Client,
  endpoints: MongoDBStatus['endpoints'],
  ca: string | null = null,
): Promise<readonly boolean[]> {
  const results: boolean[] = [];
  for (const { host, port } of endpoints)
    for (const ip of publicIps(host.split('.')[0] as string))
      results.push(await client('reaches', ip, port, ca));
  return results;
}
