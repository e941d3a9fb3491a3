/** Sends one notification in its destination's format. */
import type { Secret } from '../../../base/secret.ts';
import type { Notification } from '../../../protocol/notifications.ts';
import { sendEmail } from './email.ts';
import { pagerDutyEvents } from './pagerduty.ts';
import type { Settings } from './settings.ts';
import { request, type SendFailure, sendWebhook } from './webhook.ts';

export interface Target {
  readonly settings: Settings;
  readonly url: Secret<string>;
  /** Only for PagerDuty. */
  readonly routingKey: Secret<string> | null;
  readonly installation: string;
}

/** Resolves to null if the receiver has accepted the notification. */
export type Send = (target: Target, notification: Notification) => Promise<SendFailure | null>;

export const send: Send = async ({ settings, url, routingKey, installation }, notification) => {
  switch (settings.format) {
    case 'generic':
    case 'slack':
      return sendWebhook(url, settings.format, notification);
    case 'email':
      return sendEmail(url, settings, notification);
    case 'heartbeat':
      return request(url);
    case 'pagerduty':
      if (routingKey === null) return { message: 'its routing key is missing; set it again' };
      for (const alert of notification.alerts)
        for (const event of pagerDutyEvents(routingKey.reveal(), installation, alert)) {
          const failure = await request(url, event);
          if (failure !== null) return failure;
        }
      return null;
  }
};
