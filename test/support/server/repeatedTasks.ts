import { onTestFinished } from 'vitest';
import type { Clock } from '../../../src/base/clock.ts';
import { type RepeatedTasks, Tasks } from '../../../src/engine/tasks.ts';
import { silentLog } from '../engine/bench.ts';

/** Runs the tasks that have no object on this clock, without an engine, until the test ends. */
export function tasksOn(clock: Clock): RepeatedTasks {
  const tasks = new Tasks({ clock, log: silentLog, informer: { onChange() {} } } as never);
  onTestFinished(() => tasks.close());
  return tasks;
}
