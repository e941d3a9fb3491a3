/** A member that takes the place of a standalone server. */

import { join } from 'node:path';
import { asBelayError, BelayError } from '../../base/error.ts';
import type { CommandOf, CommandOutcome, MemberGoalConfig } from '../../protocol/goalConfig.ts';
import { checkConfig } from '../core/config/checkConfig.ts';
import { done } from '../core/database/commandContext.ts';
import { refusedHere } from '../features/commands/localRefusals.ts';
import { isLinked, makeStandalone, takeFiles, unlinkFiles } from '../features/external/standaloneFiles.ts';
import type { MemberContext } from './context.ts';

export class StandaloneFiles {
  readonly #context: MemberContext;
  /** It can outlast its command. */
  #returning: Promise<CommandOutcome> | null = null;

  constructor(context: MemberContext) {
    this.#context = context;
  }

  /** Call before every start. The server keeps running unless the member's binary accepts its options. */
  async take(config: MemberGoalConfig, mongod: string): Promise<void> {
    const { inventory, service, jobs, paths } = this.#context;
    const volume = inventory.volume(service()?.volumeId ?? '');
    if (config.standalone === undefined || volume === null || volume.newestRun !== undefined) return;
    const volumeData = inventory.dataPath(volume.id);
    if (isLinked(volumeData)) return;
    const objection = await checkConfig(mongod, config, paths.folder);
    if (objection !== null)
      throw new BelayError('Invalid', `MongoDB rejects the configuration: ${objection}`);
    const isWanted = (): boolean => this.#context.config() === config && !jobs.signal.aborted;
    await takeFiles(config.standalone, volumeData, isWanted);
  }

  /** A failure to undo the member's additions is reported as `failure`. It must not keep the files from their owner. */
  giveBack(command: CommandOf<'returnFiles'>): Promise<CommandOutcome> {
    const config = this.#context.config();
    if (config?.run !== 'stopped' || this.#context.pid() !== null)
      return Promise.resolve(refusedHere('MemberChanged', 'the member has not stopped', 'transient'));
    this.#returning ??= this.#giveBack(config, command).catch((error: unknown) => {
      this.#returning = null;
      throw error;
    });
    return this.#returning;
  }

  async #giveBack(member: MemberGoalConfig, command: CommandOf<'returnFiles'>): Promise<CommandOutcome> {
    const { inventory, service, jobs, paths, executables } = this.#context;
    const volumeId = service()?.volumeId ?? '';
    const dataPath = inventory.dataPath(volumeId);
    if (!isLinked(dataPath)) return done();
    const undo = async (signal: AbortSignal): Promise<void> => {
      // A member that has never answered has added nothing.
      if (inventory.volume(volumeId)?.newestRun === undefined) return;
      const mongod = await executables.find('mongod', member.version);
      const directory = join(paths.folder, 'standalone');
      await makeStandalone(
        { member, mongod, dataPath, directory, signal, replicaSet: member.replicaSet },
        command,
      );
    };
    const result = await jobs.run('returning the files', undo).then(
      () => ({}),
      (error: unknown) => ({ failure: asBelayError(error).message }),
    );
    jobs.signal.throwIfAborted();
    unlinkFiles(dataPath);
    return done(result);
  }
}
