/** Lists the applications that use a member. */
import type { Db, Document } from 'mongodb';
import { HOUR } from '../../base/units.ts';
import type { ExternalClient } from '../../protocol/external.ts';

const CLIENT_METADATA_LOG_ID = 51800;
const MOST_CLIENTS = 50;
const MOST_CHARACTERS = 128;

/** A driver disconnects from a hidden member once it has discovered the others, so the log counts too. */
export async function readClients(admin: Db, now: Date): Promise<readonly ExternalClient[]> {
  const open = await admin
    .aggregate([
      { $currentOp: { allUsers: true, idleConnections: true } },
      { $match: { clientMetadata: { $exists: true } } },
      { $project: { client: 1, clientMetadata: 1 } },
    ])
    .toArray();
  const { log = [] } = await admin.command({ getLog: 'global' });
  const recent = (log as readonly string[])
    .flatMap(parseEntry)
    .filter(({ id, t }) => id === CLIENT_METADATA_LOG_ID && now.getTime() - Date.parse(t.$date) < HOUR);
  const all = [
    ...recent.flatMap(({ attr }) => clientOf(attr?.remote, attr?.doc, false)),
    ...open.flatMap((op) => clientOf(op['client'], op['clientMetadata'], true)),
  ];
  const unique = new Map(all.map((client) => [`${client.address} ${client.application}`, client]));
  return [...unique]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .slice(0, MOST_CLIENTS)
    .map(([, client]) => client);
}

/** getLog truncates long entries, so they are not always valid JSON. */
function parseEntry(line: string): readonly Document[] {
  try {
    return [JSON.parse(line)];
  } catch {
    return [];
  }
}

function clientOf(
  remote: unknown,
  metadata: Document | undefined,
  connected: boolean,
): readonly ExternalClient[] {
  const driver = String(metadata?.['driver']?.name ?? '');
  const application = String(metadata?.['application']?.name ?? driver);
  const internal = /^(NetworkInterfaceTL|MongoDB Internal Client|OplogFetcher|belay|pbm)/.test(application);
  if (typeof remote !== 'string' || internal) return [];
  const name = application.replace(/\p{Cc}/gu, ' ').slice(0, MOST_CHARACTERS);
  return [{ address: remote.replace(/:\d+$/, ''), ...(name !== '' && { application: name }), connected }];
}
