/** The migration job of one member, of which there is at most one. */

import type { MemberFacts } from '../../../protocol/facts.ts';
import type { CommandOutcome } from '../../../protocol/goalConfig.ts';
import type { MigrationCommand } from '../../../protocol/migration.ts';
import { done } from '../../core/database/commandContext.ts';
import { refusedHere } from '../commands/localRefusals.ts';
import { type JobOptions, RunningJob } from './job.ts';

export class MemberMigration {
  readonly #options: JobOptions;
  #job: RunningJob | null = null;

  constructor(options: JobOptions) {
    this.#options = options;
  }

  get facts(): Pick<MemberFacts, 'migration'> {
    return this.#job === null ? {} : { migration: this.#job.report };
  }

  run(command: MigrationCommand): CommandOutcome {
    if (command.kind === 'stopMigration') {
      this.#stop();
      this.#options.changed();
      return done();
    }
    this.#options.jobs.signal.throwIfAborted();
    const config = this.#options.config();
    if (config === null)
      return refusedHere('MemberNotRunning', 'the member has no configuration', 'transient');
    const { id, state } = this.#job?.report ?? {};
    if (id !== command.job.id || state === 'failed') {
      this.#stop();
      const job = new RunningJob(this.#options, command.job);
      this.#job = job;
      this.#options.jobs.start('migration', (signal) => job.run(config, signal));
    }
    this.#job?.steer(command.controls);
    this.#options.changed();
    return done();
  }

  /** The next job does not wait for this one, because it drops this one's user. */
  #stop(): void {
    this.#job?.abort('the job was stopped');
    this.#job = null;
  }
}
