/** Lists the applications that use a member. */
import type { Db, Document } from 'mongodb';
import { attempt } from '../base/attempt.ts';
import { HOUR, type Millis, SECOND } from '../base/units.ts';
import { type Client, clientKey, MOST_CLIENTS } from '../protocol/clients.ts';
import type { ExternalClient } from '../protocol/external.ts';
import type { ClientCount } from '../protocol/facts.ts';

const CLIENT_METADATA_LOG_ID = 51800;
const MOST_CHARACTERS = 128;
const INTERNAL_DRIVER = /^(NetworkInterfaceTL|MongoDB Internal Client)/;
/** Discovery reports pbm-agents separately. */
const OWN_APPLICATION = /^(OplogFetcher|belay-(agent|watch|mcp|migrate)$|pbm(-|$))/;

/** The clients that are connected now. */
export async function readConnected(admin: Db): Promise<readonly Client[]> {
  const open = await admin
    .aggregate([
      { $currentOp: { allUsers: true, idleConnections: true } },
      { $match: { clientMetadata: { $exists: true } } },
      { $project: { client: 1, 'clientMetadata.driver.name': 1, 'clientMetadata.application': 1 } },
    ])
    .toArray();
  return unique(open.flatMap((op) => clientOf(op['client'], op['clientMetadata'])));
}

/** The applications with the most connections, including other members. */
export async function readLargestClients(admin: Db, count: number): Promise<readonly ClientCount[]> {
  const address = { $regexFind: { input: '$client', regex: '^.*(?=:)' } };
  const application = { $ifNull: ['$appName', '$clientMetadata.driver.name'] };
  const groups = await admin
    .aggregate(
      [
        { $currentOp: { allUsers: true, idleConnections: true, localOps: true, truncateOps: true } },
        { $match: { client: { $type: 'string' } } },
        { $project: { address, application } },
        { $sortByCount: { $mergeObjects: { address: '$address.match', application: '$application' } } },
        { $limit: count },
      ],
      { maxTimeMS: 2 * SECOND },
    )
    .toArray();
  return groups.map(({ _id: { address = 'unknown', application }, count: connections }) => ({
    address,
    ...(application && { application: safeName(String(application)) }),
    connections,
  }));
}

const safeName = (application: string): string =>
  application
    .replace(/[\p{Cc}\p{Bidi_Control}]/gu, ' ')
    .slice(0, MOST_CHARACTERS)
    .toWellFormed();

/** When each client of one member was last seen, by the member's clock. */
export type SeenClients = Map<string, { readonly client: Client; readonly at: Millis }>;

/**
 * The clients of the last hour. A driver disconnects from a hidden member once it has discovered the others, so the log
 * counts too. getLog keeps only 1,024 entries, so `seen` carries the clients from one call to the next.
 */
export async function readClients(
  admin: Db,
  now: Date,
  seen: SeenClients,
): Promise<readonly ExternalClient[]> {
  const open = await readConnected(admin);
  const { log = [] } = await admin.command({ getLog: 'global' });
  const logged = (log as readonly string[])
    .flatMap(parseEntry)
    .filter(({ id }) => id === CLIENT_METADATA_LOG_ID)
    .flatMap(({ t, attr }) =>
      clientOf(attr?.remote, attr?.doc).map((client) => ({ client, at: Date.parse(t.$date) })),
    );
  const newestFirst = [...seen.values(), ...logged, ...open.map((client) => ({ client, at: now.getTime() }))]
    .filter(({ at }) => now.getTime() - at < HOUR)
    .sort((a, b) => b.at - a.at);
  seen.clear();
  for (const one of newestFirst)
    if (seen.size < MOST_CLIENTS && !seen.has(clientKey(one.client))) seen.set(clientKey(one.client), one);
  const connected = new Set(open.map(clientKey));
  return unique([...seen].map(([key, { client }]) => ({ ...client, connected: connected.has(key) })));
}

/** Sorted. The last entry of a client wins. */
const unique = <T extends Client>(clients: readonly T[]): readonly T[] =>
  [...new Map(clients.map((client) => [clientKey(client), client]))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, client]) => client);

/** getLog truncates long entries, so they are not always valid JSON. */
function parseEntry(line: string): readonly Document[] {
  return attempt(() => [JSON.parse(line)], []);
}

/** Empty for other servers and for Belay's own connections. */
export function clientOf(remote: unknown, metadata: Document | undefined): readonly Client[] {
  const driver = String(metadata?.['driver']?.name ?? '');
  const application = String(metadata?.['application']?.name ?? driver);
  if (typeof remote !== 'string' || INTERNAL_DRIVER.test(driver) || OWN_APPLICATION.test(application))
    return [];
  const name = safeName(application);
  return [{ address: remote.replace(/:\d+$/, ''), ...(name !== '' && { application: name }) }];
}
