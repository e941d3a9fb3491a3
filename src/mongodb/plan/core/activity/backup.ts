/** What the other features know about a running backup. */

import type { State } from '../types.ts';

/** The name of the running Backup, or of another PBM job that must end before a restore begins. */
export function runningBackup({ backup }: State): string | null {
  const task = backup?.job?.task;
  if (task === undefined) return null;
  return task.kind === 'backup' ? task.name : `job ${task.kind}`;
}

type RunningJob = NonNullable<NonNullable<State['backup']>['job']>;

/** The jobs that agents are running: one, or one for each shard. */
export function sentJobs({ backup }: State): readonly RunningJob[] {
  const job = backup?.job ?? null;
  return job === null ? [] : job.parts?.length ? job.parts : [job];
}

export function isTakingSnapshot({ backup }: State): boolean {
  const task = backup?.job?.task;
  return task?.kind === 'backup' && task.snapshot !== undefined;
}

/** The members whose files the running snapshot copies. */
export const snapshotMembers = (state: State): readonly string[] =>
  sentJobs(state).flatMap(({ task }) =>
    task.kind === 'backup' && !task.cluster?.taken.length ? (task.snapshot?.member ?? []) : [],
  );
