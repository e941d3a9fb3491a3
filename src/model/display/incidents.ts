/** How an incident is presented to people. The CLI and the console share it. */
import { formatLimit, type Millis } from '../../base/units.ts';
import type { CrashStatus } from '../kinds/statusProblem.ts';

/** An incident can last much longer than its outages, so the impact states their time. */
export const impactText = ({
  impact,
  millisWithoutWrites: millis,
}: {
  readonly impact: string;
  readonly millisWithoutWrites?: Millis | undefined;
}): string => (millis === undefined ? impact : `${formatLimit(millis)} without writes`);

/** `orders-1 ended with SIGABRT: Too many open files (EMFILE)` */
export function crashText({ member, signal, exitCode, osError }: CrashStatus): string {
  const ending = signal ?? (exitCode === undefined ? undefined : `exit code ${exitCode}`);
  const error = osError === undefined ? '' : `: ${osError.message} (${osError.code})`;
  return `${member} ended${ending === undefined ? '' : ` with ${ending}`}${error}`;
}

interface Entry {
  readonly at: string;
  readonly source: 'alert' | 'event' | 'step';
  readonly type: 'Normal' | 'Warning';
  readonly reason: string;
  readonly message: string;
}

export interface TimelineRow extends Entry {
  readonly count: number;
  readonly lastAt: string;
}

export interface ShortTimeline {
  readonly rows: readonly TimelineRow[];
  /** The changes of the spec that preceded the incident. */
  readonly earlierChanges: readonly TimelineRow[];
}

const MAX_STEPS_NAMED = 3;
const UUID = / ?\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/g;

/** The timeline with one row for each thing that happened. */
export function shortTimeline({
  startedAt,
  timeline,
}: {
  readonly startedAt: string;
  readonly timeline: readonly Entry[];
}): ShortTimeline {
  const isEarlier = ({ at, reason }: Entry): boolean => reason === 'SpecChanged' && at < startedAt;
  const entries = timeline
    .filter((entry) => !isEarlier(entry) && !isRedundant(entry, timeline))
    .map(readable);
  return {
    rows: withStepsJoined(counted(entries)),
    earlierChanges: counted(timeline.filter(isEarlier)),
  };
}

function isRedundant(entry: Entry, all: readonly Entry[]): boolean {
  if (entry.reason === 'Ready') return entry !== all.findLast(({ reason }) => reason === 'Ready');
  // A new primary is also reported as healthy.
  const isItsElection = ({ at, reason, message }: Entry): boolean =>
    reason === 'PrimaryElected' && at === entry.at && message.startsWith(entry.message.toLowerCase());
  if (entry.reason === 'MemberHealthy') return all.some(isItsElection);
  if (entry.source !== 'alert') return false;
  // Alerts list faults, and add details in parentheses. A fault that changed while its member was down has no event.
  const faults = entry.message.split('; ').map((fault) => fault.replace(/ \(.*/, ''));
  return all.some(
    ({ source, message }) => source === 'event' && faults.some((fault) => message.includes(fault)),
  );
}

/** Steps that start together share the reason of the first, so it may not be their own. Some have an id as their target. */
const readable = (entry: Entry): Entry =>
  entry.source === 'step' ? { ...entry, reason: '', message: entry.message.replace(UUID, '') } : entry;

/** Equal entries become one row, at the time of the first. */
const counted = (entries: readonly Entry[]): readonly TimelineRow[] =>
  [...Map.groupBy(entries, ({ message }) => message).values()].flatMap((same) =>
    same.slice(0, 1).map((first) => ({ ...first, count: same.length, lastAt: (same.at(-1) ?? first).at })),
  );

/** Successful steps that follow each other become one row. */
function withStepsJoined(rows: readonly TimelineRow[]): readonly TimelineRow[] {
  const isDone = ({ source, type }: Entry): boolean => source === 'step' && type === 'Normal';
  const runs: [TimelineRow, ...TimelineRow[]][] = [];
  for (const row of rows) {
    const run = runs.at(-1);
    if (run !== undefined && isDone(run[0]) && isDone(row)) run.push(row);
    else runs.push([row]);
  }
  return runs.map((run) => {
    if (run.length === 1) return run[0];
    const named = run.slice(0, MAX_STEPS_NAMED).map(({ message }) => message);
    const more = run.length > MAX_STEPS_NAMED ? `, and ${run.length - MAX_STEPS_NAMED} more` : '';
    return { ...run[0], count: 1, message: named.join(', ') + more };
  });
}
