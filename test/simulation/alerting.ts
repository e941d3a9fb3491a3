/**
 * Runs the product's alert rules on the stored statuses, as the notifier does for one destination. The open alerts
 * survive a restart of the control plane, and the tracker's timers do not.
 */
import type { Millis } from '../../src/base/units.ts';
import type { StoredObject } from '../../src/engine/store.ts';
import type { AlertType } from '../../src/model/kinds/alertTypes.ts';
import type { Alert } from '../../src/protocol/notifications.ts';
import { databaseFindings } from '../../src/server/features/notifications/conditions.ts';
import { MAX_QUEUED, SWEEP_EVERY } from '../../src/server/features/notifications/limits.ts';
import { type OpenAlerts, type Subject, Tracker } from '../../src/server/features/notifications/tracker.ts';
import type { ControlPlane } from './controlPlane.ts';
import { objectsOf, statusOf } from './groundTruth.ts';
import type { Simulation } from './simulation.ts';

const subjectOf = ({ metadata }: StoredObject): Subject => `MongoDB/${metadata.namespace}/${metadata.name}`;

/** The control-plane process that watches for alerts. */
interface Notifier {
  readonly plane: ControlPlane;
  readonly start: number;
  readonly tracker: Tracker;
  readonly seen: Map<Subject, StoredObject>;
  sweepAt: Millis;
}

export class Alerting {
  /** Counts the processes that have taken over. */
  takeovers = 0;
  readonly #sim: Simulation;
  readonly #send: (alert: Alert) => void;
  #open: OpenAlerts = {};
  #notifier: Notifier | null = null;

  constructor(sim: Simulation, send: (alert: Alert) => void) {
    this.#sim = sim;
    this.#send = send;
  }

  isFiring(type: AlertType, database: StoredObject): boolean {
    return `${type}/${subjectOf(database)}` in this.#open;
  }

  /** Reads the databases that have changed. */
  observe(): void {
    const notifier = this.#running();
    if (notifier === null) return;
    const now = this.#sim.timeline.now + notifier.plane.skew;
    for (const database of objectsOf(this.#sim, 'MongoDB')) {
      const subject = subjectOf(database);
      if (notifier.seen.get(subject) === database) continue;
      notifier.seen.set(subject, database);
      notifier.tracker.observe(subject, databaseFindings(database, now), now);
    }
  }

  /** Fires and resolves the alerts that are due. */
  tick(): void {
    const notifier = this.#running();
    if (notifier === null) return;
    const now = this.#sim.timeline.now + notifier.plane.skew;
    if (now >= notifier.sweepAt) {
      notifier.seen.clear();
      notifier.sweepAt = now + SWEEP_EVERY;
    }
    this.observe();
    const exists = (subject: Subject): boolean =>
      objectsOf(this.#sim, 'MongoDB').some(
        (database) => subjectOf(database) === subject && statusOf(database)?.phase !== 'Suspended',
      );
    notifier.tracker.retain(exists);
    const { open, alerts } = notifier.tracker.transitions(this.#open, now, { room: MAX_QUEUED, exists });
    this.#open = open;
    for (const alert of alerts) this.#send(alert);
  }

  /** Null while no process can read the store. */
  #running(): Notifier | null {
    const { planes, faultModel, timeline } = this.#sim;
    const known = this.#notifier;
    if (known === null || !known.plane.alive || known.plane.starts !== known.start) {
      const plane = planes.find(({ alive }) => alive);
      if (plane === undefined) return null;
      this.takeovers++;
      this.#notifier = { plane, start: plane.starts, tracker: new Tracker(), seen: new Map(), sweepAt: 0 };
    }
    const stalled = (this.#notifier?.plane.stalledUntil ?? 0) > timeline.now;
    return stalled || !faultModel.storeWorks ? null : this.#notifier;
  }
}
