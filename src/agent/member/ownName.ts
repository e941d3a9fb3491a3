/**
 * Finds that mongod does not recognize itself in its stored replica set configuration, and restarts it when its name resolves
 * differently. mongod looks up its own name at the start, and does not try again until the configuration changes.
 */

import { hostPort } from '../../base/address.ts';
import { equalValues } from '../../base/equal.ts';
import { codeOf } from '../../driver/command.ts';
import { lookUpAll } from '../../net/lookup.ts';
import type { MemberFacts, ReplSetConfig } from '../../protocol/facts.ts';
import { bounded } from '../../system/clock.ts';
import { endpointOf, internalLogin } from '../core/database/mongo.ts';
import { INVALID_REPLICA_SET_CONFIG } from '../core/database/statusReader.ts';
import type { MemberContext } from './context.ts';

export class OwnName {
  readonly #context: MemberContext;
  readonly #restart: () => void;
  #unrecognized: MemberFacts['unrecognized'];
  /** The name's addresses at the last look. Each result leads to one restart at most. */
  #tried: readonly string[] = [];
  #isLooking = false;

  constructor(context: MemberContext, restart: () => void) {
    this.#context = context;
    this.#restart = restart;
  }

  get facts(): Pick<MemberFacts, 'unrecognized'> {
    return this.#unrecognized && this.#isOutsideSet ? { unrecognized: this.#unrecognized } : {};
  }

  /** Called periodically, and when the state of the database has changed. */
  look(): void {
    const database = this.#context.database();
    if (database?.kind === 'reachable' && database.peers.length > 0)
      [this.#tried, this.#unrecognized] = [[], undefined];
    if (this.#isLooking || !this.#isOutsideSet) return;
    this.#isLooking = true;
    this.#context.jobs.start("check of the member's name", () =>
      this.#look()
        .catch(() => {})
        .finally(() => {
          this.#isLooking = false;
        }),
    );
  }

  get #isOutsideSet(): boolean {
    const database = this.#context.database();
    if (database?.kind !== 'reachable' || database.authenticated !== true) return false;
    return database.initiated === false || database.state === 'REMOVED';
  }

  async #look(): Promise<void> {
    const { service, clock, pid, changed, log, serviceId } = this.#context;
    const [record, running] = [service(), pid()];
    if (record === null) return;
    const isListed = await bounded(clock, this.#isListedButRemoved(hostPort(record.address, record.port)));
    const found = isListed ? await bounded(clock, lookUpAll(record.address)).catch(() => []) : [];
    if (pid() !== running) return;
    const resolvesTo = [...new Set(found.map(({ address }) => address))].sort();
    const isWorthRestart = resolvesTo.length > 0 && !equalValues(resolvesTo, this.#tried);
    this.#unrecognized = isListed ? { resolvesTo } : undefined;
    this.#tried = resolvesTo;
    changed();
    if (!isWorthRestart) return;
    log.warn('restarting a member that has not recognized its name', {
      service: serviceId,
      address: record.address,
    });
    this.#restart();
  }

  /** A mongod that is still recovering has no status either, but answers with another code. */
  async #isListedButRemoved(self: string): Promise<boolean> {
    const config = this.#context.servingConfig();
    if (config === null) return false;
    const client = this.#context.clients.get(endpointOf(config), internalLogin(config));
    const code = await client
      .db('admin')
      .command({ replSetGetStatus: 1 })
      .then(() => null, codeOf);
    if (code !== INVALID_REPLICA_SET_CONFIG) return false;
    const stored = await client
      .db('local')
      .collection('system.replset')
      .findOne<ReplSetConfig>({}, { readPreference: 'nearest' });
    return stored?.members.some(({ host }) => host === self) === true;
  }
}
