/** Gives a running process the TTL monitor setting of its config. A new process reads it from mongod.conf. */
import type { Clock } from '../../../base/clock.ts';
import { nestConfig } from '../../../model/mongodb/managedKeys.ts';
import { valueAt } from '../../../model/schema/paths.ts';
import type { ExpiryFacts } from '../../../protocol/expiry.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import { type ClientPool, endpointOf, internalLogin } from '../../core/database/mongo.ts';

interface Options {
  readonly clock: Clock;
  readonly clients: ClientPool;
  readonly pid: () => number | null;
  readonly config: () => MemberGoalConfig | null;
  readonly ownsPort: (config: MemberGoalConfig) => boolean;
  readonly changed: () => void;
}

export class MemberExpiry {
  readonly #options: Options;
  #applied: { readonly pid: number; readonly at: number } | null = null;
  #running: Promise<void> = Promise.resolve();

  constructor(options: Options) {
    this.#options = options;
  }

  get facts(): { readonly expiry?: ExpiryFacts } {
    const goal = this.#options.config()?.expiry;
    if (goal === undefined) return {};
    const applied = this.#applied?.pid === this.#options.pid() && this.#applied.at === goal.at;
    return { expiry: { paused: goal.paused, at: goal.at, applied } };
  }

  /** Never rejects: a failure shows in `facts`, and the next call repeats the attempt. */
  apply(): Promise<void> {
    this.#running = this.#running.then(() => this.#apply()).catch(() => {});
    return this.#running;
  }

  async #apply(): Promise<void> {
    const { clock, clients, ownsPort, changed } = this.#options;
    const [config, pid] = [this.#options.config(), this.#options.pid()];
    if (config?.expiry === undefined || pid === null || this.facts.expiry?.applied || !ownsPort(config))
      return;
    const declared = valueAt(nestConfig(config.userConfig), ['setParameter', 'ttlMonitorEnabled']);
    const ttlMonitorEnabled = !config.expiry.paused && !/^(false|0)$/.test(String(declared));
    const admin = clients.get(endpointOf(config), internalLogin(config)).db('admin');
    await bounded(clock, admin.command({ setParameter: 1, ttlMonitorEnabled }));
    const reply = await bounded(clock, admin.command({ getParameter: 1, ttlMonitorEnabled: 1 }));
    if (reply['ttlMonitorEnabled'] !== ttlMonitorEnabled) return;
    this.#applied = { pid, at: config.expiry.at };
    changed();
  }
}
