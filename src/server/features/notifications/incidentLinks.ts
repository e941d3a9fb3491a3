/** What a notification takes from the stored incidents. An alert whose incident is not stored is sent all the same. */
import { formatMoment, MINUTE, SECOND } from '../../../base/units.ts';
import { acknowledgementOf, type StoredIncident } from '../../../engine/incidents.ts';
import type { Store } from '../../../engine/store.ts';
import { alertInfo, opensIncident } from '../../../model/kinds/alertTypes.ts';
import type { Alert } from '../../../protocol/notifications.ts';

async function incidentOf(store: Store, alert: Alert): Promise<StoredIncident | undefined> {
  const { kind, namespace, name: database, type, startedAt, resolvedAt } = alert;
  if (kind !== 'MongoDB' || !opensIncident(type)) return undefined;
  const since = Date.parse(startedAt);
  const query = { namespaces: [namespace], database, category: alertInfo(type).category, limit: 1 };
  // Each tracker finds the faults that depend on the time in a sweep of its own.
  const until = Math.min(since + MINUTE, resolvedAt ? Date.parse(resolvedAt) + SECOND : Infinity);
  const [overlapping] = await store.incidents({ ...query, since, until });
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
  grouped: boolean,
): Promise<readonly Alert[]> {
  const linked: Alert[] = [];
  for (const alert of alerts) {
    const { kind, namespace, name } = alert;
    const incident = await incidentOf(store, alert);
    const tab = alert.type === 'CriticalAdvisory' ? '/advisories' : '';
    const page = incident
      ? `incidents/${namespace}/${incident.id}`
      : { MongoDB: `databases/${namespace}/${name}${tab}`, Host: 'hosts', ControlPlane: '' }[kind];
    // Only the incident knows a start from shortly before a change of control plane.
    const lead = incident ? Date.parse(alert.startedAt) - incident.startedAt : 0;
    const backdated = incident && grouped && lead > 0 && lead < 2 * MINUTE;
    linked.push({
      ...alert,
      ...(backdated && { startedAt: formatMoment(incident.startedAt) }),
      ...(incident && { incident: incident.id, cause: alert.cause ?? incident.worst.cause }),
      ...(consoleUrl && { url: `${consoleUrl}/${page}` }),
    });
  }
  return linked;
}
