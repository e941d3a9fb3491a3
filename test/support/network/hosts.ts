/**
 * Named hosts in zones, as network namespaces. This process is the host `control`, on the central bridge. A zone is a bridge
 * with one link to the central bridge, and a host has one link to its zone or to the central bridge.
 */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import os from 'node:os';
import { INSIDE } from '../../all/sandbox.ts';

export const HOSTS = ['db1', 'db2', 'db3'] as const;
/** Where the hosts reach the control plane and the test's clients: the central bridge. */
export const CONTROL = 'control';

export interface NetworkOptions {
  /** The hosts outside the zones. Without `zones`, the default is `HOSTS`. */
  readonly hosts?: readonly string[];
  /** The hosts of each zone. */
  readonly zones?: Readonly<Record<string, readonly string[]>>;
  /** Only loopback has an IPv4 address. */
  readonly ipv6?: boolean;
  /** The names come from dnsmasq on `control`, instead of `/etc/hosts`. */
  readonly dns?: boolean;
}

/** The connection of a host or zone to the rest of the network. */
export interface Link {
  /** The end that is a port of `bridge`. */
  readonly port: string;
  bridge: string;
  /** The other end, and the prefix that runs a command in its namespace. */
  readonly peer: string;
  readonly atPeer: readonly string[];
}

const CENTRE = 'br0';
const links = new Map<string, Link>();
let names: readonly string[] = [];
let isIpv6 = false;

export function run([command = '', ...args]: readonly string[], input = ''): void {
  execFileSync(command, args, { input });
}

export const ip = (prefix: readonly string[], ...lines: readonly string[]): void =>
  run([...prefix, 'ip', '-batch', '-'], `${lines.join('\n')}\n`);

/** The prefix that runs a command on a host. */
export const onHost = (host: string): readonly string[] =>
  host === CONTROL ? [] : ['nsenter', `--net=/run/netns/${host}`];

/** The flags with which a plain `mongod` listens on every address of its host. */
export const bindAll = (): readonly string[] =>
  isIpv6 ? ['--ipv6', '--bind_ip_all'] : ['--bind_ip', '0.0.0.0'];

/** All hosts, with `control`. */
export const hostNames = (): readonly string[] => names;

function numberOf(host: string): number {
  if (!names.includes(host)) throw new Error(`the network has no host ${host}`);
  return names.indexOf(host) + 1;
}

export const addressOf = (host: string): string => `${isIpv6 ? 'fd00:b::' : '192.0.2.'}${numberOf(host)}`;

const macOf = (host: string): string => `02:00:00:00:00:${numberOf(host).toString(16).padStart(2, '0')}`;

export function linkOf(hostOrZone: string): Link {
  const link = links.get(hostOrZone);
  if (link === undefined) throw new Error(`the network has no host or zone ${hostOrZone}`);
  return link;
}

function replaceFile(target: string, source: string, text: string): void {
  writeFileSync(source, text);
  run(['mount', '--bind', source, target]);
}

function publishNames(dns: boolean): void {
  const local = `127.0.0.1 localhost ${os.hostname()}\n${isIpv6 ? '::1 localhost\n' : ''}`;
  const table = names.map((name) => `${addressOf(name)} ${name}\n`).join('');
  replaceFile('/etc/hosts', '/run/hosts', dns ? local : local + table);
  if (!dns) return;
  writeFileSync('/run/names', table);
  replaceFile('/etc/resolv.conf', '/run/resolv.conf', `nameserver ${addressOf(CONTROL)}\n`);
  run([
    ...[
      'dnsmasq',
      '--conf-file=/dev/null',
      '--pid-file=/run/dnsmasq.pid',
      '--user=root',
      '--log-facility=/run/dnsmasq.log',
    ],
    ...['--no-resolv', '--no-hosts', '--addn-hosts=/run/names', '--local=/#/'],
  ]);
}

/** The neighbour entries are permanent, as across a router: a failed ARP request would tell the host that its peer is gone. */
function configure(host: string, device: string): void {
  ip(
    onHost(host),
    'link set lo up',
    `link set ${device} address ${macOf(host)} up`,
    `address add ${addressOf(host)}/${isIpv6 ? '64 nodad' : '24'} dev ${device}`,
    ...names
      .filter((other) => other !== host)
      .map((other) => `neighbour add ${addressOf(other)} lladdr ${macOf(other)} dev ${device} nud permanent`),
  );
}

function addHost(host: string, bridge: string): void {
  ip(
    [],
    `netns add ${host}`,
    `link add name ${host} type veth peer name eth0 netns ${host}`,
    `link set dev ${host} master ${bridge} up`,
  );
  links.set(host, { port: host, bridge, peer: 'eth0', atPeer: onHost(host) });
  configure(host, 'eth0');
}

function addZone(zone: string, hosts: readonly string[]): void {
  const [bridge, port, peer] = [`zone-${zone}`, `to-${zone}`, `from-${zone}`];
  ip(
    [],
    `link add ${bridge} up type bridge`,
    `link add ${port} type veth peer name ${peer}`,
    `link set ${port} master ${CENTRE} up`,
    `link set ${peer} master ${bridge} up`,
  );
  links.set(zone, { port, bridge: CENTRE, peer, atPeer: [] });
  for (const host of hosts) addHost(host, bridge);
}

/** Creates the bridges, the hosts and their names. A name has at most eight characters. */
export function createNetwork(options: NetworkOptions = {}): void {
  const { zones = {}, hosts = options.zones ? [] : HOSTS, ipv6 = false, dns = false } = options;
  if (process.env[INSIDE] === undefined || Object.keys(os.networkInterfaces()).some((name) => name !== 'lo'))
    throw new Error('createNetwork must run once, inside isolated()');
  names = [CONTROL, ...Object.values(zones).flat(), ...hosts];
  isIpv6 = ipv6;
  run(['mount', '-t', 'tmpfs', 'tmpfs', '/run']);
  ip([], `link add ${CENTRE} type bridge`);
  configure(CONTROL, CENTRE);
  for (const [zone, members] of Object.entries(zones)) addZone(zone, members);
  for (const host of hosts) addHost(host, CENTRE);
  publishNames(dns);
}
