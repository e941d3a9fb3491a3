/** An intent is open until it has an outcome. An equal step reuses its id so that the receiver can deduplicate it. */

import { backoff } from '../base/backoff.ts';
import { equalValues } from '../base/equal.ts';
import type { Millis } from '../base/units.ts';
import type { AnyStep, IntentMatching } from './provider.ts';
import type { JournalEntry, JournalOutcome } from './store.ts';

/** Exponential backoff after an unknown outcome. */
const RESEND_FIRST: Millis = 1_000;
const RESEND_CAP: Millis = 30_000;

interface Open<Step> {
  readonly id: string;
  readonly step: Step;
  readonly tries: number;
  readonly notBefore: Millis;
}

export interface Identified<Step> {
  readonly id: string;
  readonly step: Step;
  /** No intent is in the journal yet. */
  readonly isNew: boolean;
}

const DEFAULT_MATCHING: IntentMatching = { of: (kind) => kind, needsNewId: () => false };

/** The open intents of one object. */
export class OpenIntents<Step extends AnyStep> {
  readonly #open = new Map<string, Open<Step>>();
  readonly #target: (step: Step) => string;
  readonly #kinds: IntentMatching;

  constructor(
    target: (step: Step) => string,
    entries: readonly JournalEntry[],
    kinds: IntentMatching = DEFAULT_MATCHING,
  ) {
    this.#target = target;
    this.#kinds = kinds;
    for (const entry of entries) {
      this.#open.set(`${kinds.of(entry.step)}/${entry.target}`, {
        id: entry.id,
        step: entry.detail as Step,
        tries: 0,
        notBefore: 0,
      });
    }
  }

  /** Reuses the id of a matching open intent, or creates one ending in the unique value of `attempt`. */
  identify(uid: string, step: Step, attempt: () => string): Identified<Step> {
    const open = this.#same(step);
    if (open !== undefined && !this.#kinds.needsNewId(step.kind)) return { id: open.id, step, isNew: false };
    return { id: `${uid}/${step.kind}/${this.#target(step)}/${attempt()}`, step, isNew: true };
  }

  /** The earliest monotonic time to resend the step, or 0. */
  notBefore(step: Step): Millis {
    return this.#same(step)?.notBefore ?? 0;
  }

  #same(step: Step): Open<Step> | undefined {
    const open = this.#open.get(this.#key(step));
    return open !== undefined && equalValues(open.step, plain(step)) ? open : undefined;
  }

  /** Ids of open intents superseded by new steps with the same kind and target. */
  replacedBy(items: readonly Identified<Step>[]): readonly string[] {
    return items
      .filter((item) => item.isNew)
      .map((item) => this.#open.get(this.#key(item.step))?.id)
      .filter((id) => id !== undefined);
  }

  /** Removes finished intents and returns their ids. */
  removeFinished(isFinished: (step: Step, id: string) => boolean): readonly string[] {
    const finished = [...this.#open].filter(([, { id, step }]) => isFinished(step, id));
    for (const [key] of finished) this.#open.delete(key);
    return finished.map(([, { id }]) => id);
  }

  opened(item: Identified<Step>): void {
    if (!item.isNew) return;
    const tries = this.#same(item.step)?.tries ?? 0;
    this.#open.set(this.#key(item.step), { id: item.id, step: plain(item.step), tries, notBefore: 0 });
  }

  closed(item: Identified<Step>): void {
    this.#open.delete(this.#key(item.step));
  }

  /** Records an unknown outcome and delays the next attempt. */
  unknown(item: Identified<Step>, now: Millis): void {
    const open = this.#open.get(this.#key(item.step));
    if (open === undefined) return;
    const wait = backoff(open.tries + 1, RESEND_FIRST, RESEND_CAP);
    this.#open.set(this.#key(item.step), { ...open, tries: open.tries + 1, notBefore: now + wait });
  }

  /** Outcomes for intents still open at convergence. */
  supersedeAll(at: Millis): readonly JournalOutcome[] {
    return [...this.#open.values()].map((open) =>
      superseded(open.id, at, 'the desired state was reached without this step'),
    );
  }

  clear(): void {
    this.#open.clear();
  }

  #key(step: Step): string {
    return `${this.#kinds.of(step.kind)}/${this.#target(step)}`;
  }
}

export const superseded = (id: string, at: Millis, message: string): JournalOutcome => ({
  id,
  at,
  kind: 'superseded',
  message,
});

/** The step after a round trip through the journal. */
const plain = <Step>(step: Step): Step => JSON.parse(JSON.stringify(step)) as Step;
