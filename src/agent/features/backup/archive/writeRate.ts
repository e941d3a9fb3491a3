/** Measures how much and how fast a replica set writes, from the segments that this member uploads. */
import { DAY, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { WriteCount, WriteRate, Writes } from '../../../../protocol/archive.ts';

const SHORTEST_SPAN: Millis = MINUTE;
/** Each new rate causes a plan and a write of the status, so smaller changes are not reported. */
const NOTABLE_CHANGE = 0.2;
const FIELDS = ['entries', 'oplogBytes', 'storedBytes'] as const;

export class WriteRateMeter {
  /** Undefined until a minute of oplog is uploaded. */
  rate: WriteRate | undefined;
  /** Begins again when a segment does not follow the previous one, so it describes one unbroken span. */
  written: WriteCount | undefined;
  readonly #totals = { span: 0, entries: 0, oplogBytes: 0, storedBytes: 0 };

  /** The times are the oplog's, so a backlog does not count as a burst. */
  add(segment: WriteCount): void {
    const earlier = this.written?.until === segment.since ? this.written : undefined;
    const written = { ...segment, since: earlier?.since ?? segment.since };
    for (const field of FIELDS) written[field] += earlier?.[field] ?? 0;
    this.written = written;
    this.#updateRate(segment.until - segment.since, segment);
  }

  /** Writes fade with their age in days. */
  #updateRate(span: Millis, amounts: Writes): void {
    const totals = this.#totals;
    const weight = Math.exp(-span / DAY);
    totals.span = weight * totals.span + span;
    for (const field of FIELDS) totals[field] = weight * totals[field] + amounts[field];
    if (totals.span < SHORTEST_SPAN) return;
    const of = (field: keyof WriteRate): number =>
      Number(((totals[field] * SECOND) / totals.span).toPrecision(3));
    const known = this.rate;
    if (known && FIELDS.every((field) => Math.abs(of(field) - known[field]) <= NOTABLE_CHANGE * known[field]))
      return;
    this.rate = { entries: of('entries'), oplogBytes: of('oplogBytes'), storedBytes: of('storedBytes') };
  }
}
