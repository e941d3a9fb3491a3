/** Metrics of backups, restores and drills. They are derived from statuses, so they survive a restart. */
import { Gauge, type Registry } from 'prom-client';
import { SECOND } from '../base/units.ts';
import type { Informer } from '../engine/informer.ts';
import type { MongoDBStatus } from '../model/index.ts';
import { numberAt, textAt } from '../model/paths.ts';

/** Zero for "never", so that an alert on age also fires for a database without any backup. */
const seconds = (time: string | undefined): number => (time === undefined ? 0 : Date.parse(time) / SECOND);

/** Undefined leaves the database out. */
const PER_DATABASE: readonly (readonly [
  name: string,
  help: string,
  read: (status: MongoDBStatus) => number | undefined,
])[] = [
  [
    'belay_backup_ready',
    '1 if the BackupReady condition is True',
    ({ conditions }) =>
      Number(conditions.some(({ type, status }) => type === 'BackupReady' && status === 'True')),
  ],
  [
    'belay_backup_last_success_timestamp_seconds',
    'Time of the data in the newest restorable backup',
    ({ backup }) => seconds(backup?.lastSuccessful?.restoreTo),
  ],
  [
    'belay_backup_restorable_until_timestamp_seconds',
    'Latest restorable point in time',
    ({ backup }) => (backup?.pitr === 'Disabled' ? undefined : seconds(backup?.restorable.at(-1)?.to)),
  ],
  [
    'belay_drill_last_success_timestamp_seconds',
    'When a drill last proved a restore',
    ({ drills }) => seconds(drills?.lastProven?.at),
  ],
  [
    'belay_drill_recovery_seconds',
    'Recovery time in the last successful drill',
    ({ drills }) => drills?.lastProven && drills.lastProven.recoveryMillis / SECOND,
  ],
  [
    'belay_drill_failed',
    '1 if the last drill failed',
    ({ drills }) => Number(drills?.lastFailed !== undefined),
  ],
];

export function addBackupMetrics(registry: Registry, informer: Pick<Informer, 'all'>): void {
  const gauge = (
    name: string,
    help: string,
    labels: readonly string[],
    fill: (metric: Gauge) => void,
  ): Gauge =>
    new Gauge({
      name,
      help,
      labelNames: ['namespace', 'database', ...labels],
      registers: [registry],
      collect() {
        this.reset();
        fill(this);
      },
    });
  for (const [name, help, read] of PER_DATABASE)
    gauge(name, help, [], (metric) => {
      for (const object of informer.all('MongoDB')) {
        const status = object.status as MongoDBStatus | null;
        const value = status?.backup === undefined ? undefined : read(status);
        if (value !== undefined) metric.labels(object.metadata.namespace, object.metadata.name).set(value);
      }
    });
  const byState = (name: string, help: string, kind: string, amount: (status: unknown) => number): Gauge =>
    gauge(name, help, ['state'], (metric) => {
      for (const { metadata, spec, status } of informer.all(kind))
        metric
          .labels(
            metadata.namespace,
            textAt(spec, 'mongodbResourceRef', 'name') ?? '',
            textAt(status, 'state') ?? 'Waiting',
          )
          .inc(amount(status));
    });
  byState('belay_backups', 'Backups by state', 'Backup', () => 1);
  byState(
    'belay_backup_size_bytes',
    'Total size of the backups',
    'Backup',
    (status) => numberAt(status, 'sizeBytes') ?? 0,
  );
  byState('belay_restores', 'Restores by state', 'Restore', () => 1);
}
