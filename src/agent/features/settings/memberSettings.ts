/** Changes the options of a running member: either all of them take effect and are stored, or none. */
import { join } from 'node:path';
import { isMap, parse, parseDocument } from 'yaml';
import type { Clock } from '../../../base/clock.ts';
import { BelayError } from '../../../base/error.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { type SettingValue, settingsChange } from '../../../model/mongodb/runtimeSettings.ts';
import { type Loose, textAt, valueAt } from '../../../model/schema/paths.ts';
import type { CommandOutcome, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { type ApplySettingsCommand, RESTART_REQUIRED, SETTING_REFUSED } from '../../../protocol/settings.ts';
import { bounded } from '../../../system/clock.ts';
import {
  atomicWrite,
  derivedWriteIfChanged,
  PRIVATE,
  readJson,
  readText,
  removeQuietly,
} from '../../../system/files.ts';
import { containerMemory, withContainerCache } from '../../core/config/containerMemory.ts';
import { renderConfig } from '../../core/config/render.ts';
import { done } from '../../core/database/commandContext.ts';
import { type ClientPool, endpointOf, internalLogin, refusal } from '../../core/database/mongo.ts';
import type { ServicePaths } from '../../core/layout.ts';
import { quiesceMillis } from '../../core/process/quiesce.ts';
import type { Supervisor } from '../../core/process/supervisor.ts';
import { refusedHere } from '../commands/localRefusals.ts';
import {
  isSettable,
  type Run,
  readSetting,
  setProfilingMode,
  startupProfilingMode,
  typedValue,
  writeSetting,
} from './serverSettings.ts';

const COMMAND_TIMEOUT: Millis = 10 * SECOND;
const ILLEGAL_OPERATION = 20;

interface Options {
  readonly paths: ServicePaths;
  readonly clock: Clock;
  readonly clients: ClientPool;
  readonly supervisor: Pick<Supervisor, 'pid' | 'version' | 'isSettled' | 'keepFor'>;
  /** The member's config while its own process listens on its port; otherwise null. */
  readonly config: () => MemberGoalConfig | null;
  readonly publish: (config: MemberGoalConfig) => void;
}

/** The values from before a change that has not been stored yet. */
interface UndoRecord {
  readonly pid: number | null;
  readonly configVersion: number;
  /** The config that was being applied. */
  readonly hash: string;
  readonly settings: readonly SettingValue[];
}

/** A process whose profiling mode was changed, and the mode that it still gives to new databases. */
interface ProfilingRecord {
  readonly pid: number | null;
  readonly startupMode: unknown;
}

const notRunning = (): CommandOutcome =>
  refusedHere('MemberNotRunning', 'the member is not running', 'transient');
const needsRestart = (reason: string): CommandOutcome => refusedHere(RESTART_REQUIRED, reason, 'permanent');
const startupOnly = (option: string): CommandOutcome => needsRestart(`${option} cannot be set at run time`);

export class MemberSettings {
  readonly #options: Options;
  readonly #undoFile: string;
  readonly #profilingFile: string;

  constructor(options: Options) {
    this.#options = options;
    this.#undoFile = join(options.paths.folder, 'settings-undo.json');
    this.#profilingFile = join(options.paths.folder, 'profiling.json');
  }

  async apply(command: ApplySettingsCommand, signal: AbortSignal): Promise<CommandOutcome> {
    const config = this.#options.config();
    if (config === null) return notRunning();
    if (command.configVersion < config.configVersion)
      return refusedHere('StaleSnapshot', 'the member has a newer configuration', 'transient');
    const record = readJson(this.#undoFile) as UndoRecord | null;
    if (record?.hash === command.hash && record.pid !== this.#options.supervisor.pid) {
      const options = [...new Set(record.settings.map(({ option }) => option))].join(', ');
      const message = `${options}: the process ended during the change; a restart of the member would apply it`;
      return refusedHere(SETTING_REFUSED, message, 'permanent');
    }
    const run = this.#runner(config, command.as);
    try {
      // A failed login must not pass for a rejected setting.
      await run({ connectionStatus: 1 });
      // An interrupted attempt may have left values that the spec no longer has.
      await this.#undo(run, config);
      const outcome = await this.#change(run, config, command, signal);
      if (outcome.kind !== 'done') await this.#undo(run, config);
      return outcome;
    } catch (failure) {
      await this.#undo(run, config).catch(() => {});
      if (failure instanceof BelayError) throw failure;
      this.#options.clients.clear();
      const refused = refusal(failure);
      return refused.class === 'credentials' ? refused : { ...refused, class: 'transient' };
    }
  }

  /** Gives the profiling mode to databases that were created since it changed. The next call repeats a failed one. */
  async profileNewDatabases(): Promise<void> {
    const record = readJson(this.#profilingFile) as ProfilingRecord | null;
    if (record === null || record.pid !== this.#options.supervisor.pid) return;
    const config = this.#options.config();
    const wanted = textAt(config?.userConfig, 'operationProfiling', 'mode') ?? 'off';
    if (config === null || wanted === record.startupMode) return;
    await setProfilingMode(this.#runner(config), wanted, record.startupMode).catch(() => {});
  }

  async #change(
    run: Run,
    config: MemberGoalConfig,
    { configVersion, userConfig, hash }: ApplySettingsCommand,
    signal: AbortSignal,
  ): Promise<CommandOutcome> {
    const { supervisor, publish } = this.#options;
    const { pid, version } = supervisor;
    if (!supervisor.isSettled) return needsRestart('the process has another change pending');
    const next = { ...config, configVersion, userConfig, hash };
    const file = this.#render(next);
    const { options, restart, settings } = settingsChange(this.#render(config), file, version ?? '');
    if (restart[0] !== undefined) return startupOnly(restart[0]);
    const before: SettingValue[] = [];
    for (const setting of settings) {
      if (!(await isSettable(run, setting).catch(falseIfRejected))) return startupOnly(setting.option);
      before.push({ ...setting, value: await readSetting(run, setting) });
    }
    if (settings.some(({ kind }) => kind === 'profilingMode')) {
      const profiling: ProfilingRecord = { pid, startupMode: await startupProfilingMode(run) };
      atomicWrite(this.#profilingFile, JSON.stringify(profiling), PRIVATE);
    }
    const record: UndoRecord = { pid, configVersion: config.configVersion, hash, settings: before };
    atomicWrite(this.#undoFile, JSON.stringify(record), PRIVATE);
    for (const [index, setting] of settings.entries()) {
      const rejected = await set(run, setting, before[index]?.value);
      if (rejected !== null) return rejected;
    }
    if (signal.aborted || supervisor.pid !== pid || this.#options.config() !== config) return notRunning();
    supervisor.keepFor(configVersion, () => publish(next));
    removeQuietly(this.#undoFile);
    this.#writeOptions(options, file);
    return done();
  }

  async #undo(run: Run, config: MemberGoalConfig): Promise<void> {
    const record = readJson(this.#undoFile) as UndoRecord | null;
    // The record of a process that has ended stays, so that the same change does not crash the next one.
    if (record === null || record.pid !== this.#options.supervisor.pid) return;
    if (record.configVersion === config.configVersion) {
      for (const setting of record.settings) {
        if ((await readSetting(run, setting)) !== setting.value || setting.kind === 'profilingMode')
          await writeSetting(run, setting, setting.value).catch(falseIfRejected);
      }
    }
    removeQuietly(this.#undoFile);
  }

  /** The options with the agent's own defaults, which apply again when the user's value is removed. */
  #render(config: MemberGoalConfig): Loose {
    const inputs = withContainerCache(config, containerMemory());
    return parse(renderConfig(inputs, this.#options.paths, '/', quiesceMillis()));
  }

  /** Leaves the rest of the file alone, because it records what the process was started with. */
  #writeOptions(options: readonly string[], rendered: Loose): void {
    const { config } = this.#options.paths;
    const document = parseDocument(readText(config) ?? '');
    for (const option of options) {
      const path = option.split('.');
      const value = valueAt(rendered, path);
      if (value !== undefined) document.setIn(path, value);
      else if (document.hasIn(path)) {
        // A section goes with its last option.
        const isSole = (section: unknown): boolean => isMap(section) && section.items.length === 1;
        while (path.length > 1 && isSole(document.getIn(path.slice(0, -1)))) path.pop();
        document.deleteIn(path);
      }
    }
    derivedWriteIfChanged(config, document.toString({ lineWidth: 0 }), PRIVATE);
  }

  #runner(config: MemberGoalConfig, login = internalLogin(config)): Run {
    const { clients, clock } = this.#options;
    return (command, database = 'admin') => {
      const client = clients.get(endpointOf(config), login);
      return bounded(clock, client.db(database).command(command), COMMAND_TIMEOUT);
    };
  }
}

/** The server answered, and asking again would not help. */
function isRejection(failure: unknown): boolean {
  const { code, class: kind } = refusal(failure);
  return code !== null && kind === 'permanent';
}

function falseIfRejected(failure: unknown): false {
  if (isRejection(failure)) return false;
  throw failure;
}

/** Null if the server has taken the value. */
async function set(run: Run, setting: SettingValue, current: unknown): Promise<CommandOutcome | null> {
  const { option, removed } = setting;
  // A restart always restores a default.
  const refused = (reason: string): CommandOutcome =>
    removed ? startupOnly(option) : refusedHere(SETTING_REFUSED, `${option}: ${reason}`, 'permanent');
  const value = typedValue(setting, setting.value, current);
  if (value === undefined)
    return refused(`must be ${typeof current === 'boolean' ? 'true or false' : 'a number'}`);
  try {
    await writeSetting(run, setting, value);
  } catch (failure) {
    if (!isRejection(failure)) throw failure;
    const { code, message } = refusal(failure);
    return code === ILLEGAL_OPERATION ? startupOnly(option) : refused(message);
  }
  const actual = await readSetting(run, setting);
  return actual === value ? null : refused(`the server changes ${value} to ${actual}`);
}
