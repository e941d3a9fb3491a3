/** Observes one replica set that gets copies. What it cannot observe does not hold up the copy, and becomes a warning. */
import type { MongoClient } from 'mongodb';
import { type Millis, SECOND } from '../../../../base/units.ts';
import type { ReplicaSetSpace } from '../../../../protocol/copySpace.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import {
  type DataMember,
  type ReplicaSetMembers,
  readMembers,
  readReplicaSetSpace,
} from '../../../core/database/replicaSetSpace.ts';
import type { MemberAccess } from '../../../jobs/context.ts';
import { type OplogReader, Pacing } from './pacing.ts';

const ANSWER_LIMIT: Millis = 10 * SECOND;
/** After this many questions in a row without an answer, a member is not asked again. A firewall may be in the way. */
const MAX_SILENCES = 3;

export interface SetObservation {
  readonly space: ReplicaSetSpace;
  readonly readersBehind: () => Promise<readonly OplogReader[]>;
}

export class WatchedSet {
  readonly #access: MemberAccess;
  readonly #seeds: readonly (string | undefined)[];
  readonly #warn: (message: string) => void;
  readonly #pacing = new Pacing();
  readonly #silences = new Map<string, number>();
  /** The address of the job's own member, which is reached over loopback. */
  ownHost: string | undefined;
  /** The primary is asked first, because it has the newest positions of the secondaries. */
  #primary: string | undefined;

  /** Without seeds, it is the replica set of the job's own member. */
  constructor(access: MemberAccess, seeds: readonly string[], warn: (message: string) => void) {
    this.#access = access;
    this.#seeds = seeds.length === 0 ? [undefined] : seeds;
    this.#warn = warn;
  }

  #client(host: string | undefined): MongoClient {
    return this.#access.client(host === this.ownHost ? undefined : host);
  }

  async #readMembers(): Promise<ReplicaSetMembers | null> {
    for (const seed of new Set([this.#primary ?? this.#seeds[0], ...this.#seeds])) {
      const set = await bounded(systemClock, readMembers(this.#client(seed)), ANSWER_LIMIT).catch(() => null);
      if (set === null) continue;
      if (seed === undefined) this.ownHost = set.members.find(({ isSelf }) => isSelf)?.host;
      this.#primary = set.members.find(({ state }) => state === 'PRIMARY')?.host;
      return set;
    }
    return null;
  }

  /** Null if no member answers. */
  async observe(): Promise<SetObservation | null> {
    const set = await this.#readMembers();
    if (set === null) {
      this.#warn(
        `the disks and the replication of ${this.#seeds[0] ?? 'the members'} could not always be checked`,
      );
      return null;
    }
    const clientOf = ({ host }: DataMember): MongoClient | null =>
      (this.#silences.get(host) ?? 0) < MAX_SILENCES ? this.#client(host) : null;
    const space = await readReplicaSetSpace(set, clientOf, ANSWER_LIMIT);
    for (const { host } of space.members) this.#silences.delete(host);
    for (const { host, isUp } of set.members.filter((member) => space.unmeasured.includes(member.host))) {
      if (isUp) this.#silences.set(host, (this.#silences.get(host) ?? 0) + 1);
      this.#warn(`the disk space of ${host} could not always be checked`);
    }
    return { space, readersBehind: () => this.#readersBehind(set.members, space) };
  }

  /** The secondaries and archives that lack too much of the smallest oplog, because any member can be a sync source. */
  async #readersBehind(
    members: readonly DataMember[],
    space: ReplicaSetSpace,
  ): Promise<readonly OplogReader[]> {
    if (this.#primary === undefined) return [];
    const primary = this.#client(this.#primary);
    const oplogBytes = Math.min(...space.members.map(({ oplog }) => oplog.maxBytes));
    const behind: OplogReader[] = [];
    for (const reader of await this.#pacing.readers(primary, members, this.#access.archive())) {
      const isBehind = await this.#pacing.isBehind(reader, primary, oplogBytes).catch(() => null);
      if (isBehind) behind.push(reader);
      if (isBehind === null || reader.position === undefined)
        this.#warn(
          `the copy could not always be paced for ${describeReader(reader, space.name)}, whose backlog was unknown`,
        );
    }
    return behind;
  }
}

export const describeReader = ({ id, kind }: OplogReader, replicaSet: string): string =>
  kind === 'archive' ? `the oplog archive of ${replicaSet}` : `the secondary ${id}`;
