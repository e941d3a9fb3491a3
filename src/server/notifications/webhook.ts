/** Formats and sends one notification. No result contains the URL or the response, which may repeat it. */
import { unescape as decoded } from 'node:querystring';
import { belay } from '../../base/commandLine.ts';
import type { Secret } from '../../base/secret.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { proxiedFetch } from '../../net/proxy.ts';
import type { Alert, Notification, WebhookFormat } from '../../protocol/notifications.ts';
import { REQUEST_TIMEOUT } from './limits.ts';

export interface SendFailure {
  readonly message: string;
  readonly retryAfter?: Millis;
}

/** Resolves to null if the receiver has accepted the notification. */
export type Send = (
  url: Secret<string>,
  format: WebhookFormat,
  notification: Notification,
) => Promise<SendFailure | null>;

/** Slack splits longer messages, also inside a code block. */
const SLACK_DETAIL_CHARS = 3_500;

function titleOf({ state, type, kind, namespace, name }: Alert): string {
  const subject = kind === 'MongoDB' ? `${namespace}/${name}` : kind === 'Host' ? `host ${name}` : name;
  return `${state === 'resolved' ? 'Resolved ' : ''}${type}: ${subject}`;
}

export const summaryOf = (alerts: readonly Alert[]): string =>
  alerts.slice(0, 3).map(titleOf).join(', ') + (alerts.length > 3 ? ` and ${alerts.length - 3} more` : '');

/** In a code block that it cannot close, text has no formatting, links or mentions, in Slack or its imitators. */
const asCode = (text: string): string =>
  `\`\`\`\n${text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('`', 'ˋ')}\n\`\`\``;

function slackSection(alert: Alert): string {
  const icon = alert.state === 'resolved' ? '✅' : alert.severity === 'critical' ? '🚨' : '⚠️';
  const remedies = alert.remedies.map(
    ({ description, command, losesData }) =>
      `- ${losesData ? 'CAN LOSE DATA: ' : ''}${description}${command === undefined ? '' : `:\n  ${command}`}`,
  );
  return `${icon} *${titleOf(alert)}*\n${asCode([alert.message, ...remedies].join('\n'))}`;
}

/** The alerts that do not fit get one line, with the command that shows their remedies. */
export function slackText(alerts: readonly Alert[]): string {
  const parts: string[] = [];
  let length = 0;
  for (const alert of alerts) {
    const section = slackSection(alert);
    length += section.length;
    if (parts.length === 0 || length <= SLACK_DETAIL_CHARS || alert.kind !== 'MongoDB') parts.push(section);
    else if (alert.state === 'resolved') parts.push(titleOf(alert));
    else parts.push(`${titleOf(alert)} \`${belay(alert.namespace, 'describe', 'mongodb', alert.name)}\``);
  }
  return parts.join('\n');
}

export const sendWebhook: Send = async (secret, format, notification) => {
  const url = new URL(secret.reveal());
  const headers: Record<string, string> = {
    'content-type': 'application/json',
    'idempotency-key': notification.id,
    'user-agent': 'belay',
  };
  if (url.username !== '' || url.password !== '') {
    const login = `${decoded(url.username)}:${decoded(url.password)}`;
    headers['authorization'] = `Basic ${Buffer.from(login).toString('base64')}`;
    url.username = '';
    url.password = '';
  }
  const body =
    format === 'slack'
      ? { text: slackText(notification.alerts), unfurl_links: false, unfurl_media: false }
      : { ...notification, summary: summaryOf(notification.alerts) };
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT);
  try {
    const request = { method: 'POST', headers, body: JSON.stringify(body), signal };
    const response = await proxiedFetch(url, { ...request, redirect: 'manual' });
    await response.body?.cancel().catch(() => undefined);
    if (response.ok) return null;
    const hint = response.status < 400 ? '; redirects are not followed, so use the final URL' : '';
    return {
      message: `the receiver answered with status ${response.status}${hint}`,
      retryAfter: Number(response.headers.get('retry-after')) * SECOND || 0,
    };
  } catch (error) {
    if (signal.aborted)
      return { message: `the receiver did not answer within ${REQUEST_TIMEOUT / SECOND} s` };
    const code = (error as { cause?: NodeJS.ErrnoException }).cause?.code;
    return { message: `cannot reach the receiver (${code ?? 'check its port and HTTPS_PROXY'})` };
  }
};
