/** What must change in the applications of a recovered database. */

import { belay } from '../../../../base/commandLine.ts';
import type { DatabaseRecord } from './record.ts';

type Connection = DatabaseRecord['connection'];

/** The `host:port` of each server in a connection string without credentials. */
export const addressesIn = (connectionString: string): readonly string[] =>
  /^mongodb:\/\/([^/]+)/.exec(connectionString)?.[1]?.split(',') ?? [];

const optionsIn = (connectionString: string): string => connectionString.split('?')[1] ?? '';

const certificatesIn = (pem: string): readonly string[] =>
  pem.replace(/\s/g, '').match(/BEGINCERTIFICATE-----[^-]+/g) ?? [];

function stringChange(what: string, earlier: string, current = ''): readonly string[] {
  if (current === '') return [`the ${what} ${earlier} no longer exists`];
  const known = addressesIn(earlier);
  const reached = known.filter((address) => addressesIn(current).includes(address));
  const change = `change the ${what} from ${earlier} to ${current}`;
  if (reached.length === 0 || optionsIn(earlier) !== optionsIn(current)) return [change];
  const keepsFailover = reached.length === known.length;
  return keepsFailover
    ? []
    : [`${change}; until then, they can start only while ${reached.join(' or ')} is up`];
}

/** Without a record, the earlier connection is unknown. */
export function applicationChanges(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  earlier: Connection | undefined,
  current: Connection,
): readonly string[] {
  const printCa = belay(namespace, 'connect', name, '-o', 'jsonpath={.caPem}');
  const trusted = certificatesIn(earlier?.caPem ?? '');
  const hasNewCa = current.tls && certificatesIn(current.caPem).some((ca) => !trusted.includes(ca));
  const publicString = earlier?.publicConnectionString;
  return [
    ...(earlier === undefined
      ? [`set the connection string to ${current.connectionString}`]
      : stringChange('connection string', earlier.connectionString, current.connectionString)),
    ...(publicString === undefined
      ? []
      : stringChange('public connection string', publicString, current.publicConnectionString)),
    ...(hasNewCa
      ? [`replace any client certificates, and trust the CA that this command prints: ${printCa}`]
      : []),
  ];
}
