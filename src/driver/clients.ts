/** Lists the applications that use a member. */
import type { Db, Document } from 'mongodb';
import { attempt } from '../base/attempt.ts';
import { HOUR } from '../base/units.ts';
import { type Client, clientKey, MOST_CLIENTS } from '../protocol/clients.ts';
import type { ExternalClient } from '../protocol/external.ts';

const CLIENT_METADATA_LOG_ID = 51800;
const MOST_CHARACTERS = 128;
const INTERNAL_DRIVER = /^(NetworkInterfaceTL|MongoDB Internal Client)/;
/** Discovery reports pbm-agents separately. */
const OWN_APPLICATION = /^(OplogFetcher|belay-(agent|watch|mcp)$|pbm(-|$))/;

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

/** A driver disconnects from a hidden member once it has discovered the others, so the log counts too. */
export async function readClients(admin: Db, now: Date): Promise<readonly ExternalClient[]> {
  const open = await readConnected(admin);
  const { log = [] } = await admin.command({ getLog: 'global' });
  const recent = (log as readonly string[])
    .flatMap(parseEntry)
    .filter(({ id, t }) => id === CLIENT_METADATA_LOG_ID && now.getTime() - Date.parse(t.$date) < HOUR)
    .flatMap(({ attr }) => clientOf(attr?.remote, attr?.doc));
  return unique([
    ...recent.map((client) => ({ ...client, connected: false })),
    ...open.map((client) => ({ ...client, connected: true })),
  ]).slice(0, MOST_CLIENTS);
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

function clientOf(remote: unknown, metadata: Document | undefined): readonly Client[] {
  const driver = String(metadata?.['driver']?.name ?? '');
  const application = String(metadata?.['application']?.name ?? driver);
  if (typeof remote !== 'string' || INTERNAL_DRIVER.test(driver) || OWN_APPLICATION.test(application))
    return [];
  const name = application.replace(/\p{Cc}/gu, ' ').slice(0, MOST_CHARACTERS);
  return [{ address: remote.replace(/:\d+$/, ''), ...(name !== '' && { application: name }) }];
}
