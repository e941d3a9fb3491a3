import type { Millis } from '../../base/units.ts';
import type { RunOptions } from '../../channel/clientOptions.ts';
import { isBackupCommand } from '../../protocol/backups.ts';
import type { SetExpiryCommand } from '../../protocol/expiry.ts';
import type { MemberFacts } from '../../protocol/facts.ts';
import type {
  CommandOutcome,
  DatabaseCommand,
  MemberCommand,
  RepairCommand,
} from '../../protocol/goalConfig.ts';
import { isMigrationCommand } from '../../protocol/migration.ts';
import type { Precondition } from '../../protocol/precondition.ts';
import { isRecoveryCommand } from '../../protocol/recovery.ts';
import { done } from '../core/database/commandContext.ts';
import type { Observer } from '../core/database/observer.ts';
import { signal } from '../core/process/launch.ts';
import { refusedHere } from '../features/commands/localRefusals.ts';
import { isRepairCommand, runRepair } from '../features/commands/repair.ts';
import { liveDatabase } from '../features/snapshotRestore/collections/live.ts';
import { setTtls } from '../features/snapshotRestore/collections/setTtls.ts';
import { CommandQueue } from './commandQueue.ts';
import type { MemberContext } from './context.ts';
import type { MemberData } from './data.ts';
import { runCommand } from './databaseCommands.ts';
import type { MemberFeatures } from './features.ts';
import type { WithheldData } from './withheldData.ts';

interface Parts extends MemberContext, MemberFeatures {
  readonly observer: Observer;
  readonly data: MemberData;
  readonly withheld: WithheldData;
  readonly facts: () => MemberFacts;
  readonly check: (precondition: Precondition) => Promise<void>;
}

export class MemberCommands {
  readonly #parts: Parts;
  readonly #queue = new CommandQueue();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Database commands run one after the other. A repeated step runs again only if it did not succeed. */
  run(command: MemberCommand, options: RunOptions): Promise<CommandOutcome> {
    const { backups, recoveries, data, settings, observer, config, changed } = this.#parts;
    if (options.incarnation !== undefined && options.incarnation !== this.#parts.facts().incarnation)
      return Promise.resolve(
        refusedHere('MemberChanged', 'the agent has restarted since this step was planned', 'transient'),
      );
    if (isBackupCommand(command)) return Promise.resolve(backups.run(command));
    if (isRecoveryCommand(command)) return recoveries.run(command);
    if (isMigrationCommand(command)) return Promise.resolve(this.#parts.migration.run(command));
    if (isRepairCommand(command)) return this.#repair(command, options);
    if (command.kind === 'discardData') return data.discard(command, config()).finally(changed);
    if (command.kind === 'withholdData' || command.kind === 'serveData')
      return this.#parts.withheld.run(command);
    if (command.kind === 'returnFiles') return data.standalone.giveBack(command);
    if (command.kind === 'compareVolume') return data.compare(command);
    if (command.kind === 'saveAbandoned') return this.#parts.archivedWrites.poll(command);
    if (command.kind === 'setExpiry') return this.#setExpiry(command);
    if (command.kind === 'setDiskTimeout') return this.#setDiskTimeout(command.timeoutMillis);
    if (command.kind === 'setTtls') return setTtls(liveDatabase(config, command.router), command);
    if (command.kind === 'compact')
      return this.#check(options).then(() => this.#parts.compaction.start(command));
    if (command.kind === 'stopCompaction') return Promise.resolve(this.#parts.compaction.stop());
    if (command.kind === 'copyVolume' || command.kind === 'discardVolumeCopy')
      return Promise.resolve(this.#parts.dataMove.run(command));
    if (command.kind === 'startMove') return Promise.resolve(this.#parts.drain.startMove(command));
    return this.#queue.run(options.stepId, command.kind, async () => {
      await this.#check(options);
      return command.kind === 'applySettings'
        ? settings.apply(command, options.signal)
        : this.#runOnDatabase(command, options).finally(() => observer.poke());
    });
  }

  /** A repeated step of this kind runs again. */
  forget(kind: MemberCommand['kind']): void {
    this.#queue.forget(kind);
  }

  async #check(options: RunOptions): Promise<void> {
    await this.#parts.check(options);
    options.refuseIfExpired();
  }

  #repair(command: RepairCommand, options: RunOptions): Promise<CommandOutcome> {
    const { config, facts, publish, observer } = this.#parts;
    return runRepair(
      {
        config: config(),
        facts: facts(),
        publish: (next) => {
          publish(next);
          observer.update(next);
        },
        kill: (pid) => signal(pid, 'SIGKILL'),
        run: (inner) => this.run(inner, options),
      },
      command,
    );
  }

  async #setExpiry({ expiry }: SetExpiryCommand): Promise<CommandOutcome> {
    const config = this.#parts.config();
    if (config === null)
      return refusedHere('MemberNotRunning', 'the member has no configuration', 'transient');
    this.#parts.publish({ ...config, expiry });
    await this.#parts.expiry.apply();
    this.#parts.changed();
    return done();
  }

  async #setDiskTimeout(diskTimeoutMillis: Millis): Promise<CommandOutcome> {
    const config = this.#parts.config();
    if (config === null)
      return refusedHere('MemberNotRunning', 'the member has no configuration', 'transient');
    this.#parts.publish({ ...config, diskTimeoutMillis });
    this.#parts.changed();
    return done();
  }

  async #runOnDatabase(command: DatabaseCommand, options: RunOptions): Promise<CommandOutcome> {
    const { clock, clients, data, certificate, pid, ownsPort } = this.#parts;
    const config = this.#parts.config();
    if (!config || pid() === null || data.mustSwitch(config))
      return refusedHere('MemberNotRunning', 'the member is not running', 'transient');
    const context = { config, clients, features: this.#parts, ownsPort: () => ownsPort(config) };
    const run = (): Promise<CommandOutcome> => runCommand(context, command, { ...options, clock });
    if (command.kind === 'rotateCertificates') return certificate.rotate(command, config, run);
    const outcome = await run();
    if (command.kind === 'changeShard') this.#parts.drain.invalidate();
    // While the report still shows a refused login, the control plane would apply the users again.
    if (command.kind === 'reconcileUsers' && outcome.kind === 'done') await this.#parts.observer.retryLogin();
    return outcome;
  }
}
