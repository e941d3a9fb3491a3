/** Finds lasting slowness and its causes in a member's samples. It counts samples, so wrong clocks do not matter. Pure. */
import { definedFields } from '../../../base/records.ts';
import { type Bytes, DAY, HOUR, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/sampleInterval.ts';
import type { SlownessFacts } from '../../../protocol/writes.ts';

/** What one sample says. Null is unknown. */
export interface Pace {
  readonly role: 'primary' | 'secondary' | 'other';
  /** The time of a majority write. Null without majority writes. */
  readonly majorityWriteMillis: Millis | null;
  /** The time for which writers waited for flow control since the last sample, in total. */
  readonly throttledMillis: Millis;
  readonly lagMillis: Millis | null;
  /** The oplog entries that the member has received and not applied. */
  readonly bufferBytes: Bytes | null;
  readonly syncSource: string | null;
  readonly isStalled: boolean;
  readonly freeBytes: Bytes | null;
}

const samplesIn = (period: Millis): number => period / SAMPLE_INTERVAL;

/** Slowness begins and ends when three quarters of this many samples with writes agree. */
const LASTING = samplesIn(2 * MINUTE);
/** Slow is this many times the usual time, and at least `NOTICEABLE`. */
const SLOW_FACTOR = 10;
const NOTICEABLE: Millis = 500;
/**
 * A write time that counts as slow on a primary without a past, as after an election or the agent's
 * start. No link between two regions is this slow.
 */
const ALWAYS_SLOW: Millis = 2 * SECOND;
/** The usual time is the median of this many samples. Slowness that lasts as long becomes usual. */
const PAST = samplesIn(DAY);
const PER_MINUTE = samplesIn(MINUTE);
/** The causes are judged from this many samples. */
const RECENT = samplesIn(45 * SECOND);
const BEHIND: Millis = 10 * SECOND;
const THROTTLED: Millis = SECOND;
const FULL_IN: readonly Millis[] = [MINUTE, HOUR].flatMap((unit) =>
  [1, 2, 5, 10, 20].map((count) => count * unit),
);

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
const roughly = (value: number): number => Number(value.toPrecision(1));
const mostly = <T>(values: readonly T[], holds: (value: T) => boolean): boolean =>
  values.filter(holds).length >= 0.75 * LASTING;

export class Slowness {
  #facts: SlownessFacts = {};
  #recent: readonly Pace[] = [];
  /** The times of majority writes in the latest samples that had any. */
  #latest: Millis[] = [];
  /** The median of each minute without slowness. It outlasts a step-down. */
  #past: Millis[] = [];
  readonly #minute: Millis[] = [];
  #slowSamples = 0;
  #samplesWithoutWrites = 0;

  get facts(): SlownessFacts {
    return this.#facts;
  }

  take(pace: Pace): void {
    const isSameRole = pace.role === this.#recent[0]?.role;
    this.#recent = [...(isSameRole ? this.#recent : []), pace].slice(-LASTING);
    if (!isSameRole) [this.#facts, this.#latest] = [{}, []];
    this.#facts = definedFields({
      writes: pace.role === 'primary' ? this.#writes(pace) : undefined,
      flowControl: this.#flowControl(),
      replication: pace.role === 'secondary' ? this.#replication(pace) : undefined,
      diskFullInMillis: this.#diskFullIn(),
    });
  }

  #writes({ majorityWriteMillis: millis, isStalled }: Pace): SlownessFacts['writes'] {
    const reported = this.#facts.writes;
    // A stall is reported as such, and would otherwise be followed by a false slowness.
    if (isStalled) return reported;
    this.#samplesWithoutWrites = millis === null ? this.#samplesWithoutWrites + 1 : 0;
    if (this.#samplesWithoutWrites >= LASTING) this.#latest = [];
    if (millis === null) return this.#latest.length === 0 ? undefined : reported;
    const usual = this.#past.length === 0 ? undefined : median(this.#past);
    const limit = usual === undefined ? ALWAYS_SLOW : Math.max(NOTICEABLE, SLOW_FACTOR * usual);
    this.#latest = [...this.#latest, millis].slice(-LASTING);
    const isSlow =
      this.#latest.length === LASTING &&
      (reported
        ? !mostly(this.#latest, (each) => each < limit / 2)
        : mostly(this.#latest, (each) => each >= limit));
    this.#slowSamples = isSlow ? this.#slowSamples + 1 : 0;
    if (this.#slowSamples >= PAST) [this.#past, this.#latest] = [[median(this.#latest)], []];
    else if (!isSlow && millis < limit) this.#remember(millis);
    if (!isSlow) return undefined;
    return (
      reported ?? {
        millis: roughly(median(this.#latest)),
        ...(usual !== undefined && { usualMillis: roughly(usual) }),
      }
    );
  }

  #remember(millis: Millis): void {
    this.#minute.push(millis);
    if (this.#minute.length < PER_MINUTE) return;
    this.#past = [...this.#past, median(this.#minute.splice(0))].slice(-PAST / PER_MINUTE);
  }

  #flowControl(): true | undefined {
    const throttled = this.#recent
      .slice(-RECENT)
      .filter(({ throttledMillis }) => throttledMillis >= THROTTLED);
    return throttled.length >= (this.#facts.flowControl ? 1 : RECENT) || undefined;
  }

  /** Why a secondary lags. One that waits for entries has an empty buffer, and one that cannot apply them as fast has a full one. */
  #replication({ lagMillis }: Pace): SlownessFacts['replication'] {
    const reported = this.#facts.replication;
    // A narrow link also loses heartbeats.
    if (lagMillis === null) return reported;
    if (lagMillis < BEHIND) return undefined;
    const recent = this.#recent.slice(-RECENT);
    // Without any sync source, the member is cut off, which says nothing about the width of a link.
    const source = recent.findLast((pace) => pace.syncSource !== null)?.syncSource;
    if (source == null) return undefined;
    const earlier = recent[0]?.lagMillis ?? 0;
    const staysBehind = recent.length === RECENT && earlier >= BEHIND && lagMillis >= earlier;
    if (!staysBehind) return reported;
    if (recent.every(({ bufferBytes }) => bufferBytes === 0)) return { limit: 'link', source };
    return recent.every(({ bufferBytes }) => (bufferBytes ?? 0) > 0) ? { limit: 'apply', source } : reported;
  }

  #diskFullIn(): Millis | undefined {
    const stalled = this.#recent.slice(this.#recent.findLastIndex(({ isStalled }) => !isStalled) + 1);
    const [first, last] = [stalled[0]?.freeBytes, stalled.at(-1)?.freeBytes];
    if (stalled.length < RECENT || first == null || last == null || first <= last) return undefined;
    const left = (last / (first - last)) * (stalled.length - 1) * SAMPLE_INTERVAL;
    return left >= DAY ? undefined : (FULL_IN.findLast((step) => step <= left) ?? MINUTE);
  }
}
