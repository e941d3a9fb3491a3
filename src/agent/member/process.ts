/** A member's mongod or mongos: supervises the process, and observes its database while it runs. */

import { hostPort } from '../../base/address.ts';
import { succeeds } from '../../base/attempt.ts';
import type { Millis } from '../../base/units.ts';
import { DEFAULT_TIMING } from '../../model/kinds/timing.ts';
import { flattenConfig } from '../../model/mongodb/managedKeys.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import { bounded } from '../../system/clock.ts';
import { isSuspended, listenerFor, portHolder } from '../../system/procfs.ts';
import { noteExemption } from '../core/database/exemption.ts';
import { endpointOf, internalLogin } from '../core/database/mongo.ts';
import { Observer } from '../core/database/observer.ts';
import { redirectSecondaries } from '../core/database/syncSources.ts';
import { localProcess } from '../core/process/localProcess.ts';
import { isLoneMember, QUIESCE_PARAMETER } from '../core/process/quiesce.ts';
import { Supervisor } from '../core/process/supervisor.ts';
import { WorkWatch } from '../core/process/workWatch.ts';
import type { MemberContext } from './context.ts';

export interface ProcessHooks {
  /** A process has started or ended. Called before the observer follows it. */
  readonly pidChanged: () => void;
  /** A process has ended, and is no longer observed. */
  readonly ended: () => void;
  /** The process now runs with this config. */
  readonly applied: (config: MemberGoalConfig) => void;
  readonly answered: () => void;
  readonly identified: (replicaSetId: string) => void;
  readonly databaseChanged: () => void;
  /** Awaited before an orderly stop of a mongod. */
  readonly beforeMongodStops: () => Promise<void>;
  /** Shuts down a process whose data is being replaced, or must not be served. Returns undefined for any other. */
  readonly shutDownOutgoing: () => Promise<void> | undefined;
  readonly redact: (text: string) => string;
  readonly diskHungWith: (pid: number) => boolean;
}

export class MemberProcess {
  readonly supervisor: Supervisor;
  readonly observer: Observer;
  readonly work: WorkWatch;
  /** From the latest config or deployment; undefined for the default. */
  shutdownTimeoutMillis: Millis | undefined;
  /** The config with which the process runs. */
  running: MemberGoalConfig | null = null;
  readonly #context: MemberContext;
  readonly #hooks: ProcessHooks;
  #observedPid: number | null = null;
  #observedVersion = 0;

  constructor(context: MemberContext, hooks: ProcessHooks) {
    this.#context = context;
    this.#hooks = hooks;
    const { serviceId, paths, clock, log, config, pid, changed, starved } = context;
    const isMongod = (): boolean => config()?.product === 'mongod';
    this.work = new WorkWatch({ clock, logPath: paths.log, changed });
    this.supervisor = new Supervisor({
      serviceId,
      control: localProcess(serviceId, paths, () => this.shutdownTimeoutMillis),
      clock,
      log,
      changed: () => this.follow(),
      redact: hooks.redact,
      diskHungWith: hooks.diskHungWith,
      portHolder: () => this.#portHolder(),
      shutdownTimeout: () =>
        isMongod() && this.observer.facts?.kind === 'reachable'
          ? (this.shutdownTimeoutMillis ?? DEFAULT_TIMING.shutdownTimeout)
          : null,
      extendsShutdown: () => this.shutdownTimeoutMillis === undefined && this.work.facts !== undefined,
      beforeShutdown: () => (isMongod() ? hooks.beforeMongodStops() : undefined),
      beforeRestart: () => hooks.shutDownOutgoing() ?? this.redirectSecondaries(),
      beforeStop: async () => hooks.shutDownOutgoing(),
    });
    this.observer = new Observer({
      clock,
      executableVersion: () => this.supervisor.version,
      changed: hooks.databaseChanged,
      answered: hooks.answered,
      identified: hooks.identified,
      lost: () => this.supervisor.look(),
      starved,
      suspended: () => this.supervisor.pid !== null && isSuspended(this.supervisor.pid),
      stranger: (port) => {
        const listener = listenerFor(port, pid());
        return listener.kind === 'other' ? listener.by : null;
      },
    });
  }

  /** Points the observer at the supervisor's current process and config. */
  follow(): void {
    const { pid, configVersion, facts } = this.supervisor;
    const config = this.#context.config();
    if (pid !== this.#observedPid) {
      this.#observedPid = pid;
      this.#hooks.pidChanged();
      this.#context.clients.clear();
      this.running = config;
      if (pid !== null && config) {
        noteExemption(config.port, this.#context.paths.config);
        this.observer.start(config, facts.kind === 'running' && facts.adopted);
      } else this.observer.stop();
      if (pid === null) this.#hooks.ended();
    } else if (configVersion !== this.#observedVersion && config) this.observer.update(config);
    if (configVersion !== this.#observedVersion) {
      this.#observedVersion = configVersion;
      if (config?.configVersion === configVersion) {
        this.running = config;
        this.#hooks.applied(config);
      }
    }
    this.#context.changed();
  }

  /** Points the secondaries that replicate from this member at the primary. */
  async redirectSecondaries(): Promise<void> {
    const [config, service] = [this.#context.config(), this.#context.service()];
    if (!config || !service) return;
    const self = hostPort(service.address, service.port);
    await redirectSecondaries(config, self, this.observer.facts, this.#context.clock);
  }

  /** Call before a stop. A period that the user has set stays. */
  async skipQuiesceIfAlone(): Promise<void> {
    const [config, { clients, clock }] = [this.running, this.#context];
    if (config === null || !isLoneMember(this.observer.facts)) return;
    if (new Map(flattenConfig(config.userConfig)).has(`setParameter.${QUIESCE_PARAMETER}`)) return;
    const admin = clients.get(endpointOf(config), internalLogin(config)).db('admin');
    await succeeds(bounded(clock, admin.command({ setParameter: 1, [QUIESCE_PARAMETER]: 0 })));
  }

  #portHolder(): string | null {
    const port = this.#context.config()?.port;
    const holder = port === undefined ? null : portHolder(port);
    return holder === null ? null : `port ${port} is in use by ${holder}`;
  }

  /** Ends the observation of the process. */
  close(): void {
    this.work.close();
    this.observer.stop();
    this.#context.clients.clear();
  }
}
