/** Runs an archiver for a member's current goal. */
import type { MongoClient } from 'mongodb';
import { equalValues } from '../../../base/equal.ts';
import { reveal } from '../../../channel/wire.ts';
import type { ArchiveFacts, ArchiveGoal } from '../../../protocol/archive.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { storageLocation } from '../../../protocol/pbm.ts';
import { systemClock } from '../../../system/clock.ts';
import { ClientPool, internalLogin, memberEndpoint } from '../../core/database/mongo.ts';
import { type ArchiveMember, Archiver, type Role } from './archiver.ts';

interface Options extends Pick<ArchiveMember, 'changed' | 'log'> {
  readonly config: () => MemberGoalConfig | null;
  readonly database: () => DatabaseFacts | null;
}

export class MemberArchive {
  readonly #options: Options;
  /** A long upload keeps its client, so none is closed for being idle. */
  readonly #clients = new ClientPool({ now: systemClock.now, at: () => () => {} });
  #goal: ArchiveGoal | undefined;
  #archiver: Archiver | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  get facts(): { readonly archive?: ArchiveFacts } {
    return this.#archiver === undefined ? {} : { archive: this.#archiver.facts };
  }

  follow(goal: ArchiveGoal | undefined): void {
    const config = this.#options.config();
    if (config === null || equalValues(reveal([goal]), reveal([this.#goal]))) return;
    this.#goal = goal;
    if (goal && storageLocation(goal.storage) === this.#archiver?.facts.location) this.#archiver.close();
    else void this.#archiver?.finish();
    if (goal === undefined) return;
    const member: ArchiveMember = {
      ...this.#options,
      replicaSet: config.replicaSet,
      sharded: config.role !== 'replicaSet',
      role: () => this.#role(),
      client: (peer) => this.#client(this.#options.config() ?? config, peer),
    };
    this.#archiver = new Archiver(member, goal);
  }

  /** Stops at once, and forgets the goal. */
  close(): void {
    this.#archiver?.close();
    this.#clients.clear();
    [this.#archiver, this.#goal] = [undefined, undefined];
  }

  #role(): Role | null {
    const database = this.#options.database();
    if (database?.kind === 'reachable' && (database.writablePrimary || database.state === 'SECONDARY')) {
      const { writablePrimary: isPrimary, primary, peers } = database;
      return { isPrimary, primary, members: peers.map(({ host }) => host) };
    }
    this.#clients.clear();
    return null;
  }

  #client(config: MemberGoalConfig, peer: string | undefined): MongoClient {
    return this.#clients.get(memberEndpoint(config, peer), internalLogin(config));
  }
}
