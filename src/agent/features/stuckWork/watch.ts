/** Watches a primary for index builds and chunk migrations that cannot finish. */
import type { MongoClient } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { equalValues } from '../../../base/equal.ts';
import type { Log } from '../../../base/log.ts';
import type { MemberFacts } from '../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { StuckWorkFacts } from '../../../protocol/stuckWork.ts';
import { type ClientPool, endpointOf, internalLogin } from '../../core/database/mongo.ts';
import type { Observer } from '../../core/database/observer.ts';
import { STATUS_CAP } from '../../core/limits.ts';
import { IndexVotes } from './indexVotes.ts';
import { MigrationWatch } from './migrations.ts';

interface Options {
  readonly clock: Clock;
  readonly log: Log;
  readonly clients: ClientPool;
  readonly observer: Pick<Observer, 'client' | 'facts'>;
  readonly config: () => MemberGoalConfig | null;
  readonly changed: () => void;
}

/** What is known from one connection in one term. */
interface Term {
  readonly monitor: MongoClient;
  readonly number: number | null;
  readonly votes: IndexVotes;
  readonly migrations: MigrationWatch;
  facts: StuckWorkFacts;
  reading: boolean;
}

const NOTHING: StuckWorkFacts = { indexBuilds: [], migrations: [] };

export class StuckWorkWatch {
  readonly #options: Options;
  #term: Term | null = null;
  #cancelTimer: () => void = () => {};

  constructor(options: Options) {
    this.#options = options;
  }

  get facts(): Pick<MemberFacts, 'stuckWork'> {
    const stuckWork = this.#currentTerm()?.facts ?? NOTHING;
    return equalValues(stuckWork, NOTHING) ? {} : { stuckWork };
  }

  /** Called periodically. While something waits or fails, it also calls itself. */
  look(): void {
    const { observer } = this.#options;
    const [monitor, database, config] = [observer.client, observer.facts, this.#options.config()];
    this.close();
    if (monitor === null || config === null || database?.kind !== 'reachable' || !database.writablePrimary)
      return;
    this.#term = this.#currentTerm() ?? {
      monitor,
      number: database.term,
      votes: new IndexVotes(),
      migrations: new MigrationWatch(),
      facts: NOTHING,
      reading: false,
    };
    if (!this.#term.reading) void this.#read(this.#term, config, database.primary);
  }

  close(): void {
    this.#cancelTimer();
  }

  /** Null once the member has stepped down or reconnected. */
  #currentTerm(): Term | null {
    const { client, facts } = this.#options.observer;
    const isPrimary = facts?.kind === 'reachable' && facts.writablePrimary;
    return isPrimary && this.#term?.monitor === client && this.#term.number === facts.term
      ? this.#term
      : null;
  }

  async #read(term: Term, config: MemberGoalConfig, self: string | null): Promise<void> {
    const { clock, clients, log, changed } = this.#options;
    const { monitor, votes, migrations, facts: before } = term;
    const internal = (): MongoClient => clients.get(endpointOf(config), internalLogin(config));
    const orElse = <T>(previous: T, reading: Promise<T>): Promise<T> =>
      reading.catch((failure) => {
        log.debug('cannot check for stuck work', { error: String(failure) });
        return previous;
      });
    term.reading = true;
    const [indexBuilds, failing] = await Promise.all([
      orElse(before.indexBuilds, votes.read(monitor, internal, self, clock.now())),
      config.role === 'configServer'
        ? orElse(before.migrations, migrations.read(monitor, config, clock.now()))
        : [],
    ]);
    term.reading = false;
    term.facts = { indexBuilds, migrations: failing };
    if (term !== this.#currentTerm()) return;
    if (!equalValues(term.facts, before)) changed();
    if (votes.isBusy || migrations.isBusy)
      this.#cancelTimer = clock.at(clock.now() + STATUS_CAP, () => this.look());
  }
}
