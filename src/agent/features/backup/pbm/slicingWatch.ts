/**
 * Resumes oplog slicing after an election. A pbm-agent waits two minutes for the primary's agent to nominate a slicer, also
 * if its own member becomes the primary meanwhile. The primary's agent waits as long for an agent that is still in an earlier
 * nomination. A restart ends both waits.
 */
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { Nomination, PbmCollections } from './collections.ts';

const WATCH_FOR: Millis = 5 * MINUTE;
const INTERVAL: Millis = 3 * SECOND;
/** An agent that is not waiting looks for a nomination every 15 seconds. */
const ANSWER_LIMIT: Millis = 25 * SECOND;

type Collections = Pick<PbmCollections, 'nomination' | 'closeNomination'>;

export interface Role {
  /** As `host:port`. */
  readonly self: string;
  readonly primary: string;
}

export class SlicingWatch {
  readonly #collections: Collections;
  #primary = '';
  #watchUntil: Millis = 0;
  #nextRead: Millis = 0;
  /** The running pbm-agent has been on a secondary, and may have begun to wait there. */
  #wasSecondary = false;
  #unanswered: { readonly round: number; readonly since: Millis } | null = null;

  constructor(collections: Collections) {
    this.#collections = collections;
  }

  /** Call it while pbm-agent runs, and restart pbm-agent if it returns true. */
  async isStuck({ self, primary }: Role, now: Millis): Promise<boolean> {
    if (primary !== this.#primary)
      [this.#primary, this.#watchUntil, this.#nextRead] = [primary, now + WATCH_FOR, 0];
    this.#wasSecondary ||= self !== primary;
    if (now > this.#watchUntil || now < this.#nextRead) return false;
    this.#nextRead = now + INTERVAL;
    const nomination = await this.#collections.nomination();
    const promoted = this.#wasSecondary && self === primary;
    const overdue = this.#isOverdue(nomination, self, now);
    const stuck = nomination !== null && (promoted || overdue);
    if (stuck && self === primary) await this.#collections.closeNomination();
    if (promoted) this.#wasSecondary = false;
    if (stuck) this.#unanswered = null;
    return stuck;
  }

  #isOverdue(nomination: Nomination | null, self: string, now: Millis): boolean {
    if (nomination === null || !nomination.open || nomination.ready.includes(self)) this.#unanswered = null;
    else if (this.#unanswered?.round !== nomination.round)
      this.#unanswered = { round: nomination.round, since: now };
    return this.#unanswered !== null && now - this.#unanswered.since > ANSWER_LIMIT;
  }
}
