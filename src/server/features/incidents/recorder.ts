/**
 * Stores the incidents of all databases. One control plane does this, under a lease, with the tracker and the grouping of
 * a destination that has the default thresholds. It reads and writes the store only when an alert changes,
 * or the health or the crashes of a database with an open incident.
 */

import { randomBytes } from 'node:crypto';
import { isWaiting } from '../../../base/clock.ts';
import { equalValues } from '../../../base/equal.ts';
import type { Millis } from '../../../base/units.ts';
import type { Engine } from '../../../engine/engine.ts';
import type { IncidentRecord } from '../../../engine/incidents.ts';
import { isChangeOf } from '../../../engine/informer.ts';
import type { Reconciler } from '../../../engine/provider.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { opensIncident } from '../../../model/kinds/alertTypes.ts';
import type { CrashStatus } from '../../../model/kinds/statusProblem.ts';
import type { ApiDeps } from '../../deps.ts';
import { batches } from '../metrics/exposition.ts';
import { type Finding, NOTHING } from '../notifications/conditions.ts';
import { groupedTransitions, groupOf } from '../notifications/grouping.ts';
import { MAX_QUEUED, PACE, SWEEP_EVERY } from '../notifications/limits.ts';
import { findingsOf, subjectOf } from '../notifications/notifier.ts';
import { DEFAULT_LIMITS, type Limits } from '../notifications/settings.ts';
import {
  identityOf,
  type OpenAlerts,
  type Subject,
  subjectOfKey,
  Tracker,
} from '../notifications/tracker.ts';
import { crashesIn, withCrashes } from './crashes.ts';
import { readActivity } from './timeline.ts';
import { type Change, closedByDeletion, opened, updated } from './update.ts';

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
  readonly ids: Map<string, Pick<IncidentRecord, 'id' | 'uid'>>;
}

/** The state while this process holds the lease. */
interface Watch {
  readonly tracker: Tracker;
  /** The crashes that statuses have shown, by group. */
  readonly crashes: Map<string, readonly CrashStatus[]>;
  /** The groups whose incident must be stored even if its alerts are the same. Each change has its own symbol. */
  readonly changed: Map<string, symbol>;
  since?: Millis;
  sweepAt: Millis;
  waking: boolean;
  /** Null if it must be loaded. */
  stored: Stored | null;
}

function forget({ tracker, crashes }: Watch, subject: Subject): void {
  tracker.forget(subject);
  for (const group of crashes.keys()) if (subjectOfKey(group) === subject) crashes.delete(group);
}

/**
 * Whether a finding opens an incident. A pause is a user's choice. Its incident would last as long as
 * the pause, and absorb any real fault.
 */
const isFault = ({ type, cause }: Finding): boolean =>
  opensIncident(type) && !(type === 'Blocked' && cause === 'Paused');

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
      if (database === null) return;
      const isDeleted = change.before !== null && change.before.metadata.uid !== change.after?.metadata.uid;
      if (isDeleted) forget(watch, subjectOf(database));
      // An outage that is too short for an alert still adds to the time without writes.
      const group = groupOf(`NotWritable/${subjectOf(database)}`);
      if (change.before?.status?.health?.state !== change.after?.status?.health?.state)
        watch.changed.set(group, Symbol());
      const alertsChanged = this.#observe(watch, database, change.after) || isDeleted;
      if ((!alertsChanged && watch.changed.size === 0) || watch.waking) return;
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
    this.#watch ??= {
      tracker: new Tracker(quietPeriod),
      crashes: new Map(),
      changed: new Map(),
      sweepAt: 0,
      waking: false,
      stored: null,
    };
    const watch = this.#watch;
    if (!isWaiting(watch.sweepAt, clock.now(), SWEEP_EVERY)) await this.#sweep(watch);
    const { alerts: known, ids } = watch.stored ?? (await this.#load());
    // The outcome of a failed write is unknown.
    watch.stored = null;
    const now = clock.now();
    watch.since ??= now;
    const incidents = await this.#closeDeleted(ids, now);
    const before = Object.fromEntries(Object.entries(known).filter(([key]) => ids.has(groupOf(key))));
    const { open, alerts, nextAt } = groupedTransitions(watch.tracker, before, now, {
      room: MAX_QUEUED,
      maxOpen: Infinity,
      promptUpdates: Infinity,
    });
    const changed = new Map(watch.changed);
    const groups = Map.groupBy(Object.keys({ ...before, ...open }), groupOf);
    for (const group of watch.crashes.keys())
      if (!groups.has(group) && watch.tracker.present(subjectOfKey(group)).length === 0)
        watch.crashes.delete(group);
    const firing = Map.groupBy(
      alerts.filter(({ state }) => state === 'firing'),
      ({ key }) => groupOf(key),
    );
    for (const [group, keys] of groups) {
      if (!changed.has(group) && keys.every((key) => equalValues(before[key], open[key]))) continue;
      const tracked = Object.fromEntries(keys.flatMap((key) => (open[key] ? [[key, open[key]]] : [])));
      const crashes = watch.crashes.get(group) ?? [];
      const change = { tracked, fired: firing.get(group) ?? [], crashes, watchedSince: watch.since, now };
      const incident = await this.#updated(group, ids.get(group)?.id, change);
      if (incident.tracked === null) {
        ids.delete(group);
        watch.crashes.delete(group);
      } else ids.set(group, { id: incident.id, uid: incident.uid });
      incidents.push(incident);
    }
    if (incidents.length > 0) await store.commit({ fence, incidents });
    watch.stored = { alerts: open, ids };
    for (const [group, change] of changed)
      if (watch.changed.get(group) === change) watch.changed.delete(group);
    return incidents.length > 0 ? clock.now() + PACE : Math.min(watch.sweepAt, nextAt);
  }

  /** Removes the incidents of deleted databases from `ids`, and returns them closed. */
  async #closeDeleted(ids: Stored['ids'], now: Millis): Promise<IncidentRecord[]> {
    const { store, engine } = this.#deps;
    const closed: IncidentRecord[] = [];
    for (const [group, { id, uid }] of ids) {
      if (engine.informer.byUid(uid, 'MongoDB') !== null) continue;
      closed.push(...(await store.incidents({ id, limit: 1 })).map((old) => closedByDeletion(old, now)));
      ids.delete(group);
    }
    return closed;
  }

  async #updated(
    group: string,
    id: string | undefined,
    change: Omit<Change, 'activity' | 'stalledSince'>,
  ): Promise<IncidentRecord> {
    const { store, engine } = this.#deps;
    const { namespace, name } = identityOf(group);
    const [stored] = id === undefined ? [] : await store.incidents({ id, limit: 1 });
    const database = engine.informer.get({ kind: 'MongoDB', namespace, name });
    const uid = stored?.uid ?? database?.metadata.uid ?? '';
    const stalls = database?.status?.problems?.filter(({ details }) => details?.measured) ?? [];
    const stalledSince = Math.min(...stalls.map(({ since }) => Date.parse(since)));
    const [first] = change.fired;
    const old = stored ?? (first && opened(randomBytes(6).toString('hex'), uid, first, change.now));
    if (old === undefined) throw new Error(`the incident of ${group} is missing from the store`);
    return updated(old, {
      ...change,
      stalledSince,
      activity: uid === '' ? [] : await readActivity(store, uid),
    });
  }

  async #load(): Promise<Stored> {
    const stored: Stored = { alerts: {}, ids: new Map() };
    const open = await this.#deps.store.incidents({ open: true, limit: Number.MAX_SAFE_INTEGER });
    for (const { id, uid, tracked } of open) {
      Object.assign(stored.alerts, tracked);
      for (const key of Object.keys(tracked ?? {})) stored.ids.set(groupOf(key), { id, uid });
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

  #observe(watch: Watch, database: StoredObject, current: StoredObject<'MongoDB'> | null): boolean {
    for (const { category, crash } of crashesIn(current?.status?.problems)) {
      const group = `${category}/${subjectOf(database)}`;
      const crashes = withCrashes(watch.crashes.get(group), [crash]);
      if (equalValues(crashes, watch.crashes.get(group))) continue;
      watch.crashes.set(group, crashes);
      watch.changed.set(group, Symbol());
    }
    const { found, undecided } = current === null ? NOTHING : findingsOf(this.#deps, current, LIMITS);
    const findings = {
      found: found.filter(isFault),
      undecided: undecided.filter(opensIncident),
    };
    return watch.tracker.observe(subjectOf(database), findings, this.#deps.clock.now());
  }
}
