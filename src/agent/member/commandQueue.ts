import { BelayError } from '../../base/error.ts';
import type { CommandOutcome, MemberCommand } from '../../protocol/goalConfig.ts';
import { ANSWERS_KEPT, MAX_QUEUED_COMMANDS } from '../core/limits.ts';

/** Runs one member's commands in order. A repeated command gets the earlier outcome, unless that was a failure. */
export class CommandQueue {
  readonly #outcomes = new Map<string, Promise<CommandOutcome>>();
  #last: Promise<unknown> = Promise.resolve();
  #length = 0;

  run(
    stepId: string,
    kind: MemberCommand['kind'],
    execute: () => Promise<CommandOutcome>,
  ): Promise<CommandOutcome> {
    // One step may send several kinds of command, such as a change and its verification.
    const key = `${stepId} ${kind}`;
    const known = this.#outcomes.get(key);
    if (known) return known;
    if (this.#length >= MAX_QUEUED_COMMANDS)
      throw new BelayError(
        'TooManyRequests',
        `${MAX_QUEUED_COMMANDS} commands are already queued for this member`,
      );
    this.#length++;
    const outcome = this.#last.then(execute).finally(() => this.#length--);
    this.#last = outcome.catch(() => {});
    this.#outcomes.set(key, outcome);
    const drop = (): boolean => this.#outcomes.delete(key);
    outcome.then((result) => result.kind === 'done' || drop(), drop);
    const [oldest] = this.#outcomes.keys();
    if (this.#outcomes.size > ANSWERS_KEPT && oldest !== undefined) this.#outcomes.delete(oldest);
    return outcome;
  }

  /** Makes repeated commands of this kind run again. */
  forget(kind: MemberCommand['kind']): void {
    for (const key of this.#outcomes.keys()) if (key.endsWith(` ${kind}`)) this.#outcomes.delete(key);
  }
}
