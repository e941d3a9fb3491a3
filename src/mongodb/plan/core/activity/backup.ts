/** What the other features know about a running backup. */

import type { State } from '../types.ts';

/** The name of the running Backup, or of another PBM job that must end before a restore begins. */
export function runningBackup({ backup }: State): string | null {
  const task = backup?.job?.task;
  if (task === undefined) return null;
  return task.kind === 'backup' ? task.name : `job ${task.kind}`;
}

/** The member whose files the running snapshot copies. */
export function snapshotMember({ backup }: State): string | null {
  const task = backup?.job?.task;
  return task?.kind === 'backup' ? (task.snapshot?.member ?? null) : null;
}
