/** PagerDuty's Events API v2, which takes one alert per request. */
import { createHash } from 'node:crypto';
import type { Alert } from '../../../protocol/notifications.ts';
import { PROMPT_UPDATES } from './limits.ts';
import { oneLine, remedyText, subjectText, titleOf } from './text.ts';

export const PAGERDUTY_URL = 'https://events.pagerduty.com/v2/enqueue';
const MAX_DEDUP_KEY = 255;
const MAX_SUMMARY = 1024;

/** Installations that share a service may have databases of the same name. */
function dedupKey(installation: string, { key }: Alert, update: number): string {
  const text = `belay/${installation}/${key}${update === 0 ? '' : `/${update}`}`;
  return text.length <= MAX_DEDUP_KEY ? text : `belay/${createHash('sha256').update(text).digest('hex')}`;
}

/** PagerDuty notifies nobody of an event whose key is open. So an update has its own key, and a resolution ends them all. */
export function pagerDutyEvents(routingKey: string, installation: string, alert: Alert): readonly object[] {
  const latest = Math.min(alert.update ?? 0, PROMPT_UPDATES);
  const keys = (update: number): object => ({
    routing_key: routingKey,
    dedup_key: dedupKey(installation, alert, update),
  });
  if (alert.state === 'firing') return [{ ...keys(latest), ...trigger(installation, alert) }];
  return Array.from({ length: latest + 1 }, (_, update) => ({ ...keys(update), event_action: 'resolve' }));
}

function trigger(installation: string, alert: Alert): object {
  const { message, severity, startedAt, kind, namespace, type, remedies, cause, url } = alert;
  return {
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
