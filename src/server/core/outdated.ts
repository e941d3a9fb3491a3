/** Decides which stored statuses this control plane cannot keep current, and what the APIs and the metrics show in their place. */
import type { Clock } from '../../base/clock.ts';
import type { Millis } from '../../base/units.ts';
import type { Engine } from '../../engine/engine.ts';
import { LEASE_RENEW } from '../../engine/limits.ts';
import { conditionsOf } from '../../engine/status.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { RepeatedTasks } from '../../engine/tasks.ts';
import { storeFailureText } from '../../model/display/storeFailure.ts';
import { knownStatus } from '../../mongodb/plan/status/status.ts';
import { haltedStatus } from './haltedStatus.ts';

export const OUTDATED = 'StatusOutdated';

/** Failures are counted in heartbeat intervals, so neither a changed clock nor a paused process makes one look long. */
const REFUSED_INTERVALS = 3;
/** A store that does not answer may only be busy, and a failed reconcile is soon repeated. */
const PATIENT_INTERVALS = 20;

/** The kinds whose status a reconcile writes. That of a Host or a Topology is computed for each request. */
const KINDS: readonly string[] = [
  ...['MongoDB', 'MongoDBUser', 'BackupStorage'],
  ...['Backup', 'Restore', 'RestoreDrill', 'Rehearsal', 'Operation'],
];
/** Conditions that report a fault when they are True. */
const FAULTS: readonly unknown[] = ['Blocked', 'DataMissing'];

interface Cause {
  readonly message: string;
  readonly fix: string;
  readonly since: Millis;
}

/** The result of a job that has ended stays true. */
function canBeOutdated({ kind, status }: StoredObject): boolean {
  const { state = 'Running' } = (status ?? {}) as { readonly state?: string };
  return KINDS.includes(kind) && status !== null && ['Waiting', 'Running'].includes(state);
}

/** The status without its claims that something works. What it says about faults and about stored backups stays. */
function outdatedStatus({ kind, status, metadata }: StoredObject, { fix, since, ...cause }: Cause): object {
  const message = `${cause.message}, so this status is outdated`;
  const stored = status as { readonly phase?: string };
  const conditions = (conditionsOf(status) ?? []).map((condition) =>
    condition.status === 'True' && !FAULTS.includes(condition.type)
      ? { ...condition, status: 'Unknown', reason: OUTDATED, message }
      : condition,
  );
  const phase = stored.phase === 'Ready' ? 'Reconciling' : stored.phase;
  const common = { ...stored, phase, message, conditions };
  const database = kind === 'MongoDB' ? knownStatus(common) : null;
  if (database === null) return common;
  const halt = { reason: OUTDATED, message, description: fix };
  return {
    ...haltedStatus(database, halt, metadata.generation, since),
    phase,
    primary: undefined,
    readyMembers: 0,
    members: database.members.map((member) => ({
      ...member,
      health: 'unknown',
      state: undefined,
      lagMillis: undefined,
    })),
    replicaSets: database.replicaSets.map((set) => ({
      ...set,
      primary: undefined,
      healthyVoters: undefined,
    })),
  };
}

export class OutdatedStatuses {
  readonly #engine: Pick<Engine, 'informer' | 'leases' | 'failing'>;
  readonly #clock: Clock;
  readonly #listeners = new Set<(object: StoredObject) => void>();
  #renewals = 0;
  #intervalsWithoutRenewal = 0;
  /** By uid, the intervals for which an object's reconciles have failed. */
  #failingIntervals = new Map<string, number>();
  #storeCause: Cause | undefined;
  /** By uid. */
  #causes = new Map<string, Cause>();

  constructor(engine: Pick<Engine, 'informer' | 'leases' | 'failing'>, clock: Clock) {
    this.#engine = engine;
    this.#clock = clock;
  }

  addTasks(tasks: RepeatedTasks): void {
    tasks.repeat('outdated statuses', LEASE_RENEW, () => this.#update());
  }

  has(object: StoredObject): boolean {
    return this.#causeOf(object) !== undefined;
  }

  /** The objects of a kind whose status is outdated. */
  objects(kind: string): readonly StoredObject[] {
    if (this.#storeCause === undefined && this.#causes.size === 0) return [];
    return this.#engine.informer.all(kind).filter((object) => this.has(object));
  }

  /** The object as it may be shown. */
  readonly mark = <T extends StoredObject | null>(object: T): T => {
    const cause = object === null ? undefined : this.#causeOf(object);
    return object && cause ? { ...object, status: outdatedStatus(object, cause) } : object;
  };

  /** Notifies of each stored object whose status has become outdated or current, or is outdated for another reason. */
  onChange(listener: (object: StoredObject) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #causeOf(object: StoredObject): Cause | undefined {
    const cause = this.#storeCause ?? this.#causes.get(object.metadata.uid);
    return cause && canBeOutdated(object) ? cause : undefined;
  }

  #update(): void {
    const { informer, leases, failing } = this.#engine;
    this.#intervalsWithoutRenewal =
      leases.renewals === this.#renewals ? this.#intervalsWithoutRenewal + 1 : 0;
    this.#renewals = leases.renewals;
    this.#failingIntervals = new Map(
      failing.keys().map((uid) => [uid, (this.#failingIntervals.get(uid) ?? 0) + 1]),
    );
    const [storeCause, causes] = [this.#storeCause, this.#causes];
    const lasting = (before: Cause | undefined, text: Omit<Cause, 'since'>): Cause =>
      before?.message === text.message ? before : { ...text, since: this.#clock.now() };

    const isStoreFailing =
      this.#intervalsWithoutRenewal >= (leases.failure ? REFUSED_INTERVALS : PATIENT_INTERVALS);
    // A rollback is reported in the stored statuses.
    this.#storeCause =
      isStoreFailing && !leases.rolledBack
        ? lasting(storeCause, storeFailureText(leases.failure?.code ?? 'StoreUnavailable'))
        : undefined;
    this.#causes = new Map();
    for (const [uid, code] of failing)
      if (this.#failingIntervals.get(uid)! >= PATIENT_INTERVALS)
        this.#causes.set(uid, lasting(causes.get(uid), reconcileFailureText(code)));

    const changed =
      this.#storeCause === storeCause
        ? [...new Set([...causes.keys(), ...this.#causes.keys()])]
            .filter((uid) => causes.get(uid) !== this.#causes.get(uid))
            .flatMap((uid) => informer.byUid(uid) ?? [])
        : KINDS.flatMap((kind) => informer.all(kind));
    for (const object of changed.filter(canBeOutdated))
      for (const listener of this.#listeners) listener(object);
  }
}

const reconcileFailureText = (code: string): Omit<Cause, 'since'> =>
  code.startsWith('Store')
    ? storeFailureText(code)
    : { message: `its reconciles fail with ${code}`, fix: "read the control plane's log" };
