/** Tasks for tests. */
import type { TaskSpec } from '../../../src/maintenance/availability/tasks.ts';

/** A strong task owned by eve, with the default priority and no in-flight limit. */
export const taskOf = (uid: string, groups: TaskSpec['groups'], more: Partial<TaskSpec> = {}): TaskSpec => ({
  uid,
  owner: 'eve',
  description: '',
  mode: 'strong',
  priority: 0,
  dryRun: false,
  maxInFlight: 0,
  groups,
  ...more,
});
