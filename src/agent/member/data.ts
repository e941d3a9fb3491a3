/** Keeps a member on the data directory that its config names. */

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { asBelayError, BelayError } from '../../base/error.ts';
import type { CompareVolumeCommand } from '../../protocol/comparison.ts';
import type { DataFacts, DiscardDataCommand } from '../../protocol/dataDirectory.ts';
import type { CommandOutcome, MemberGoalConfig } from '../../protocol/goalConfig.ts';
import { bounded } from '../../system/clock.ts';
import { atomicWrite, readText } from '../../system/files.ts';
import { commandLine, identify, isAlive } from '../../system/procfs.ts';
import { done } from '../core/database/commandContext.ts';
import { disablePasswords, disablesUsers } from '../core/database/disabledPasswords.ts';
import { dropClient, endpointOf, internalLogin, openClient } from '../core/database/mongo.ts';
import {
  discardDirectory,
  finishSwitch,
  keptPath,
  prepareMove,
  readDataFacts,
  replacementMarker,
  switchDirectory,
} from '../core/host/dataDirectories.ts';
import { sameOwner } from '../core/host/inventory.ts';
import { preserveData } from '../core/host/preserved.ts';
import { WITHHELD_FILE } from '../core/layout.ts';
import { STOP_POLL, STOP_TIMEOUT } from '../core/limits.ts';
import { signal } from '../core/process/launch.ts';
import { VolumeComparison } from '../features/backup/comparison/volumeComparison.ts';
import { editOffline } from '../jobs/offlineEdit.ts';
import type { MemberContext } from './context.ts';
import { StandaloneFiles } from './standalone.ts';
import type { MarkFile } from './withheldData.ts';

export class MemberData {
  facts: DataFacts = { epoch: 0, directory: 0, generation: 0, setAside: [] };
  readonly standalone: StandaloneFiles;
  readonly #context: MemberContext;
  readonly #comparison: VolumeComparison;

  constructor(context: MemberContext) {
    this.#context = context;
    this.standalone = new StandaloneFiles(context);
    this.#comparison = new VolumeComparison(context.jobs);
  }

  refresh(): void {
    const { inventory } = this.#context;
    const service = this.#context.service();
    if (service === null) return;
    const facts = readDataFacts(inventory.volumePaths(service.volumeId), inventory.volume(service.volumeId));
    // A volume that is lost after a switch must not be recreated by repeating that switch.
    this.facts = { ...facts, epoch: Math.max(facts.epoch, service.dataEpoch ?? 0) };
  }

  /** The file that says why no member may run on the data directory in use. */
  get markFile(): MarkFile {
    const { inventory, service } = this.#context;
    const path = (): string => join(inventory.dataPath(service()?.volumeId ?? ''), WITHHELD_FILE);
    return {
      read: () => readText(path()),
      write: (text) => atomicWrite(path(), text),
      remove: () => rmSync(path(), { force: true }),
    };
  }

  mustSwitch(config: MemberGoalConfig | null): boolean {
    return (config?.data?.epoch ?? 0) > this.facts.epoch;
  }

  /** Call before every start, with mongod stopped, and before a switch also the backup methods. */
  async prepare(config: MemberGoalConfig, mongod: string): Promise<void> {
    await this.#comparison.stop();
    await this.standalone.take(config, mongod);
    const { inventory, clock } = this.#context;
    const [service, goal] = [this.#context.service(), config.data];
    if (service === null || goal === undefined) return;
    if (goal.epoch < this.facts.epoch)
      throw new BelayError('StaleSnapshot', 'its configuration is older than its data directory');
    const paths = inventory.volumePaths(service.volumeId);
    const volume = inventory.volume(service.volumeId);
    if (volume !== null && !sameOwner(volume.owner, service.owner)) return;
    if (this.mustSwitch(config)) {
      await killLockHolder(paths.data);
      if (this.facts.directory !== goal.directory) await prepareMove(paths);
      await this.#disableReplacedPasswords(config, mongod, keptPath(paths, goal.directory));
      if (goal.preserve && this.facts.directory !== goal.directory)
        preserveData(paths, service.owner, clock.now(), goal.fork);
      await switchDirectory(paths, volume ?? replacementMarker(service, goal, clock.now()), goal);
    } else if (volume !== null) finishSwitch(paths, volume.inUse?.directory ?? 0);
    const latest = this.#context.service();
    if (latest !== null && latest.dataEpoch !== goal.epoch)
      inventory.putService({ ...latest, dataEpoch: goal.epoch });
    this.refresh();
  }

  /** Runs before the switch, so a crash repeats it and a later start does not. A failure must not keep the data from returning. */
  async #disableReplacedPasswords(member: MemberGoalConfig, mongod: string, dataPath: string): Promise<void> {
    const users = member.data ?? {};
    if (!disablesUsers(users)) return;
    const { paths, log, jobs } = this.#context;
    const edit = { member, mongod, dataPath, directory: join(paths.folder, 'passwords') };
    const disable = (signal: AbortSignal): Promise<unknown> =>
      editOffline({ ...edit, signal }, (client) => disablePasswords(client, users));
    await jobs.run('disabling passwords', disable).catch((error) => {
      jobs.signal.throwIfAborted();
      log.warn('cannot disable replaced passwords before the start', { error: asBelayError(error).message });
    });
  }

  compare(command: CompareVolumeCommand): Promise<CommandOutcome> {
    const { inventory, executables, paths, service, pid } = this.#context;
    return this.#comparison.poll(command, async () => {
      const { version, volumeId = '' } = service() ?? {};
      if (!version || pid() !== null) throw new Error('the member is not deployed, or is running');
      const mongod = await executables.find('mongod', version);
      return {
        mongod,
        version,
        dataPath: inventory.dataPath(volumeId),
        directory: join(paths.folder, 'comparison'),
      };
    });
  }

  async discard(command: DiscardDataCommand, config: MemberGoalConfig | null): Promise<CommandOutcome> {
    const service = this.#context.service();
    if (service === null || this.mustSwitch(config) || command.epoch !== this.facts.epoch) {
      const message = 'the member has switched to another data directory';
      return { kind: 'refused', code: null, codeName: 'StaleSnapshot', message, class: 'transient' };
    }
    const paths = this.#context.inventory.volumePaths(service.volumeId);
    for (const directory of command.directories)
      if (this.facts.setAside.includes(directory)) await discardDirectory(paths, directory);
    this.refresh();
    return done();
  }

  /** A clean shutdown without the quiesce period and the step-down that SIGTERM would wait for. */
  async shutDown(running: MemberGoalConfig): Promise<void> {
    const client = openClient(endpointOf(running), internalLogin(running));
    const command = client.db('admin').command({ shutdown: 1, force: true, timeoutSecs: 0 });
    // The server closes the connection instead of replying.
    await bounded(this.#context.clock, command).catch(() => {});
    dropClient(client);
  }
}

/** A physical restore runs its own mongod on the data directory, and that process outlives the restore's sidecar. */
async function killLockHolder(dataPath: string): Promise<void> {
  const pid = Number(readText(join(dataPath, 'mongod.lock')));
  const holder = pid > 0 && commandLine(pid).includes(dataPath) ? identify(pid) : null;
  if (holder === null) return;
  signal(pid, 'SIGKILL');
  for (let waited = 0; isAlive(holder); waited += STOP_POLL) {
    if (waited > STOP_TIMEOUT) throw new BelayError('VolumeInUse', `process ${pid} still uses ${dataPath}`);
    await sleep(STOP_POLL);
  }
}
