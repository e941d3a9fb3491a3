/** Starts the work that runs beside the reconciles of databases: schedules, records, incidents, notifications and metric history. */

import type { OutdatedStatuses } from '../core/outdated.ts';
import { readBackupsBack } from '../features/backups/readBack.ts';
import { drillReconciler } from '../features/drills/reconciler.ts';
import { scheduleDrills } from '../features/drills/schedule.ts';
import { keepEvidence } from '../features/evidence/records.ts';
import { startHistory } from '../features/history/start.ts';
import { IncidentRecorder } from '../features/incidents/recorder.ts';
import { watchUsers } from '../features/lockOut/userWatch.ts';
import { DatabaseMetrics } from '../features/metrics/databases.ts';
import { Notifier } from '../features/notifications/notifier.ts';
import type { Pods } from '../features/pods/pods.ts';
import { collectIndexUse } from '../features/queries/useCollector.ts';
import { cleanEarlierRecords } from '../features/recovery/earlierRecords.ts';
import { watchOriginals } from '../features/recovery/originalWatch.ts';
import { keepRecords } from '../features/recovery/recordKeeper.ts';
import { keepLocalCopy } from '../features/revocations/localCopy.ts';
import { watchSuccessors } from '../features/rollback/successorWatch.ts';
import { resolveStoredVersions } from '../objects/versions.ts';
import { scheduleStateBackups } from '../stateScheduler.ts';
import type { Core } from './core.ts';
import type { Databases } from './databases.ts';
import type { ControlPlaneOptions, Shutdown } from './options.ts';

export function startBackgroundWork(
  options: ControlPlaneOptions,
  core: Core,
  { watcher, provider, storages }: Databases,
  { producers, resources }: Shutdown,
): void {
  const { engine } = core;
  const { consoleUrl, incidentQuietPeriod: quietPeriod } = options;
  const { archiveEnds } = provider;
  const metrics = new DatabaseMetrics({ ...core, watcher, archiveEnds });
  producers.defer(resolveStoredVersions(core));
  engine.add(drillReconciler({ ...core, archiveEnds }));
  engine.add(new IncidentRecorder({ ...core, quietPeriod }));
  engine.add(
    new Notifier({ ...core, consoleUrl, quietPeriod, rows: (databases) => metrics.rows(databases) }),
  );
  const deps = { ...core, provider, storages, archiveEnds };
  scheduleStateBackups({ ...options, ...core });
  resources.defer(keepLocalCopy(core, options.dataDir));
  keepRecords(deps);
  readBackupsBack(deps);
  cleanEarlierRecords(deps);
  watchOriginals(deps);
  watchSuccessors(deps);
  scheduleDrills(deps);
  keepEvidence(deps);
  collectIndexUse(deps);
  watchUsers(deps);
  resources.defer(startHistory(core, options.metricHistory !== false));
}

/** Adds the tasks that keep the control plane's own parts current. They need no lease, so every control plane runs them. */
export function startHousekeeping(
  plane: Core & Databases & { readonly pods: Pods; readonly outdated: OutdatedStatuses },
): void {
  const { backgroundTasks, caRotation, releases, pods, outdated } = plane;
  for (const part of [caRotation, releases, pods, outdated]) part.addTasks(backgroundTasks);
}
