/** How a database's status is presented to people. The CLI, the console and the APIs share it. */
import { belay } from '../../base/commandLine.ts';
import { formatCount } from '../../base/units.ts';
import type { BlockStatus } from '../kinds/health.ts';
import type { MongoDBStatus } from '../kinds/mongodbStatus.ts';
import { warningText } from '../kinds/problemTable.ts';
import type { StatusProblem } from '../kinds/statusProblem.ts';
import type { Condition } from '../schema/envelope.ts';

/** The labels and their severity. A label is a health state, Blocked, Migrating, or else the phase. */
export const SEVERITIES = {
  Down: 'outage',
  Failed: 'failure',
  Unknown: 'fault',
  Degraded: 'fault',
  Blocked: 'blocked',
  Interrupted: 'progress',
  Pending: 'progress',
  Reconciling: 'progress',
  Migrating: 'progress',
  Deleting: 'progress',
  Ready: 'ready',
  Suspended: 'idle',
} as const;
export type StatusLabel = keyof typeof SEVERITIES;
export type Severity = (typeof SEVERITIES)[StatusLabel];

interface Database {
  readonly metadata: {
    readonly namespace: string;
    readonly name: string;
    readonly generation?: number | undefined;
  };
  readonly status?: Partial<MongoDBStatus> | undefined;
}

export interface Summary {
  readonly label: StatusLabel;
  /** The effect on applications and its cause, or the current activity. */
  readonly message: string;
  /** The problems and blocks that the message does not contain. */
  readonly details: readonly string[];
  /** Risks that do not affect the label. */
  readonly warnings: readonly string[];
}

type RemedyStatus = NonNullable<MongoDBStatus['remedies']>[number];
export type NextStep = Partial<RemedyStatus> & Pick<RemedyStatus, 'description'>;

export const isUnhealthy = (label: StatusLabel): boolean =>
  ['outage', 'failure', 'fault'].includes(SEVERITIES[label]);

export const needsAttention = (label: StatusLabel): boolean => label === 'Blocked' || isUnhealthy(label);

/** Reasons for a false condition that mean a feature is not in use at present. */
const NOT_IN_USE = [
  'NotConfigured',
  'NothingBackedUp',
  'NotCreated',
  'Private',
  'Suspended',
  'Deleting',
  'Restoring',
  'Migrating',
];

/** Ready and Progressing only repeat the phase, and CaughtUp the stage of a migration. */
export function isProblem({ type, status, reason }: Pick<Condition, 'type' | 'status' | 'reason'>): boolean {
  if (type === 'Blocked' || type === 'DataMissing') return status === 'True';
  return (
    status === 'False' && !['Ready', 'Progressing', 'CaughtUp'].includes(type) && !NOT_IN_USE.includes(reason)
  );
}

/** A status of an earlier release has only the condition. */
export function blocksOf({ blocks, conditions = [] }: Partial<MongoDBStatus> = {}): readonly BlockStatus[] {
  return (
    blocks ??
    conditions
      .filter(({ type, status }) => type === 'Blocked' && status === 'True')
      .map(({ reason, message }) => ({ reason, message, members: [] }))
  );
}

export function labelOf({ metadata, status = {} }: Database): StatusLabel {
  const { phase = 'Pending', health } = status;
  if (health?.state === 'Down' || health?.state === 'Unknown' || health?.state === 'Degraded')
    return health.state;
  if (phase === 'Failed' || (phase === 'Degraded' && health === undefined)) return phase;
  if (blocksOf(status).length > 0) return 'Blocked';
  if (health?.state === 'Interrupted') return health.state;
  const isMigrating = status.migration !== undefined && status.migration.stage !== 'Finished';
  if (isMigrating && (phase === 'Reconciling' || phase === 'Ready')) return 'Migrating';
  return phase === 'Ready' && status.observedGeneration !== metadata.generation ? 'Reconciling' : phase;
}

export function summarize(database: Database): Summary {
  const { status = {} } = database;
  const label = labelOf(database);
  const blocks = blocksOf(status).map(({ message }) => message);
  // A block about a replica set says more than its outage.
  const blockedSets = blocksOf(status).flatMap(({ replicaSet }) => replicaSet ?? []);
  const problems = (status.health?.problems ?? [])
    .filter(({ expected, replicaSet = '' }) => !expected && !blockedSets.includes(replicaSet))
    .map(({ message }) => message);
  const message = messageOf(label, status, blocks[0]);
  const details = [...new Set([...problems, ...blocks])].filter(
    (text, _, all) =>
      ![message, ...all.filter((other) => other !== text)].some((said) => said.includes(text)),
  );
  return { label, message, details, warnings: warningsOf(status) };
}

/** A host without cgroup limits affects every database on it permanently, and would hide the warnings that need action. */
export const isHostNote = ({ code }: { readonly code?: string }): boolean => code === 'ResourcesNotLimited';

export function withoutHostNotes({ status }: Database, summary: Summary): Summary {
  const notes = status?.problems?.filter(isHostNote).map(warningText);
  return { ...summary, warnings: summary.warnings.filter((text) => !notes?.includes(text)) };
}

function messageOf(label: StatusLabel, { phase, message }: Partial<MongoDBStatus>, block = ''): string {
  if (label === 'Reconciling' && phase === 'Ready') return 'the latest change has not been reconciled yet';
  // The message of an earlier release describes the wait, also once that is a block.
  if (label === 'Blocked' && !message?.includes(block)) return block;
  return message ?? 'waiting for the first reconcile';
}

/** Backups are not expected to work until the database is Ready. */
export function warningsOf({
  phase,
  conditions = [],
  drills,
  warnings = [],
}: Partial<MongoDBStatus>): string[] {
  const failing = conditions.filter(
    (one) => isProblem(one) && one.type !== 'Blocked' && (phase === 'Ready' || one.type !== 'BackupReady'),
  );
  const drill =
    drills?.lastFailed === undefined ? [] : [`restore drill failed: ${drills.lastFailed.message}`];
  return [...new Set([...failing.map(({ message }) => message), ...drill, ...warnings])];
}

/** `Ready (2 warnings)`. */
export const labelText = ({ label, warnings }: Summary): string =>
  warnings.length === 0 ? label : `${label} (${formatCount(warnings.length, 'warning')})`;

/** The remedies for blocks and faults, without those for conditions and warnings. */
export const urgentRemedies = <T extends { readonly source?: string | undefined }>(
  remedies: readonly T[] = [],
): readonly T[] => remedies.filter(({ source }) => source === undefined);

/**
 * The remedies, safest first. Those for warnings wait until nothing is urgent, unless the database is paused, which
 * can last. A fault that has none yet gets a pointer to the logs of its members.
 */
export function nextSteps(database: Database): readonly NextStep[] {
  const { metadata, status = {} } = database;
  const { health, members = [] } = status;
  const label = labelOf(database);
  const isPaused = blocksOf(status).some(({ reason }) => reason === 'Paused');
  if (!needsAttention(label) || (isPaused && status.remedies)) return status.remedies ?? [];
  const remedies = urgentRemedies(status.remedies);
  if (remedies.length > 0 || !isUnhealthy(label)) return remedies;
  const affected = new Set(health?.problems.flatMap((one) => (one.expected ? [] : one.members)));
  return members
    .filter((member) =>
      health === undefined ? member.health === 'unhealthy' && !member.maintenance : affected.has(member.name),
    )
    .flatMap(({ name, external, hostName, host, port }): readonly NextStep[] => {
      if (external)
        return [{ description: `check mongod and its log at ${host}:${port}; Belay does not run ${name}` }];
      const command = belay(metadata.namespace, 'logs', metadata.name, name);
      return hostName === undefined
        ? []
        : [
            {
              description: `if ${name} does not recover, read its log`,
              command,
              action: 'ReadLogs',
              member: name,
            },
          ];
    });
}

export const nextStepText = ({ description, command, losesData }: NextStep, separator = ': '): string =>
  `${description}${losesData ? ' (can lose data)' : ''}${command === undefined ? '' : `${separator}${command}`}`;

/** Whether the summary already shows a problem's message. */
export const isShown = (summary: Summary, problem: StatusProblem): boolean =>
  summary.warnings.includes(warningText(problem)) || isRepeated(summary, problem.message);

/** Whether the summary or the list of problems already shows a condition's message. */
export function isSummarized(
  { problems }: Partial<MongoDBStatus>,
  summary: Summary,
  condition: Condition,
): boolean {
  if (problems?.some(({ message }) => message === condition.message)) return true;
  if (condition.type === 'Blocked') return condition.status === 'True';
  if (summary.warnings.includes(condition.message)) return true;
  return summary.label !== 'Ready' && isRepeated(summary, condition.message);
}

const isRepeated = ({ message, details }: Summary, text: string): boolean =>
  [message, ...details].some((said) => said.includes(text) || text.includes(said));

/** A member's message, unless a block or the summary already has it. */
export function memberNote(
  { status }: Database,
  summary: Summary,
  { name, message }: { readonly name: string; readonly message?: string | undefined },
): string | undefined {
  if (message === undefined || !needsAttention(summary.label)) return message;
  const isBlocked = blocksOf(status).some(({ members }) => members.includes(name));
  return isBlocked || isRepeated(summary, message) ? undefined : message;
}

/** `status.now`, unless it only repeats a block or the summary. */
export function activityOf(database: Database): string | undefined {
  const { now, conditions = [] } = database.status ?? {};
  const summary = summarize(database);
  const isIdle = conditions.some(({ type, status }) => type === 'Progressing' && status === 'False');
  if (now === undefined || (isIdle && blocksOf(database.status).length > 0)) return undefined;
  return isRepeated(summary, now) ? undefined : now;
}
