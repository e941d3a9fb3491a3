/** A database whose snapshots Belay times itself. The real planner runs it; the archive, the snapshots and the proofs are modelled. */
import { DAY, GIB, HOUR, MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import type { ProofVerdict } from '../../../src/model/kinds/proof.ts';
import { endFields, knownEnd } from '../../../src/model/kinds/rangeEnd.ts';
import { archivePruning } from '../../../src/mongodb/plan/protection/backup/archive/retention.ts';
import { timeOf, timeText } from '../../../src/mongodb/plan/protection/backup/catalog/restorePoints.ts';
import { creationSteps } from '../../../src/mongodb/plan/protection/backup/catalog/schedules.ts';
import { selectBackup } from '../../../src/mongodb/plan/protection/backup/catalog/selection.ts';
import { DAILY_SCHEDULE } from '../../../src/mongodb/plan/protection/backup/desired.ts';
import { backupStatuses } from '../../../src/mongodb/plan/protection/backup/status.ts';
import type { DesiredBackup } from '../../../src/mongodb/plan/protection/backup/types.ts';
import { expectedSnapshots } from '../../../src/mongodb/plan/protection/prediction/nights.ts';
import { archiveFields } from '../../../src/protocol/archive.ts';
import type { OplogRange } from '../../../src/protocol/oplogRanges.ts';
import { failed, OUTAGE, PASSED, Proving } from './proving.ts';

export const NIGHTLY = { name: DAILY_SCHEDULE, cron: '0 2 * * *', type: 'snapshot', keep: 1 } as const;
const IDLE = { act: null, waits: [], blocks: [], converged: true };

export class Nights extends Proving {
  readonly start = this.now - MINUTE;
  /** The oplog entries of a usual day, and of all time. Each has 200 bytes. */
  perDay = 10_000;
  entries = 0;
  /** The times of the damaged segments, and of those that a reader has marked. */
  readonly damaged: Millis[] = [];
  readonly marked = new Set<Millis>();
  /** The time of an entry on which mongod fails. */
  unreplayable = Number.POSITIVE_INFINITY;
  isStorageDown = false;
  prunedTo = 0;
  /** The times of all snapshots that were taken, with the entries until then. */
  readonly taken = new Map<Millis, number>();
  #archived = { until: this.now, entries: 0 };

  constructor(policy: Partial<DesiredBackup> = {}, window: Millis = 14 * DAY) {
    super();
    const continuous = { window, interval: 10 * SECOND };
    this.desired = {
      ...this.desired,
      backup: { ...this.desired.backup!, continuous, schedules: [NIGHTLY], ...policy },
    };
    this.backups = [];
    this.#take('base', '@base', 'main');
    this.settle();
  }

  get next() {
    return expectedSnapshots(this.scene())[0];
  }

  get archivedUntil(): Millis {
    return this.#archived.until;
  }

  /** The marked segments divide the archive. */
  #ranges(): readonly OplogRange[] {
    const marks = [...this.marked].sort((a, b) => a - b);
    return [this.start, ...marks.map((time) => time + SECOND)].map((start, index) => {
      const end = marks[index];
      return end === undefined
        ? { start, end: this.#archived.until }
        : { start, end, ...endFields(knownEnd('SegmentLost')) };
    });
  }

  override wait(duration: Millis = 10 * SECOND): void {
    if (!(#archived in this)) {
      super.wait(duration);
      return;
    }
    this.now += duration;
    this.entries += Math.ceil((this.perDay * duration) / DAY);
    if (!this.isStorageDown) this.#archived = { until: this.now, entries: this.entries };
    const { until, entries } = this.#archived;
    const written = {
      since: this.start,
      until,
      entries,
      oplogBytes: 200 * entries,
      storedBytes: 50 * entries,
    };
    const report = {
      state: 'active',
      ranges: this.#ranges(),
      written,
      ...(this.isStorageDown && { error: 'no answer' }),
    } as const;
    const storages = [this.desired.backup!, ...(this.desired.backup?.continuous?.copies ?? [])];
    this.pbm = {
      'orders-0': archiveFields(storages.map(({ storage }) => ({ ...report, location: `/${storage}` }))),
    };
    this.backups = [...backupStatuses(this.scene(), IDLE)];
  }

  /** A snapshot takes a minute, and a restore of it 40 seconds. */
  #take(name: string, schedule: string, storage: string): void {
    const startedAt = timeText(this.now);
    this.wait(MINUTE);
    this.backups = this.backups.filter((each) => each.name !== name);
    if (this.isStorageDown) {
      this.add(name, 'Failed', { type: 'snapshot', schedule, storage });
      Object.assign(this.backups.at(-1)!.status, { storage });
      return;
    }
    this.snapshot(storage);
    const { spec, status } = this.backups.at(-1)!;
    Object.assign(spec, { schedule });
    Object.assign(status, {
      startedAt,
      snapshot: { ...status.snapshot, restoredBytes: GIB / 2, addedBytes: 1e7 },
    });
    this.taken.set(timeOf(status.restoreTo), this.entries);
  }

  #verdict(index: number): ProofVerdict | typeof OUTAGE {
    if (this.isStorageDown) return OUTAGE;
    const { target, wholeOplog } = this.state.proofs?.active ?? {};
    const from = timeOf(this.backups[index]?.status.restoreTo);
    const isReplayed = (time: Millis): boolean => from <= time && time < (target?.time ?? 0);
    const damage = Math.min(...this.damaged.filter(isReplayed));
    if (Number.isFinite(damage)) this.marked.add(damage);
    const read = wholeOplog && {
      wholeOplog: { downloadedBytes: 1, ...(!Number.isFinite(damage) && { readMillis: 0 }) },
    };
    return {
      ...(Number.isFinite(damage) || isReplayed(this.unreplayable) ? failed('Oplog') : PASSED),
      ...read,
    };
  }

  /** Runs the snapshots and the proofs that are due, and then retention. */
  settle(): void {
    for (let isBusy = true; isBusy;) {
      const created = this.perform(creationSteps(this.scene()));
      for (const step of created)
        if (step.kind === 'createBackup') this.#take(step.name, step.schedule, step.storage);
      const hasProven = this.prove((index) => this.#verdict(index)).length > 0;
      isBusy = created.length > 0 || (hasProven && creationSteps(this.scene()).length > 0);
    }
    const expired = this.expired();
    for (const step of this.perform(archivePruning(this.scene())))
      if (step.kind === 'pruneOplog') this.prunedTo = step.before;
    this.backups = this.backups.filter(({ name }) => !expired.includes(name));
  }

  /** Lets time pass until the next night has begun, without a control plane. */
  untilNight(): void {
    this.wait(DAY - ((this.now - 2 * HOUR) % DAY));
  }

  /** Runs this many nights, and returns `S` for each with a snapshot and `.` for each without. */
  nights(count: number): string {
    return Array.from({ length: count }, () => {
      const before = this.taken.size;
      this.untilNight();
      this.settle();
      return this.taken.size > before ? 'S' : '.';
    }).join('');
  }

  /** The time of the snapshot that a restore to this time uses, and the damaged segments that it meets. */
  restoreTo(time: Millis): { readonly from: Millis; readonly damage: readonly Millis[] } | undefined {
    const chosen = selectBackup(this.backups, { database: this.desired.name, time });
    if (!chosen.ok) return undefined;
    const from = timeOf(chosen.value.status.restoreTo);
    return { from, damage: this.damaged.filter((each) => from <= each && each < time) };
  }
}
