/** Describes the writes that reach a migration's source. */

import { formatDuration, formatList } from '../../../../base/units.ts';
import type { SourceWrites } from '../../../../protocol/migrationProgress.ts';

type Client = SourceWrites['clients'][number];

/** The clients that were seen writing. If the source names none, any connected client may be the writer. */
export function likelyWriters({ clients }: SourceWrites): readonly Client[] {
  const writing = clients.filter((client) => client.writing);
  return writing.length > 0 ? writing : clients;
}

function clientText({ address, application, user }: Client): string {
  const names = [application, user && `user ${user}`].filter(Boolean);
  return names.length === 0 ? address : `${address} (${names.join(', ')})`;
}

/** Describes the clients, jobs and index builds that can still change a source without current writes. */
export function risksText(risks: SourceWrites): string {
  const { inProgress, clients, indexBuilds = [], periodic = [] } = risks;
  const texts = [
    inProgress === null && 'it may have had recent writes, and does not list its clients',
    clients.length > 0 &&
      `clients that may have written recently are still connected: ${[...new Set(clients.map(clientText))].join(', ')}`,
    ...periodic.map(
      ({ namespace, periodMillis }) => `${namespace} is written about every ${formatDuration(periodMillis)}`,
    ),
    indexBuilds.length > 0 && `these indexes are still being built: ${indexBuilds.join(', ')}`,
  ];
  return texts.filter(Boolean).join('; ') || 'its last write may be only seconds ago';
}

export function sourceWritesText(activity: SourceWrites): string {
  const { writes, inProgress, clients } = activity;
  if (writes.length === 0 && !inProgress) return risksText(activity);
  const writers = likelyWriters(activity).map(clientText);
  const label = clients.some(({ writing }) => writing) ? 'writing clients' : 'connected clients';
  return [
    writes.length > 0 && `it has writes to ${formatList(writes.map(({ namespace }) => namespace))}`,
    inProgress && 'it has transactions or writes in progress',
    writers.length > 0 && `${label}: ${formatList([...new Set(writers)])}`,
  ]
    .filter(Boolean)
    .join('; ');
}
