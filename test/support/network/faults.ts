/** Faults of the network of `hosts.ts`. No sender gets an error: the packets vanish or arrive late. */

import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import type { Millis } from '../../../src/base/units.ts';
import { addressOf, CONTROL, HOSTS, hostNames, ip, linkOf, onHost, run } from './hosts.ts';

/** Ends a fault. */
export type Undo = () => void;

/** An nftables match for packets from or to these hosts. */
function match(side: 'saddr' | 'daddr', hosts: readonly string[]): string {
  return `${isIPv6(addressOf(CONTROL)) ? 'ip6' : 'ip'} ${side} { ${hosts.map(addressOf)} }`;
}

/** Drops the packets that match the rule of a hook. */
function drop(host: string, table: string, rules: { input?: string; output?: string }): Undo {
  const chains = Object.entries(rules).map(
    ([hook, rule]) => `chain ${hook} { type filter hook ${hook} priority 0; ${rule} drop; }\n`,
  );
  run([...onHost(host), 'nft', '-f', '-'], `table inet ${table} {\n${chains.join('')}}\n`);
  return () => dropNothing(host, table);
}

const dropNothing = (host: string, table: string): void =>
  run([...onHost(host), 'nft', 'delete', 'table', 'inet', table]);

/** Drops all packets between a host and the given others, by default all. `heal` ends this. */
export function cut(host: string, from: readonly string[] = hostNames()): void {
  const others = from.filter((name) => name !== host);
  drop(host, 'partition', { input: match('saddr', others), output: match('daddr', others) });
}

/** Stops a host from connecting to the other `HOSTS`, which can still connect to it. `heal` ends this. */
export function cutOutgoing(host: string, ports: readonly number[]): void {
  const others = HOSTS.filter((name) => name !== host);
  drop(host, 'partition', { output: `${match('daddr', others)} tcp dport { ${ports} }` });
}

export const heal = (host: string): void => dropNothing(host, 'partition');

/** Drops the packets between a host and one port of `control`, which so stands for a machine in another zone. */
export const cutControlPort = (host: string, port: number): Undo =>
  drop(host, `control_${port}`, {
    input: `${match('saddr', [CONTROL])} tcp sport ${port}`,
    output: `${match('daddr', [CONTROL])} tcp dport ${port}`,
  });

/** A firewall that drops the packets of all but these hosts. */
export function admitOnly(host: string, admitted: readonly string[]): Undo {
  const others = hostNames().filter((name) => name !== host && !admitted.includes(name));
  return drop(host, 'firewall', { input: match('saddr', others) });
}

/** Drops every packet on the link of a host or zone. Its processes keep running, and the hosts of a zone still reach each other. */
export function silence(hostOrZone: string): Undo {
  const link = linkOf(hostOrZone);
  ip([], `link set dev ${link.port} nomaster`);
  return () => ip([], `link set dev ${link.port} master ${link.bridge}`);
}

/** The resolver drops the queries of these hosts. The network must have `dns`. */
export const failResolver = (hosts: readonly string[]): Undo =>
  drop(CONTROL, 'resolver', { input: `${match('saddr', hosts)} meta l4proto { tcp, udp } th dport 53` });

/** Limits each direction of the link of a host or zone to a rate of `tc`, such as `2mbit`. A second call changes the rate. */
export function narrow(hostOrZone: string, rate: string): Undo {
  const { port, peer, atPeer } = linkOf(hostOrZone);
  const onBothEnds = (verb: string, ...qdisc: readonly string[]): void => {
    run(['tc', 'qdisc', verb, 'dev', port, 'root', ...qdisc]);
    run([...atPeer, 'tc', 'qdisc', verb, 'dev', peer, 'root', ...qdisc]);
  };
  onBothEnds('replace', 'tbf', 'rate', rate, 'burst', '64kb', 'latency', '200ms');
  return () => onBothEnds('delete');
}

/**
 * Delays each direction of the link of a host or zone from now on. It needs the packages vde-switch and vde-wirefilter,
 * because not every kernel has netem.
 */
export function delay(hostOrZone: string, oneWay: Millis): void {
  const link = linkOf(hostOrZone);
  const [bridge, near, far] = [`wire-${hostOrZone}`, `near-${hostOrZone}`, `far-${hostOrZone}`];
  ip(
    [],
    `link add ${bridge} up type bridge`,
    ...[near, far].map((tap) => `tuntap add ${tap} mode tap`),
    `link set ${near} master ${bridge} txqueuelen 10000 up`,
    `link set ${far} master ${link.bridge} txqueuelen 10000 up`,
    `link set dev ${link.port} master ${bridge}`,
  );
  link.bridge = bridge;
  // wirefilter ends when its input does.
  const script = `vde_switch --daemon --hub --tap ${near} --sock "$0" </dev/null &&
    sleep infinity | wirefilter -v "$0:tap://${far}" -d ${oneWay}`;
  spawn('sh', ['-c', script, `/run/${bridge}`], { stdio: 'ignore' }).unref();
}

/** The DNS no longer knows this host. The network must have `dns`. */
export function forgetName(host: string): Undo {
  const table = readFileSync('/run/names', 'utf8');
  const publish = (text: string): void => {
    writeFileSync('/run/names', text);
    process.kill(Number(readFileSync('/run/dnsmasq.pid', 'utf8')), 'SIGHUP');
  };
  publish(table.replace(`${addressOf(host)} ${host}\n`, ''));
  return () => publish(table);
}
