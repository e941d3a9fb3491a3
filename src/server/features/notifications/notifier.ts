/**
 * Reconciles destinations. Only the control plane that holds a destination's lease watches the fleet for it, and every
 * write of its outbox is fenced. Without a destination there is no timer, read or write.
 */

import { randomUUID } from 'node:crypto';
import type { Millis } from '../../../base/units.ts';
import type { Agents } from '../../../channel/agents.ts';
import type { Engine } from '../../../engine/engine.ts';
import { isChangeOf, keyOf, type ObjectChanged } from '../../../engine/informer.ts';
import type { Reconciler } from '../../../engine/provider.ts';
import { type Fence, isKind, type StoredObject } from '../../../engine/store.ts';
import { RISKS_ANNOTATION } from '../../../model/kinds/risk.ts';
import type { CertificateAuthority } from '../../../security/types.ts';
import { readinessOf } from '../../core/readiness.ts';
import { recordKey } from '../../core/records.ts';
import type { ApiDeps } from '../../deps.ts';
import { batches } from '../metrics/exposition.ts';
import { COPY_KEYS, SCHEDULE_KEY } from '../state/schedule.ts';
import { databaseFindings, type Findings, NOTHING, serverFindings, UNKNOWN } from './conditions.ts';
import { completed, DESTINATION_KIND, deliver, type StoredDestination } from './destinations.ts';
import { groupedTransitions, ungrouped } from './grouping.ts';
import { beatTime, withBeatEnded, withBeatStarted, withheld } from './heartbeat.ts';
import { withoutAcknowledgedReminders } from './incidentLinks.ts';
import { ALERTS_PER_NOTIFICATION, GROUP_WAIT, LINK_WAIT, MAX_QUEUED, PACE, SWEEP_EVERY } from './limits.ts';
import { type Measured, Measurements, type ReadRows } from './measurements.ts';
import {
  EMPTY_OUTBOX,
  maxOpenIn,
  type Outbox,
  queuedIn,
  sendTime,
  statusOf,
  withDelivery,
  withFailure,
  withNotification,
  withRejection,
  withTransitions,
} from './outbox.ts';
import type { Send } from './send.ts';
import { controlPlaneProblems, hostProblems } from './serverProblems.ts';
import { intervalOf, type Limits, limitsOf, reminderOf } from './settings.ts';
import { isActive, SILENCE_KIND } from './silences.ts';
import { type Subject, Tracker } from './tracker.ts';

interface Deps extends Pick<ApiDeps, 'store' | 'secrets' | 'clock' | 'log'> {
  readonly engine: Engine;
  readonly agents: Pick<Agents, 'host'>;
  readonly ca: Pick<CertificateAuthority, 'authority'>;
  readonly installation: string;
  readonly rows: ReadRows;
  readonly send?: Send;
  readonly quietPeriod?: Millis | undefined;
  readonly consoleUrl?: (() => string | undefined) | undefined;
}

/** A destination whose lease this process holds. */
interface Owned {
  destination: StoredDestination;
  limits: Limits;
  readonly tracker: Tracker;
  sweepAt: Millis;
  /** When an alert was last queued. */
  queuedAt?: Millis;
  /** A reconcile is already scheduled for a changed finding. */
  waking: boolean;
  /** Null if it must be loaded. */
  stored: { readonly version: number; readonly outbox: Outbox } | null;
  /** A notification that the receiver accepted, in case that could not be stored. */
  accepted?: { readonly id: string; readonly warning: string | undefined };
}

export const subjectOf = ({ metadata }: StoredObject): Subject =>
  `MongoDB/${metadata.namespace}/${metadata.name}`;

/** One unreadable object must stop neither the informer nor the other notifications. */
export function findingsOf(
  { clock, log }: Pick<Deps, 'clock' | 'log'>,
  database: StoredObject<'MongoDB'>,
  limits: Limits,
  measured?: Measured,
): Findings {
  try {
    return databaseFindings(database, clock.now(), limits, measured);
  } catch (error) {
    log.error('cannot check for alerts', { subject: subjectOf(database), error: String(error) });
    return UNKNOWN;
  }
}

export class Notifier implements Reconciler {
  readonly kind = DESTINATION_KIND;
  readonly #deps: Deps;
  readonly #owned = new Map<string, Owned>();
  readonly #measurements: Measurements;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#measurements = new Measurements(deps);
    deps.engine.informer.onChange((change) => {
      if (this.#owned.size > 0) this.#changed(change);
    });
  }

  drop(belongs: (uid: string) => boolean): void {
    for (const uid of this.#owned.keys()) if (belongs(uid)) this.#owned.delete(uid);
  }

  async reconcile(uid: string): Promise<Millis | null> {
    const { engine, store, clock } = this.#deps;
    const fence = engine.leases.fence(uid);
    const destination = engine.informer.byUid(uid, DESTINATION_KIND);
    if (fence === null) return null;
    if (destination === null) {
      this.#owned.delete(uid);
      const state = await store.loadState(uid);
      if (state !== null) await store.commit({ fence, state: { uid, version: state.version, value: null } });
      return null;
    }
    // After the clock was put back, the tracker's times would delay the alerts.
    if ((this.#owned.get(uid)?.sweepAt ?? 0) > clock.now() + 2 * SWEEP_EVERY) this.#owned.delete(uid);
    const owned = this.#owned.get(uid) ?? {
      destination,
      limits: limitsOf(destination.spec.thresholds),
      tracker: new Tracker(this.#deps.quietPeriod),
      sweepAt: 0,
      waking: false,
      stored: null,
    };
    this.#owned.set(uid, owned);
    const { generation } = destination.metadata;
    if (owned.destination.metadata.generation !== generation) {
      owned.sweepAt = 0;
      owned.limits = limitsOf(destination.spec.thresholds);
    }
    owned.destination = destination;
    if (destination.spec.format === 'heartbeat') return this.#beat(owned, fence);
    if (clock.now() >= owned.sweepAt) await this.#sweep(owned);

    let outbox = await this.#load(owned);
    // A heartbeat's failure has nothing to retry once the destination has another format.
    if (outbox.failure !== null && queuedIn(outbox) === 0) outbox = { ...outbox, failure: null };
    const now = clock.now();
    const options = {
      room: MAX_QUEUED - queuedIn(outbox),
      maxOpen: maxOpenIn(outbox),
      exists: (subject: Subject) => this.#covers(owned, subject),
      isSilenced: (subject: Subject) => this.#isSilenced(subject, now),
      remindEvery: reminderOf(destination.spec),
    };
    const grouped = destination.spec.groupAlerts === true;
    const transitions = grouped
      ? groupedTransitions(owned.tracker, outbox.open, now, options)
      : owned.tracker.transitions(ungrouped(outbox.open), now, options);
    const alerts = await withoutAcknowledgedReminders(store, transitions.alerts);
    outbox = withTransitions(outbox, { ...transitions, alerts }, now, grouped);
    if (alerts.length > 0) owned.queuedAt = now;
    const dueAt = sendTime(outbox, generation, now);
    // In a backlog, each delivery makes room for a new alert, so waiting would slow every request.
    const mayWait = outbox.sending === null && outbox.queue.length <= ALERTS_PER_NOTIFICATION;
    const linkedAt = mayWait ? (owned.queuedAt ?? 0) + LINK_WAIT : 0;
    const sendAt = Math.max(dueAt, Math.min(linkedAt, dueAt + GROUP_WAIT));
    if (sendAt <= now) outbox = await this.#withNext(outbox, destination);
    await this.#save(owned, fence, outbox);
    if (sendAt > now) return Math.min(owned.sweepAt, transitions.nextAt, sendAt);
    if (engine.leases.holds(fence)) await this.#save(owned, fence, await this.#attempt(owned, outbox));
    return clock.now() + PACE;
  }

  async #withNext(outbox: Outbox, destination: StoredDestination): Promise<Outbox> {
    const { store, consoleUrl } = this.#deps;
    const next = withNotification(
      outbox,
      randomUUID(),
      destination.spec.format,
      destination.metadata.generation,
    );
    if (next === outbox || next.sending === null) return next;
    return { ...next, sending: await completed(store, destination, next.sending, consoleUrl?.()) };
  }

  async #attempt(owned: Owned, outbox: Outbox): Promise<Outbox> {
    const { clock, log } = this.#deps;
    const { sending } = outbox;
    if (sending === null) return outbox;
    if (owned.accepted?.id !== sending.id) {
      const failure = await deliver(this.#deps, owned.destination, sending);
      const { name, generation } = owned.destination.metadata;
      if (failure !== null)
        log.warn('notification not delivered', { destination: name, error: failure.message });
      if (failure?.rejected) return withRejection(outbox, sending, failure, generation, clock.now());
      if (failure !== null && !failure.partial) return withFailure(outbox, failure, generation, clock.now());
      owned.accepted = { id: sending.id, warning: failure?.message };
    }
    return withDelivery(outbox, sending, clock.now(), owned.accepted.warning);
  }

  /** A heartbeat needs a turn in the work queue, the lease, a write to the store and a ready control plane. */
  async #beat(owned: Owned, fence: Fence): Promise<Millis | null> {
    const { engine, store, installation, clock, log } = this.#deps;
    const { name, generation } = owned.destination.metadata;
    const interval = intervalOf(owned.destination.spec);
    let outbox = await this.#load(owned);
    if (beatTime(outbox, generation, interval, clock.now()) <= clock.now()) {
      outbox = withBeatStarted(outbox, clock.now());
      await this.#save(owned, fence, outbox);
      const obstacle = withheld(await readinessOf(store, installation, engine.leases));
      if (!engine.leases.holds(fence)) return outbox.sendAt;
      const id = randomUUID();
      const failure = obstacle ?? (await deliver(this.#deps, owned.destination, { id, alerts: [] }));
      if (failure !== null)
        log.warn('heartbeat not delivered', { destination: name, error: failure.message });
      outbox = withBeatEnded(outbox, { id, failure }, generation, interval, clock.now());
      await this.#save(owned, fence, outbox);
    }
    return Math.min(outbox.sendAt, clock.now() + SWEEP_EVERY);
  }

  async #load(owned: Owned): Promise<Outbox> {
    if (owned.stored === null) {
      const state = await this.#deps.store.loadState(owned.destination.metadata.uid);
      owned.stored = { version: state?.version ?? 0, outbox: (state?.value ?? EMPTY_OUTBOX) as Outbox };
    }
    return owned.stored.outbox;
  }

  async #save(owned: Owned, fence: Fence, outbox: Outbox): Promise<void> {
    const { stored, destination } = owned;
    if (stored === null || stored.outbox === outbox) return;
    const { uid } = destination.metadata;
    // The outcome of a failed write is unknown.
    owned.stored = null;
    const { stateVersion } = await this.#deps.store.commit({
      fence,
      state: { uid, version: stored.version, value: outbox },
      status: [{ key: keyOf(destination), uid, value: statusOf(outbox) }],
    });
    owned.stored = { version: stateVersion ?? 0, outbox };
  }

  #covers({ destination }: Owned, subject: Subject): boolean {
    const [kind = '', namespace = '', name = ''] = subject.split('/');
    if (destination.spec.namespaces?.includes(namespace) === false) return false;
    const { informer } = this.#deps.engine;
    if (kind === 'ControlPlane') return true;
    const object = informer.get({ kind, namespace: namespace || 'default', name });
    if (!isKind(object, 'MongoDB')) return object !== null;
    return object.status?.phase !== 'Suspended' || RISKS_ANNOTATION in object.metadata.annotations;
  }

  /** Finds what changes with time alone. It reads caches, and yields between batches. */
  async #sweep(owned: Owned): Promise<void> {
    const { engine, agents, ca, clock } = this.#deps;
    const { tracker } = owned;
    const { namespaces } = owned.destination.spec;
    for await (const batch of batches(engine.informer.all('MongoDB')))
      for (const { metadata } of batch) {
        if (namespaces?.includes(metadata.namespace) === false) continue;
        const database = engine.informer.byUid(metadata.uid, 'MongoDB');
        if (database !== null)
          tracker.observe(subjectOf(database), this.#findings(database, owned.limits), clock.now());
      }
    this.#measurements.refresh(engine.informer.all('MongoDB'));
    const now = clock.now();
    if (namespaces === undefined) {
      for (const { metadata, spec } of engine.informer.all('Host')) {
        const { name } = metadata;
        const notAfter = agents.host(name)?.facts.identity?.notAfter;
        const problems = spec.lost === true ? [] : hostProblems(name, notAfter, now);
        tracker.observe(`Host//${name}`, serverFindings(problems), now);
      }
      const copies = COPY_KEYS.flatMap((key) => engine.informer.get(key) ?? []);
      const own = controlPlaneProblems(ca.authority.notAfter, engine.informer.get(SCHEDULE_KEY), now, copies);
      tracker.observe('ControlPlane//belay', serverFindings(own), now);
    }
    tracker.retain((subject) => this.#covers(owned, subject));
    owned.sweepAt = now + SWEEP_EVERY;
  }

  #findings(database: StoredObject<'MongoDB'>, limits: Limits): Findings {
    return findingsOf(this.#deps, database, limits, this.#measurements.of(database));
  }

  #isSilenced(subject: Subject, now: Millis): boolean {
    const { informer } = this.#deps.engine;
    const [kind = '', namespace = '', name = ''] = subject.split('/');
    const uid = informer.get({ kind, namespace, name })?.metadata.uid;
    return uid !== undefined && isActive(informer.get(recordKey(SILENCE_KIND, uid)), now);
  }

  #changed(change: ObjectChanged): void {
    if (!isChangeOf(change, 'MongoDB')) return;
    const { before, after } = change;
    const { engine, clock } = this.#deps;
    const database = after ?? before;
    if (database === null) return;
    // Destinations without thresholds of their own share one result.
    const byLimits = new Map<Limits, Findings>();
    for (const [uid, owned] of this.#owned) {
      const { format, namespaces } = owned.destination.spec;
      if (format === 'heartbeat' || namespaces?.includes(database.metadata.namespace) === false) continue;
      const { limits } = owned;
      const findings = byLimits.get(limits) ?? (after === null ? NOTHING : this.#findings(after, limits));
      byLimits.set(limits, findings);
      if (!owned.tracker.observe(subjectOf(database), findings, clock.now()) || owned.waking) continue;
      owned.waking = true;
      clock.at(clock.now() + PACE, () => {
        owned.waking = false;
        engine.wake(DESTINATION_KIND, uid);
      });
    }
  }
}
