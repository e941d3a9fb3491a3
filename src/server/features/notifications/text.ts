/** Alerts as plain text. Pure. */
import type { Alert, AlertRemedy } from '../../../protocol/notifications.ts';

export const subjectText = ({ kind, namespace, name }: Alert): string =>
  kind === 'MongoDB' ? `${namespace}/${name}` : kind === 'Host' ? `host ${name}` : name;

export const titleOf = (alert: Alert): string =>
  `${alert.state === 'resolved' ? 'Resolved ' : alert.reminder ? 'Still ' : ''}${alert.type}: ${subjectText(alert)}`;

export const summaryOf = (alerts: readonly Alert[]): string =>
  alerts.slice(0, 3).map(titleOf).join(', ') + (alerts.length > 3 ? ` and ${alerts.length - 3} more` : '');

/** Without line breaks, control characters and changes of the writing direction. */
export const oneLine = (text: string): string => text.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]+/gu, ' ');

export const remedyText = ({ description, command, losesData }: AlertRemedy, separator: string): string =>
  `${losesData ? 'CAN LOSE DATA: ' : ''}${description}${command === undefined ? '' : `:${separator}${command}`}`;
