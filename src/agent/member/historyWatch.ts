/** Asks a running member's peers and storages for a later history, so that the member stops without a control plane. */

import { readFork } from '../../backup/storage/forkFile.ts';
import { withStorage } from '../../backup/storage/open.ts';
import { pause } from '../../base/clock.ts';
import { waitingPeriod } from '../../base/periods.ts';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { Reachable } from '../../driver/member.ts';
import { oplogEdge } from '../../driver/oplog.ts';
import { archivesIn } from '../../protocol/archive.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import {
  decideServing,
  type KnownHistory,
  type OwnHistory,
  type Serving,
  type Withholding,
} from '../../protocol/serving.ts';
import { type StorageTarget, storageLocation } from '../../protocol/storage.ts';
import { abortable } from '../../system/clock.ts';
import { internalLogin, memberEndpoint } from '../core/database/mongo.ts';
import { restoredPeers } from '../core/database/restoredPeers.ts';
import type { MemberBackups } from './backups.ts';
import type { MemberContext } from './context.ts';
import type { WithheldData } from './withheldData.ts';

const INTERVAL: Millis = waitingPeriod(6 * SECOND);

interface Options extends MemberContext {
  readonly backups: () => MemberBackups;
  readonly withheld: WithheldData;
  /** The process was started by this agent, and not adopted from an earlier one. */
  readonly hasStarted: () => boolean;
}

/** A source's answer. `own` has what the source has read of the member itself. */
interface Answer extends Omit<Withholding, 'code'> {
  readonly known: KnownHistory;
  readonly own?: OwnHistory;
}

type Question = (config: MemberGoalConfig, signal: AbortSignal) => Promise<readonly Answer[]>;

const forcedText = (source: string): string =>
  `it is superseded: its replica set was forced to continue without it, as ${source} shows`;

export class HistoryWatch {
  readonly #options: Options;
  /** The questions that are running or have just run, by their source. */
  readonly #asking = new Set<string>();
  /** The version of the replica set configuration with which the process has started. */
  #start: { readonly pid: number | null; readonly version: number } | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  /** A member that reaches all of its peers has not been left out, so it sends no request. */
  look(): void {
    const database = this.#database;
    if (database === null) return;
    this.#followComparison(database);
    if (database.state === 'REMOVED') this.#ask('configuration', (config) => this.#askMember(config));
    if (database.peers.every(({ healthy }) => healthy)) return;
    this.#ask('peers', (config) => this.#askPeers(config, database));
    for (const { storage } of archivesIn(this.#options.backups().goal ?? undefined))
      this.#ask(storageLocation(storage), (_, signal) => this.#askStorage(storage, signal));
  }

  get #database(): Reachable | null {
    const database = this.#options.database();
    return database?.kind === 'reachable' ? database : null;
  }

  /**
   * Only a start can put a member on older data. After a change of its configuration, the control plane decides: the
   * survivors of a forced reconfiguration lack archived writes too.
   */
  #followComparison({ config }: Reachable): void {
    const { pid, hasStarted, backups } = this.#options;
    if (config === null || !hasStarted()) return;
    if (this.#start?.pid !== pid()) this.#start = { pid: pid(), version: config.version };
    const { comparison } = backups().facts.backup ?? {};
    if (comparison === undefined || config.version !== this.#start.version) return;
    const message = `it has outdated data, and lacks writes that are backed up under ${comparison.location}`;
    this.#decide({ known: { kind: 'writes', ...comparison }, message, comparison });
  }

  /** Asks one source. Each is asked separately, so that a storage in the other site delays no answer. */
  #ask(source: string, ask: Question): void {
    const { jobs, clock, pid, servingConfig, withheld } = this.#options;
    if (withheld.mark !== null || this.#asking.has(source) || jobs.signal.aborted) return;
    const [config, asked] = [servingConfig(), pid()];
    if (config === null) return;
    this.#asking.add(source);
    jobs.start('check for a later history', async (stopped) => {
      const signal = AbortSignal.any([stopped, AbortSignal.timeout(MINUTE)]);
      const answers = await abortable(ask(config, signal), signal).catch(() => []);
      if (pid() === asked && servingConfig() === config) for (const answer of answers) this.#decide(answer);
      await abortable(pause(clock, INTERVAL), stopped).catch(() => {});
      this.#asking.delete(source);
      this.look();
    });
  }

  async #askStorage(storage: StorageTarget, signal: AbortSignal): Promise<readonly Answer[]> {
    const fork = await withStorage(storage, signal, (files) => readFork(files));
    const set = fork?.sets[this.#database?.setName ?? ''];
    if (set === undefined) return [];
    const known = { kind: 'fork', survivors: set.survivors, term: set.last.term } as const;
    return [{ known, message: forcedText(storageLocation(storage)) }];
  }

  async #askMember(config: MemberGoalConfig): Promise<readonly Answer[]> {
    const client = this.#options.clients.get(memberEndpoint(config), internalLogin(config));
    const reply = await client.db('admin').command({ replSetGetConfig: 1 });
    const newest = await oplogEdge(client, 'newest', { readPreference: 'nearest' });
    if (newest === null || this.#database?.state !== 'REMOVED') return [];
    const known = { kind: 'configuration', term: Number(reply['config'].term) } as const;
    return [{ known, own: { term: Number(newest.t) }, message: forcedText('another member') }];
  }

  async #askPeers(config: MemberGoalConfig, database: Reachable): Promise<readonly Answer[]> {
    const isLater = (term: number): boolean =>
      this.#serving({ kind: 'generation', term }).kind === 'withhold';
    const peers = await restoredPeers(config, database, this.#options.clock, isLater);
    return peers.map(({ peer, term }) => ({
      known: { kind: 'generation', term },
      message: `a restore has replaced its data, as ${peer} shows; it waits for a new configuration`,
    }));
  }

  #serving(known: KnownHistory, own?: OwnHistory): Serving {
    const { config, backups } = this.#options;
    const { term, peers = [] } = this.#database ?? {};
    const history: OwnHistory = {
      epoch: config()?.data?.epoch ?? 0,
      term: term ?? undefined,
      unreachable: peers.flatMap(({ host, healthy }) => (healthy ? [] : host)),
      restored: backups().goal?.restored,
      ...own,
    };
    return decideServing(history, [known]);
  }

  #decide({ known, own, ...reason }: Answer): void {
    const { serviceId, log, withheld } = this.#options;
    const serving = this.#serving(known, own);
    if (serving.kind !== 'withhold' || withheld.mark !== null) return;
    log.error('stopping a member; its data is kept', { service: serviceId, reason: reason.message });
    withheld.withhold({ code: serving.code, ...reason });
  }
}
