/** The warning about clients that may not follow a replica set to its new members. */
import { formatList } from '../../../../base/units.ts';
import { type DirectClient, isVisible } from '../../../../protocol/clients.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';

export const FOLLOW_THE_SET =
  'give applications a connection string with replicaSet and without directConnection';

/** `read`: the members whose clients are known. Null if there is nothing to warn about. */
export function directClientsText(
  rows: readonly ConfigMember[],
  read: readonly string[],
  clients: readonly DirectClient[],
): string | null {
  const effect = 'stop working when the old members lose their votes or leave';
  const name = ({ address, application }: DirectClient): string =>
    application === undefined ? address : `${application} at ${address}`;
  if (rows.filter((row) => isVisible(row) && read.includes(row.host)).length < 2) {
    const known = clients.length === 0 ? '' : `; check ${formatList(clients.map(name))}`;
    return `clients with directConnection, or in older drivers with one host and no replicaSet, ${effect}; Belay can recognize them only by comparing the clients of two members that are not hidden${known}`;
  }
  if (clients.length === 0) return null;
  const list = clients.map((client) => `${name(client)} (${client.member})`).join(', ');
  return `these clients are connected to only one member, as with directConnection, and may ${effect}: ${list}`;
}
