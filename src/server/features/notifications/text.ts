/** Alerts as plain text. Pure. */
import type { Fault } from '../../../engine/incidents.ts';
import type { MongoDBStatus } from '../../../model/index.ts';
import { isMemberProblem } from '../../../model/kinds/health.ts';
import type { Alert, AlertRemedy, Notification } from '../../../protocol/notifications.ts';
import { MAX_TEXT } from './limits.ts';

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

export const shortened = (text: string, length: number = MAX_TEXT): string =>
  (text.length > length ? `${text.slice(0, length)}…` : text).toWellFormed();

/** The unplanned problems, with what the status message leaves out: why processes ended, and which hosts are silent. */
const faultsOf = ({ health, members }: MongoDBStatus): readonly Fault[] =>
  (health?.problems ?? [])
    .filter(({ expected }) => !expected)
    .map((problem) => {
      const silent = problem.cause === 'HostUnreachable' || problem.cause === 'AgentNotConnected';
      const notes = members
        .filter(({ name }) => isMemberProblem(problem) && problem.members.includes(name))
        .flatMap(({ failure, hostName }) => (silent && hostName ? `host ${hostName}` : (failure ?? [])));
      return { message: problem.message, notes: [...new Set(notes)] };
    });

/** One text for each fault. A note that several faults share is shown with the first. */
export const faultTexts = (faults: readonly Fault[]): readonly string[] =>
  faults.map(({ message, notes }, index) => {
    const shown = faults.slice(0, index).flatMap((fault) => fault.notes);
    const own = notes.filter((note) => !shown.includes(note));
    return own.length === 0 ? message : `${message} (${own.join(', ')})`;
  });

/** What the alerts about members and outages add to their message. Only incidents use the faults. */
export interface HealthDetails extends Pick<Alert, 'cause' | 'impact'> {
  readonly faults?: readonly Fault[];
}

export function detailsOf(status: MongoDBStatus): HealthDetails {
  const faults = faultsOf(status);
  return {
    ...(faults.length > 0 && { faults, cause: shortened(faultTexts(faults).join('; ')) }),
    ...(status.health?.writes === 'Unknown' && { impact: 'writes may have stopped' }),
  };
}

/** Empty if the message says it all. */
export const causeLines = ({ cause, message }: Alert): readonly string[] =>
  cause === undefined || message.includes(cause) ? [] : [`Cause: ${oneLine(cause)}`];

export const installationLines = ({ installation }: Notification): readonly string[] =>
  installation
    ? [`Belay installation ${installation.id}${installation.url ? ` at ${installation.url}` : ''}`]
    : [];
