/** The trace of one run, and its digest, by which two runs are compared. */
import type { Millis } from '../../src/base/units.ts';
import { BEGIN, type Timeline } from './timeline.ts';

/** A violated invariant. */
export class Violation extends Error {
  readonly invariant: string;
  readonly at: Millis;

  constructor(invariant: string, detail: string, at: Millis) {
    super(`${invariant}: ${detail}`);
    this.name = 'Violation';
    this.invariant = invariant;
    this.at = at;
  }
}

export class Trace {
  readonly lines: string[] = [];
  violation: Violation | null = null;
  readonly #timeline: Timeline;
  #digest = 0x811c9dc5;

  constructor(timeline: Timeline) {
    this.#timeline = timeline;
  }

  /** Adds a line to the trace and the digest. */
  log(who: string, what: string): void {
    const line = `${stamp(this.#timeline.now)} ${who.padEnd(14)} ${what}`;
    this.lines.push(line);
    this.mix(line);
  }

  /** Adds text to the digest alone. */
  mix(text: string): void {
    let digest = this.#digest;
    for (let i = 0; i < text.length; i++) digest = Math.imul(digest ^ text.charCodeAt(i), 0x01000193);
    this.#digest = digest;
  }

  get digest(): string {
    return (this.#digest >>> 0).toString(16).padStart(8, '0');
  }

  /** Records the first violation, which ends the run. */
  fail(invariant: string, detail: string): void {
    if (this.violation !== null) return;
    this.violation = new Violation(invariant, detail, this.#timeline.now);
    this.log('CHECKER', `${invariant} VIOLATED: ${detail}`);
  }
}

/** Seconds since the start of the run. */
export const stamp = (at: Millis): string => ((at - BEGIN) / 1000).toFixed(3).padStart(9);
