/** What a notification takes from the stored incidents. An alert whose incident is not stored is sent all the same. */
import { MINUTE } from '../../../base/units.ts';
import { acknowledgementOf, type StoredIncident } from '../../../engine/incidents.ts';
import type { Store } from '../../../engine/store.ts';
import type { Alert } from '../../../protocol/notifications.ts';
import { categoryOf } from './grouping.ts';

async function incidentOf(store: Store, alert: Alert): Promise<StoredIncident | undefined> {
  const { kind, namespace, name: database, type, startedAt } = alert;
  if (kind !== 'MongoDB') return undefined;
  const since = Date.parse(startedAt);
  const query = { namespaces: [namespace], database, category: categoryOf(type), limit: 1 };
  // Each tracker finds the faults that depend on the time in a sweep of its own.
  const [overlapping] = await store.incidents({ ...query, since, until: since + MINUTE });
  return overlapping ?? (await store.incidents({ ...query, open: true }))[0];
}

export async function withoutAcknowledgedReminders(
  store: Store,
  alerts: readonly Alert[],
): Promise<readonly Alert[]> {
  const kept: Alert[] = [];
  for (const alert of alerts) {
    const incident = alert.reminder && (await incidentOf(store, alert));
    if (!incident || acknowledgementOf(incident) === null) kept.push(alert);
  }
  return kept;
}

export async function withLinks(
  store: Store,
  alerts: readonly Alert[],
  consoleUrl: string | undefined,
): Promise<readonly Alert[]> {
  const linked: Alert[] = [];
  for (const alert of alerts) {
    const { kind, namespace, name } = alert;
    const incident = await incidentOf(store, alert);
    const page = incident
      ? `incidents/${namespace}/${incident.id}`
      : { MongoDB: `databases/${namespace}/${name}`, Host: 'hosts', ControlPlane: '' }[kind];
    linked.push({
      ...alert,
      ...(incident && { incident: incident.id, cause: alert.cause ?? incident.worst.cause }),
      ...(consoleUrl && { url: `${consoleUrl}/${page}` }),
    });
  }
  return linked;
}
