/** The network of an installation: four hosts in three zones, a bucket, and a proxy. */
import { writeFileSync } from 'node:fs';
import type { Millis } from '../../../src/base/units.ts';
import { admitOnly, delay, narrow } from '../../support/network/faults.ts';
import { addressOf, CONTROL, createNetwork, onHost, run } from '../../support/network/hosts.ts';
import type { Environment } from '../environment.ts';

export const ZONES: Readonly<Record<string, readonly string[]>> = {
  a: ['db1', 'db4'],
  b: ['db2'],
  c: ['db3'],
};
/** It has a member of `shop`, and the databases with a single member. No event loses it permanently. */
export const SHARED_HOST = 'db2';
export const BUCKET_HOST = 'bucket';
/** The machine on which a copy of a host's disk starts. */
export const COPY_HOST = 'copy';

const PROXY = { host: 'proxy', port: 3128 };
const NARROW = '20mbit';
const ONE_WAY: Millis = 30;

export const zoneOf = (host: string): string =>
  Object.keys(ZONES).find((zone) => ZONES[zone]!.includes(host))!;

/** The flags with which the hosts reach the control plane. The address is that of the packaged service. */
export const SERVER_FLAGS = ['--agent-listen', '0.0.0.0:7718', '--public-url', `https://${CONTROL}:7718`];

/** The prefix of an agent. restic judges a lock by the hostname in it, so each host has its own. */
export const asHost = (host: string): readonly string[] => [
  ...onHost(host),
  ...['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', host],
];

/** Starts tinyproxy, which tunnels only to port 443. The bucket drops the packets of every other host. */
function startProxy(): Record<string, string> {
  const file = '/run/tinyproxy.conf';
  writeFileSync(
    file,
    `Port ${PROXY.port}\nListen ${addressOf(PROXY.host)}\nConnectPort 443\nMaxClients 500\nLogFile "/run/tinyproxy.log"\n`,
  );
  run([...onHost(PROXY.host), 'tinyproxy', '-c', file]);
  admitOnly(BUCKET_HOST, [PROXY.host]);
  const url = `http://${PROXY.host}:${PROXY.port}`;
  return { HTTPS_PROXY: url, HTTP_PROXY: url };
}

/** Returns the variables that Belay's processes need in this network. */
export function createZones(environment: Environment): Record<string, string> {
  const has = environment.includes.bind(environment);
  createNetwork({ zones: ZONES, hosts: [BUCKET_HOST, PROXY.host, COPY_HOST], ipv6: has('ipv6'), dns: true });
  // With two such links, all traffic between zones crosses one.
  for (const zone of ['a', 'c']) {
    if (has('narrow-zone')) narrow(zone, NARROW);
    if (has('delayed-zone')) delay(zone, ONE_WAY / 2);
  }
  if (has('narrow-bucket')) narrow(BUCKET_HOST, NARROW);
  if (has('delayed-bucket')) delay(BUCKET_HOST, ONE_WAY);
  return has('proxy') ? startProxy() : {};
}
