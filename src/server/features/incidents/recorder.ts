/**
 * Stores the incidents of all databases. One control plane does this, under a lease, with the tracker and the grouping of
 * a destination that has the default thresholds. It reads and writes the store only when an alert changes.
 */
import { randomBytes } from 'node:crypto';
import { equalValues } from '../../../base/equal.ts';
import type { Millis } from '../../../base/units.ts';
import type { Engine } from '../../../engine/engine.ts';
import type { IncidentRecord } from '../../../engine/incidents.ts';
import { isChangeOf } from '../../../engine/informer.ts';
import type { Reconciler } from '../../../engine/provider.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { ApiDeps } from '../../deps.ts';
import { batches } from '../metrics/exposition.ts';
import { NOTHING } from '../notifications/conditions.ts';
import { groupedTransitions, groupOf } from '../notifications/grouping.ts';
import { MAX_QUEUED, PACE, SWEEP_EVERY } from '../notifications/limits.ts';
import { findingsOf, subjectOf } from '../notifications/notifier.ts';
import { DEFAULT_LIMITS, type Limits } from '../notifications/settings.ts';
import { identityOf, type OpenAlerts, Tracker } from '../notifications/tracker.ts';
import { readActivity } from './timeline.ts';
import { type Change, opened, updated } from './update.ts';

/** The recorder's kind in the work queue, and the uid that selects its lease. */
const KEY = 'Incidents';
/** Measuring the oplog windows would query every host each minute. */
const LIMITS: Limits = { ...DEFAULT_LIMITS, oplogWindow: null };

interface Deps extends Pick<ApiDeps, 'store' | 'clock' | 'log'> {
  readonly engine: Engine;
  readonly quietPeriod?: Millis | undefined;
}

interface Stored {
  readonly alerts: OpenAlerts;
  /** The open incidents by group. */
  readonly ids: Map<string, string>;
}

/** The state while this process holds the lease. */
interface Watch {
  readonly tracker: Tracker;
  since?: Millis;
  sweepAt: Millis;
  waking: boolean;
  /** Null if it must be loaded. */
  stored: Stored | null;
}

export class IncidentRecorder implements Reconciler {
  readonly kind = KEY;
  readonly #deps: Deps;
  #watch: Watch | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
    const { engine, clock } = deps;
    engine.onLeasesGained(() => engine.wake(KEY, KEY));
    engine.informer.onChange((change) => {
      const watch = this.#watch;
      if (watch === null || !isChangeOf(change, 'MongoDB')) return;
      const database = change.after ?? change.before;
      if (database === null || !this.#observe(watch, database, change.after) || watch.waking) return;
      watch.waking = true;
      clock.at(clock.now() + PACE, () => {
        watch.waking = false;
        engine.wake(KEY, KEY);
      });
    });
  }

  drop(belongs: (uid: string) => boolean): void {
    if (belongs(KEY)) this.#watch = null;
  }

  async reconcile(): Promise<Millis | null> {
    const { engine, store, clock, quietPeriod } = this.#deps;
    const fence = engine.leases.fence(KEY);
    if (fence === null) return null;
    this.#watch ??= { tracker: new Tracker(quietPeriod), sweepAt: 0, waking: false, stored: null };
    const watch = this.#watch;
    if (clock.now() >= watch.sweepAt) await this.#sweep(watch);
    const { alerts: before, ids } = watch.stored ?? (await this.#load());
    // The outcome of a failed write is unknown.
    watch.stored = null;
    const now = clock.now();
    watch.since ??= now;
    const { open, alerts, nextAt } = groupedTransitions(watch.tracker, before, now, {
      room: MAX_QUEUED,
      maxOpen: Infinity,
    });
    const firing = Map.groupBy(
      alerts.filter(({ state }) => state === 'firing'),
      ({ key }) => groupOf(key),
    );
    const incidents: IncidentRecord[] = [];
    for (const [group, keys] of Map.groupBy(Object.keys({ ...before, ...open }), groupOf)) {
      if (keys.every((key) => equalValues(before[key], open[key]))) continue;
      const tracked = Object.fromEntries(keys.flatMap((key) => (open[key] ? [[key, open[key]]] : [])));
      const change = { tracked, fired: firing.get(group) ?? [], watchedSince: watch.since, now };
      const incident = await this.#updated(group, ids.get(group), change);
      if (incident.tracked === null) ids.delete(group);
      else ids.set(group, incident.id);
      incidents.push(incident);
    }
    if (incidents.length > 0) await store.commit({ fence, incidents });
    watch.stored = { alerts: open, ids };
    return incidents.length > 0 ? clock.now() + PACE : Math.min(watch.sweepAt, nextAt);
  }

  async #updated(
    group: string,
    id: string | undefined,
    change: Omit<Change, 'activity'>,
  ): Promise<IncidentRecord> {
    const { store, engine } = this.#deps;
    const { namespace, name } = identityOf(group);
    const [stored] = id === undefined ? [] : await store.incidents({ id, limit: 1 });
    const uid = engine.informer.get({ kind: 'MongoDB', namespace, name })?.metadata.uid ?? stored?.uid ?? '';
    const [first] = change.fired;
    const old = stored ?? (first && opened(randomBytes(6).toString('hex'), uid, first, change.now));
    if (old === undefined) throw new Error(`the incident of ${group} is missing from the store`);
    return updated(
      { ...old, uid },
      { ...change, activity: uid === '' ? [] : await readActivity(store, uid) },
    );
  }

  async #load(): Promise<Stored> {
    const stored: Stored = { alerts: {}, ids: new Map() };
    const open = await this.#deps.store.incidents({ open: true, limit: Number.MAX_SAFE_INTEGER });
    for (const { id, tracked } of open) {
      Object.assign(stored.alerts, tracked);
      for (const key of Object.keys(tracked ?? {})) stored.ids.set(groupOf(key), id);
    }
    return stored;
  }

  /** Finds what changes with time alone. */
  async #sweep(watch: Watch): Promise<void> {
    const { engine, clock } = this.#deps;
    for await (const batch of batches(engine.informer.all('MongoDB')))
      for (const database of batch)
        this.#observe(watch, database, engine.informer.byUid(database.metadata.uid, 'MongoDB'));
    watch.sweepAt = clock.now() + SWEEP_EVERY;
  }

  #observe({ tracker }: Watch, database: StoredObject, current: StoredObject<'MongoDB'> | null): boolean {
    const findings = current === null ? NOTHING : findingsOf(this.#deps, current, LIMITS);
    return tracker.observe(subjectOf(database), findings, this.#deps.clock.now());
  }
}
