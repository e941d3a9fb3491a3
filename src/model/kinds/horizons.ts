/** The schema and rules of `spec.connectivity`. */
import { z } from 'zod';
import type { Problem } from '../../base/error.ts';
import { isDnsName, isIpLiteral } from '../schema/network.ts';
import { isMap, type Loose, listAt, numberAt, textAt } from '../schema/paths.ts';

/** The horizon of the routes that `spec.exposure` opens. */
export const PUBLIC_HORIZON = 'belay-public';

const MAX_HORIZONS = 16;
const PATH = 'spec.connectivity.replicaSetHorizons';

export const connectivitySchema = z.strictObject({
  replicaSetHorizons: z
    .array(z.record(z.string(), z.string()))
    .default([])
    .describe(
      'For each member, its external addresses by horizon name, such as external: "db0.example.com:27017". Requires TLS. Belay does not route these addresses.',
    ),
});

export const horizonHost = (address: string): string => address.replace(/:\d+$/, '').toLowerCase();

/** The address as mongod reports it. */
export const withHorizonPort = (address: string): string => `${horizonHost(address)}:${portOf(address)}`;

const portOf = (address: string): number => Number(/:(\d+)$/.exec(address)?.[1] ?? 27_017);

export function horizonProblems(spec: Loose): readonly Problem[] {
  const entries = listAt(spec, 'connectivity', 'replicaSetHorizons');
  const members = numberAt(spec, 'members');
  if (entries.length === 0 || members === undefined || !entries.every(isMap)) return [];
  if (textAt(spec, 'security', 'tls', 'mode') === 'disabled')
    return [
      { path: PATH, message: 'horizons are selected by the TLS server name; enable spec.security.tls.mode' },
    ];
  if (entries.length !== members)
    return [{ path: PATH, message: `needs one entry per member: ${members}, not ${entries.length}` }];
  const names = Object.keys(entries[0] ?? {}).sort();
  if (names.length > MAX_HORIZONS)
    return [{ path: PATH, message: `can have at most ${MAX_HORIZONS} horizon names` }];
  const addresses = new Set<string>();
  return entries.flatMap((entry, index) => {
    const path = `${PATH}[${index}]`;
    if (Object.keys(entry).sort().join() !== names.join())
      return [{ path, message: `must have the same horizon names as the first entry: ${names.join(', ')}` }];
    const hosts = new Set<string>();
    return Object.entries(entry).flatMap(([name, address]) => {
      if (typeof address !== 'string') return [];
      const message = nameProblem(name) ?? addressProblem(address, hosts, addresses);
      hosts.add(horizonHost(address));
      addresses.add(withHorizonPort(address));
      return message === undefined ? [] : [{ path: `${path}.${name}`, message }];
    });
  });
}

function nameProblem(name: string): string | undefined {
  if (name === PUBLIC_HORIZON) return 'this horizon name is reserved for spec.exposure; choose another';
  return /^[a-z0-9][\w.-]{0,62}$/i.test(name)
    ? undefined
    : 'a horizon name starts with a letter or digit and has at most 63 letters, digits, dots, dashes and underscores';
}

function addressProblem(
  address: string,
  hosts: ReadonlySet<string>,
  addresses: ReadonlySet<string>,
): string | undefined {
  const [host, port] = [horizonHost(address), portOf(address)];
  if (isIpLiteral(host) || !isDnsName(host) || port < 1 || port > 65_535)
    return 'must be a DNS name and port, such as "db0.example.com:27017"; MongoDB does not accept IP addresses in horizons';
  if (hosts.has(host)) return `${host} is in another horizon of this member; use a different name in each`;
  return addresses.has(withHorizonPort(address)) ? `${address} is listed twice` : undefined;
}
