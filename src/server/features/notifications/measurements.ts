/** The members' oplog windows and free space, which change too often to be in the status. All destinations share them. */
import type { Clock } from '../../../base/clock.ts';
import type { Log } from '../../../base/log.ts';
import type { Millis } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { DatabaseRow } from '../metrics/families.ts';
import { MEASURE_EVERY, MEASUREMENT_EXPIRY } from './limits.ts';

/** Null if unknown. */
export interface MemberMeasurement {
  readonly oplogSeconds: number | null;
  readonly oplogUsedRatio: number | null;
  readonly diskFreeRatio: number | null;
}

/** By member name. */
export type Measured = ReadonlyMap<string, MemberMeasurement>;

/** One row for each database, in their order. */
export type ReadRows = (databases: readonly StoredObject<'MongoDB'>[]) => Promise<readonly DatabaseRow[]>;

export class Measurements {
  readonly #deps: { readonly rows: ReadRows; readonly clock: Clock; readonly log: Log };
  /** By uid. */
  #latest: ReadonlyMap<string, Measured> = new Map();
  #startedAt: Millis = Number.NEGATIVE_INFINITY;
  #readAt: Millis = Number.NEGATIVE_INFINITY;
  #reading = false;

  constructor(deps: { readonly rows: ReadRows; readonly clock: Clock; readonly log: Log }) {
    this.#deps = deps;
  }

  /** Undefined if there is no recent measurement. */
  of({ metadata }: StoredObject<'MongoDB'>): Measured | undefined {
    const age = Math.abs(this.#deps.clock.now() - this.#readAt);
    return age < MEASUREMENT_EXPIRY ? this.#latest.get(metadata.uid) : undefined;
  }

  /** Reads in the background, so that a slow host delays no notification. */
  refresh(databases: readonly StoredObject<'MongoDB'>[]): void {
    const { rows, clock, log } = this.#deps;
    const now = clock.now();
    if (this.#reading || Math.abs(now - this.#startedAt) < MEASURE_EVERY) return;
    [this.#reading, this.#startedAt] = [true, now];
    void rows(databases)
      .then((read) => {
        this.#latest = new Map(databases.map(({ metadata }, i) => [metadata.uid, measured(read[i])]));
        this.#readAt = now;
      })
      .catch((error) => log.warn('cannot measure the members for alerts', { error: String(error) }))
      .finally(() => {
        this.#reading = false;
      });
  }
}

const measured = (row: DatabaseRow | undefined): Measured =>
  new Map(
    row?.members.map(({ status, statistics, facts }): [string, MemberMeasurement] => {
      const { oplogSeconds = null, oplogUsedRatio = null } = statistics ?? {};
      const { freeBytes = 0, totalBytes = 0 } = facts?.volume ?? {};
      const diskFreeRatio = totalBytes > 0 ? freeBytes / totalBytes : null;
      return [status.name, { oplogSeconds, oplogUsedRatio, diskFreeRatio }];
    }),
  );
