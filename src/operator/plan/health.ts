/** The health that the control plane reports for a MongoDB, as a status field, a condition and Events. */
import { z } from 'zod';
import { nextStepText } from '../../model/display/summary.ts';
import { reportedIn } from './reported.ts';
import type { ResourceStatus } from './shapes.ts';

/** Loose, because a newer control plane may add fields and values. */
export const reportedHealthSchema = z.looseObject({
  state: z.string(),
  writes: z.string().optional(),
  message: z.string().optional(),
  problems: z.array(z.looseObject({ cause: z.string(), message: z.string() })),
});
export type ReportedHealth = z.output<typeof reportedHealthSchema>;

/** Replaces what was last known while the operator cannot read the current state. */
export function unreadStatus(status: object | undefined): Readonly<Record<string, unknown>> {
  const [reason, message] = ['NotObserved', 'the operator cannot read the status from the control plane'];
  const problems = [{ cause: reason, members: [], expected: false, message }];
  return {
    health: { state: 'Unknown', reads: 'Unknown', writes: 'Unknown', replicaSets: [], problems },
    conditions: reportedIn(status).conditions.map(({ type }) => ({
      type,
      status: 'Unknown',
      reason,
      message,
    })),
    problems: undefined,
    primary: undefined,
    memberStates: undefined,
  };
}

export const healthIn = (status: Readonly<Record<string, unknown>> | undefined): ReportedHealth | undefined =>
  reportedHealthSchema.safeParse(status?.['health']).data;

const AVAILABLE: Readonly<Record<string, 'True' | 'False'>> = {
  Healthy: 'True',
  Degraded: 'True',
  Down: 'False',
  Interrupted: 'False',
  Inactive: 'False',
};

interface Reported {
  readonly reason: string;
  readonly message: string;
}

/** Whether the database accepts writes. */
export function availability({
  state,
  writes,
  problems,
  message,
}: ReportedHealth): Reported & { readonly status: string } {
  const [problem] = state === 'Healthy' ? [] : problems;
  return {
    // Before the cutover of a migration, a Degraded database refuses writes too.
    status: state === 'Degraded' && writes === 'Unavailable' ? 'False' : (AVAILABLE[state] ?? 'Unknown'),
    reason: problem?.cause ?? state,
    message: message ?? problem?.message ?? '',
  };
}

/** An outage comes first in the message, whatever the operator is doing or waiting for. */
export function withOutage(
  message: string | undefined,
  health: ReportedHealth | undefined,
): string | undefined {
  const outage = health?.state === 'Down' ? availability(health).message : '';
  if (outage === '' || message?.includes(outage)) return message;
  return message === undefined ? outage : `${outage}. ${message}`;
}

/** A Warning for each new fault, and a Normal Event when the faults have ended. */
export function healthEvent(
  before: ReportedHealth | undefined,
  health: ReportedHealth | undefined,
): (Reported & { readonly type: 'Normal' | 'Warning' }) | undefined {
  if (health === undefined) return undefined;
  const { state } = health;
  const { reason, message } = availability(health);
  if (before?.state === state && availability(before).reason === reason) return undefined;
  if (state === 'Down' || state === 'Degraded')
    return {
      type: 'Warning',
      reason,
      message: [`The database is ${state}`, message].filter(Boolean).join(': '),
    };
  return state === 'Healthy' && ['Down', 'Degraded', 'Unknown'].includes(before?.state ?? '')
    ? { type: 'Normal', reason, message: 'The database is Healthy' }
    : undefined;
}

/** An Event for each change of state in `status.otherObjects`. */
export function otherObjectEvents(
  before: ResourceStatus | undefined,
  status: ResourceStatus | undefined,
): readonly (Reported & { readonly type: 'Normal' })[] {
  const describe = ({ otherObjects = [] }: ResourceStatus = {}): readonly Reported[] =>
    otherObjects.map(({ kind, name, summary, state, dataSource }) => {
      const text = `${kind} ${name} (${summary}) is ${state}`;
      return dataSource
        ? { reason: 'DataSource', message: `${text}; it restores spec.dataSource` }
        : {
            reason: 'ChangedOutsideKubernetes',
            message: `${text}; it was created with Belay's CLI, console or API`,
          };
    });
  const known = describe(before).map(({ message }) => message);
  return describe(status)
    .filter(({ message }) => !known.includes(message))
    .map((event) => ({ type: 'Normal', ...event }));
}

/** Longer messages are cut. */
export const EVENT_MESSAGE_LIMIT = 1_000;

/** Adds the safest remedy for a fault, or for the condition `source`, to an Event's message, unless its command would be cut. */
export function withRemedy(message: string, remedies: unknown, source?: string): string {
  const first = reportedIn({ remedies }).remedies.find((remedy) => remedy.source === source);
  if (first === undefined) return message;
  const text = `${message}. First of status.remedies: ${nextStepText(first)}`;
  return text.length <= EVENT_MESSAGE_LIMIT ? text : `${message}. See status.remedies`;
}
