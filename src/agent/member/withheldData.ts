/** Keeps a member from running on data that must not be served. The mark outlasts the agent and needs no control plane. */

import { attempt } from '../../base/attempt.ts';
import type { MemberFacts } from '../../protocol/facts.ts';
import { SUPERSEDED } from '../../protocol/fork.ts';
import type { CommandOutcome } from '../../protocol/goalConfig.ts';
import { type ServingCommand, type Withholding, withholding } from '../../protocol/serving.ts';
import { done } from '../core/database/commandContext.ts';
import { refusedHere } from '../features/commands/localRefusals.ts';

/** The mark's file in the data directory in use. */
export interface MarkFile {
  readonly read: () => string | null;
  readonly write: (text: string) => void;
  readonly remove: () => void;
}

interface Options {
  readonly file: MarkFile;
  /** The epoch of the data directory in use; null while the member must switch to another. */
  readonly epoch: () => number | null;
  /** Awaited before the control plane's `serveData` takes effect. */
  readonly beforeServing: () => Promise<void>;
  /** Called when `mark` has changed. */
  readonly changed: () => void;
}

export class WithheldData {
  /** Why the member must not run; null if it may. */
  mark: Withholding | null = null;
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  get facts(): Pick<MemberFacts, 'withheld'> {
    return this.mark === null ? {} : { withheld: this.mark };
  }

  /** Reads the mark. Belay 0.8.0 stored only the message of a superseded member, and a damaged mark counts as one. */
  open(): void {
    const message = attempt(this.#options.file.read, null);
    this.mark =
      message === null
        ? null
        : attempt(() => withholding.parse(JSON.parse(message)), { code: SUPERSEDED, message });
  }

  withhold(mark: Withholding): void {
    if (this.mark?.code === SUPERSEDED || this.mark?.code === mark.code) return;
    this.mark = mark;
    // On a full disk the member stops all the same, and the next agent learns the reason again.
    attempt(() => this.#options.file.write(JSON.stringify(mark)), undefined);
    this.#options.changed();
  }

  /** Removes the mark, and leaves the start of the member to the caller. */
  clear(): void {
    this.#options.file.remove();
    this.mark = null;
  }

  async run(command: ServingCommand): Promise<CommandOutcome> {
    const { epoch, beforeServing, changed } = this.#options;
    if (command.epoch !== epoch())
      return refusedHere('StaleSnapshot', 'the member has switched to another data directory', 'transient');
    if (command.kind === 'withholdData') this.withhold({ code: command.code, message: command.message });
    else if (this.mark !== null) {
      await beforeServing();
      this.clear();
      changed();
    }
    return done();
  }
}
