/** Finds the destructive writes among the events of all replica sets of a database. */
import type { Millis } from '../../base/units.ts';
import { timeOf } from '../../collections/oplog/timestamp.ts';
import { WriteRate } from './bursts.ts';
import type { OplogEvent } from './digest.ts';
import { Drops } from './drops.ts';
import { extend, type Finding, type Findings } from './findings.ts';
import { Sweeps } from './sweeps.ts';

const MAX_UNKNOWN_COMMANDS = 1_000;

type UnknownCommand = Extract<OplogEvent, { kind: 'unknown' }>;

export class Detector {
  /** The latest of each command and database. */
  readonly unknownCommands = new Map<string, UnknownCommand>();
  readonly sweeps = new Sweeps();
  /** The UUIDs of the viewless time series collections that were written to. */
  readonly #timeSeries = new Set<string>();
  readonly #findings: Findings;
  readonly #drops: Drops;
  readonly #rates = new Map<string, WriteRate>();
  /** The writes of the current second, with the keys of `#rates`. */
  readonly #writes = new Map<string, Finding>();
  /** While the timestamps stood still: the first entry of each second of the primary's clock. */
  readonly #walls: { readonly ts: bigint; readonly wall: Millis }[] = [];
  #second = 0;

  constructor(findings: Findings) {
    this.#findings = findings;
    this.#drops = new Drops(findings);
  }

  /** Includes those that later entries may add to. */
  get found(): readonly Finding[] {
    return [
      ...this.#findings.list,
      ...this.#drops.unfinished,
      ...[...this.#rates].flatMap(([key, { burst }]) => (burst && !this.#writes.has(key) ? burst : [])),
      ...[...this.#writes].flatMap(([key, writes]) =>
        (this.#rates.get(key) ?? new WriteRate()).preview(writes),
      ),
    ];
  }

  get hasOverflowed(): boolean {
    return this.#findings.overflowed;
  }

  /** Whether wanted findings that are not recurring were discarded. */
  get hasLostFindings(): boolean {
    return this.#findings.hasLost;
  }

  /** The last second in which the timestamps stood still; 0 without one. */
  get lastStandstill(): Millis {
    return timeOf(this.#walls.at(-1)?.ts ?? 0n);
  }

  /** The reading of the primary's clock, if the timestamp was ahead of it. */
  writtenAt(ts: bigint): Millis | undefined {
    const reading = this.#walls.findLast((each) => each.ts <= ts);
    return reading && timeOf(reading.ts) === timeOf(ts) ? reading.wall : undefined;
  }

  /** Takes the events in their order. It copies their findings, because other detectors may get the same events. */
  add(event: OplogEvent): void {
    switch (event.kind) {
      case 'second':
        if (event.second > this.#second) this.#beginSecond(event.second);
        break;
      case 'wall':
        if (event.wall !== this.#walls.at(-1)?.wall) this.#walls.push(event);
        break;
      case 'coordinator':
        this.#drops.coordinate(event.write, event.ts);
        break;
      case 'drop':
        this.#addDrop(event);
        break;
      case 'timeSeries':
        this.#timeSeries.add(event.uuid);
        break;
      case 'unknown':
        this.#addUnknown(event);
        break;
      case 'inUse':
        this.#drops.endRun(event.db);
        break;
      case 'writes':
        this.#addWrites(event.key, event.found);
        if (!event.isRetryable) this.sweeps.add(event.found);
    }
  }

  #addDrop({ db, uuid, found, fromMigrate }: Extract<OplogEvent, { kind: 'drop' }>): void {
    this.#drops.add(db, { ...found, ...(this.#timeSeries.has(uuid) && { buckets: true }) }, fromMigrate);
  }

  #addUnknown(event: UnknownCommand): void {
    const key = `${event.db} ${event.command}`;
    if (this.unknownCommands.has(key) || this.unknownCommands.size < MAX_UNKNOWN_COMMANDS)
      this.unknownCommands.set(key, event);
  }

  #addWrites(key: string, writes: Finding): void {
    const earlier = this.#writes.get(key);
    if (earlier === undefined) this.#writes.set(key, { ...writes });
    else extend(earlier, writes);
  }

  #beginSecond(second: number): void {
    for (const [key, writes] of this.#writes) {
      const rate = this.#rates.get(key) ?? new WriteRate();
      this.#rates.set(key, rate);
      const ended = rate.add(writes);
      if (ended) this.#findings.add(ended);
    }
    this.#writes.clear();
    for (const [key, rate] of this.#rates) {
      if (!rate.isIdleAt(second)) continue;
      if (rate.burst) this.#findings.add(rate.burst);
      this.#rates.delete(key);
    }
    this.#drops.endBefore(second);
    this.sweeps.endBefore(second);
    this.#second = second;
  }
}
