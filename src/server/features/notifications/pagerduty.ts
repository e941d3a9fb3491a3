/** PagerDuty's Events API v2, which takes one alert per request. */
import { createHash } from 'node:crypto';
import type { Alert } from '../../../protocol/notifications.ts';
import { oneLine, remedyText, subjectText, titleOf } from './text.ts';

export const PAGERDUTY_URL = 'https://events.pagerduty.com/v2/enqueue';
const MAX_DEDUP_KEY = 255;
const MAX_SUMMARY = 1024;

/** Installations that share a service may have databases of the same name. */
function dedupKey(installation: string, { key }: Alert): string {
  const text = `belay/${installation}/${key}`;
  return text.length <= MAX_DEDUP_KEY ? text : `belay/${createHash('sha256').update(text).digest('hex')}`;
}

export function pagerDutyEvent(routingKey: string, installation: string, alert: Alert): object {
  const event = { routing_key: routingKey, dedup_key: dedupKey(installation, alert) };
  if (alert.state === 'resolved') return { ...event, event_action: 'resolve' };
  const { message, severity, startedAt, kind, namespace, type, remedies, cause, url } = alert;
  return {
    ...event,
    event_action: 'trigger',
    client: 'Belay',
    ...(url && { client_url: url }),
    payload: {
      summary: oneLine(`${titleOf(alert)}: ${message}`)
        .slice(0, MAX_SUMMARY)
        .toWellFormed(),
      source: subjectText(alert),
      severity,
      timestamp: startedAt,
      component: kind,
      ...(namespace !== '' && { group: namespace }),
      class: type,
      custom_details: {
        message,
        cause,
        installation,
        remedies: remedies.map((remedy) => remedyText(remedy, ' ')),
      },
    },
  };
}
