/** Stores a member's goal config, and derives from it what the supervisor should do with the process. */

import { decodeGoalConfig, encodeGoalConfig } from '../../channel/index.ts';
import type { MemberFacts } from '../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import type { Withholding } from '../../protocol/serving.ts';
import { atomicWrite, PRIVATE, readJson, readText } from '../../system/files.ts';
import { refuseHangingDisk } from '../../system/hangingDisks.ts';
import { withSizedCache } from '../core/config/containerMemory.ts';
import { checkGoalConfig, runOf } from '../core/config/rules.ts';
import type { ServiceRecord } from '../core/host/inventory.ts';
import type { Goal, RunPlan } from '../core/process/goal.ts';
import type { MemberAddresses } from './addresses.ts';
import type { MemberContext } from './context.ts';
import type { MemberData } from './data.ts';
import { volumeProblem, writeFiles } from './files.ts';

interface MemberGoalOptions extends MemberContext {
  readonly data: MemberData;
  readonly addresses: MemberAddresses;
  /** Whether the member is being removed. */
  readonly leaving: () => boolean;
  /** Why the data on the volume is not this member's, or null. */
  readonly refusal: () => string | null;
  /** Why the data must not be served, or null. */
  readonly withheld: () => Withholding | null;
  /** Called after `config` has replaced `previous`. It is `fresh` unless it repeats the stored one. */
  readonly accepted: (config: MemberGoalConfig, previous: MemberGoalConfig | null, fresh: boolean) => void;
  /** Readies the data directory for a start. Throws if the process must not start. */
  readonly prepareData: (config: MemberGoalConfig, executable: string) => Promise<void>;
}

export class MemberGoal {
  readonly #options: MemberGoalOptions;
  #config: MemberGoalConfig | null = null;

  constructor(options: MemberGoalOptions) {
    this.#options = options;
  }

  get config(): MemberGoalConfig | null {
    return this.#config;
  }

  get facts(): Pick<MemberFacts, 'assigned'> {
    const version = this.#options.service()?.version;
    if (!this.#config || !version) return {};
    const { configVersion, hash: configHash, tlsMode, cacheGb, restartToken } = this.#config;
    return { assigned: { version, configVersion, configHash, tlsMode, cacheGb, restartToken } };
  }

  /** Reads the stored config, and returns it. */
  load(): MemberGoalConfig | null {
    const stored = readJson(this.#options.paths.goalConfig);
    if (stored !== null) this.#config = decodeGoalConfig(stored);
    return this.#config;
  }

  /**
   * Stores a configuration, which is applied afterwards. The same version may be sent again, because the control plane may have
   * crashed before recording it. Errors: `OwnershipConflict` (never) for another member's, `StaleSnapshot` (never) for an older
   * version, `ServiceNotFound` (later) while the member is being removed.
   */
  publish(config: MemberGoalConfig): void {
    const { serviceId, paths, data, leaving } = this.#options;
    const record = this.#options.service();
    checkGoalConfig(config, { serviceId, owner: record?.owner, current: this.#config, leaving: leaving() });
    if (record && config.address && config.address !== record.address)
      this.#options.inventory.putService({ ...record, address: config.address });
    const text = JSON.stringify(encodeGoalConfig(config));
    const fresh = readText(paths.goalConfig) !== text;
    try {
      if (fresh) atomicWrite(paths.goalConfig, text, PRIVATE);
    } catch (failure) {
      // On a full disk, discarding the data makes room for the next attempt.
      if (config.data?.discard && data.mustSwitch(config)) this.#accept(config, true);
      throw failure;
    }
    this.#accept(config, fresh);
  }

  /** The supervisor's goal for the current config and service record. */
  forProcess(): Goal {
    const config = this.#config;
    const record = this.#options.service();
    if (!config || !record || record.version === null) return { kind: 'nothing' };
    const { configVersion } = config;
    if (config.run === 'stopped') return { kind: 'stopped', configVersion };
    const volume = volumeProblem(this.#options.inventory, record);
    const foreign = this.#options.refusal() ?? (volume?.code === 'ForeignData' ? volume.message : null);
    // A missing volume is checked again before each start.
    if (foreign !== null) return { kind: 'refused', code: 'ForeignData', message: foreign, configVersion };
    const withheld = this.#options.withheld();
    if (withheld !== null)
      return { kind: 'refused', code: withheld.code, message: withheld.message, configVersion };
    return { kind: 'run', plan: this.#plan(config, record, record.version) };
  }

  #accept(config: MemberGoalConfig, fresh: boolean): void {
    const previous = this.#config;
    this.#config = config;
    this.#options.accepted(config, previous, fresh);
  }

  #plan(config: MemberGoalConfig, record: ServiceRecord, version: string): RunPlan {
    const { paths, inventory, executables } = this.#options;
    return {
      ...runOf(config, version),
      environment: record.environment,
      prepare: async () => {
        // The previous process keeps its port and its lock file until the disk responds.
        refuseHangingDisk(inventory.dataPath(record.volumeId));
        await this.#options.beforeStart();
        const executable = await executables.find(config.product, version);
        await this.#options.prepareData(config, executable);
        // The addresses are not among the plan's inputs, so that reconfiguring the agents cannot restart a majority at once.
        const addressed = await this.#options.addresses.applyTo(config, record.address);
        const problem = volumeProblem(inventory, record);
        if (problem !== null) throw problem;
        const local = withSizedCache(addressed, this.#options.sizedMember);
        writeFiles(paths, inventory, local, record, executable);
        return executable;
      },
    };
  }
}
