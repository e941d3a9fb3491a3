/** A data directory: the oplog and the state that follows from it. It outlives processes and runtimes. */

import type { ReplicaSetConfig } from '../../simulator/src/member/config.ts';
import type { LogView } from '../../simulator/src/member/index.ts';
import {
  compareOpTimes,
  NOWHERE,
  type OpTime,
  type Position,
  reached,
} from '../../simulator/src/member/optime.ts';
import type { ManagedRole, ManagedUser } from '../../src/protocol/goalConfig.ts';
import { applyChunk, type Held } from './chunks.ts';

/** The change in one oplog entry. */
export type Change =
  | { readonly kind: 'noop' }
  | { readonly kind: 'write'; readonly id: number }
  | { readonly kind: 'user'; readonly user: StoredUser }
  | { readonly kind: 'dropUser'; readonly name: string }
  | { readonly kind: 'role'; readonly role: ManagedRole }
  | { readonly kind: 'fcv'; readonly version: string }
  | { readonly kind: 'defaultWriteConcern'; readonly w: string | number }
  /** On config servers: registers a shard. */
  | { readonly kind: 'shard'; readonly name: string; readonly host: string }
  | { readonly kind: 'balancer'; readonly on: boolean; readonly autoMerge: boolean }
  /** On config servers: commits a migration. */
  | { readonly kind: 'chunk'; readonly chunk: number; readonly shard: string; readonly version: number }
  /**
   * On shards: the donor stops taking writes (`gives`), then deletes (`gave`) or keeps the chunk; the recipient `gets`
   * it.
   */
  | { readonly kind: 'gives' | 'gave' | 'keeps'; readonly chunk: number; readonly version: number }
  | {
      readonly kind: 'gets';
      readonly chunk: number;
      readonly version: number;
      readonly ids: readonly number[];
    };

type Placement = Extract<Change, { readonly kind: 'shard' | 'chunk' }>;

export interface Entry extends Position {
  readonly op: OpTime;
  readonly change: Change;
}

/** A user as the database keeps it. */
export interface StoredUser {
  readonly name: string;
  readonly password: string | null;
  readonly roles: ManagedUser['roles'];
}

/** Changed in place by the process that has it open. */
export class DataDirectory {
  readonly log: Entry[] = [];
  config: ReplicaSetConfig | null = null;
  vote: { readonly term: number; readonly candidate: number } | null = null;
  cloning = false;
  corrupt = false;
  /** The agent's file that keeps a member from running on the directory. */
  mark: string | null = null;
  /** It began as the copy of a snapshot. */
  seeded = false;
  rbid = 1;
  /** Null until it is resized. */
  oplogSizeMB: number | null = null;
  /** The initial FCV; null if no server has opened it. */
  firstFcv: string | null = null;
  fcv: string | null = null;
  defaultWriteConcern: string | number | null = null;
  readonly users = new Map<string, StoredUser>();
  readonly roles = new Map<string, ManagedRole>();
  readonly writes = new Set<number>();
  /** On config servers: the shards by name, and the switches of the balancer and the AutoMerger. */
  readonly shards = new Map<string, string>();
  balancerOn = true;
  autoMerge = true;
  /** On config servers: the routing changes in oplog order, for reads at a commit point. */
  readonly placements: { readonly op: OpTime; readonly change: Placement }[] = [];
  /** On shards: their records of chunks. */
  readonly chunks = new Map<number, Held>();

  get last(): Position {
    return this.log.at(-1) ?? NOWHERE;
  }

  get hasUserData(): boolean {
    return this.writes.size > 0 || this.users.size > 0 || this.shards.size > 0;
  }

  /** An empty directory takes the server's release series as its FCV. */
  open(series: string): void {
    this.firstFcv ??= series;
    this.fcv ??= series;
  }

  append(entry: Entry): void {
    this.log.push(entry);
    this.#apply(entry.change, entry.op);
  }

  /** Discards the entries after this optime. */
  rollBack(to: OpTime): void {
    let length = this.log.length;
    while (length > 0 && compareOpTimes((this.log[length - 1] as Entry).op, to) > 0) length--;
    this.replace(this.log.slice(0, length));
  }

  replace(log: readonly Entry[]): void {
    this.log.length = 0;
    this.users.clear();
    this.roles.clear();
    this.writes.clear();
    this.shards.clear();
    this.balancerOn = true;
    this.autoMerge = true;
    this.placements.length = 0;
    this.chunks.clear();
    this.fcv = this.firstFcv;
    this.defaultWriteConcern = null;
    for (const entry of log) this.append(entry);
  }

  #apply(change: Change, op: OpTime): void {
    switch (change.kind) {
      case 'noop':
        return;
      case 'write':
        this.writes.add(change.id);
        return;
      case 'user':
        this.users.set(change.user.name, change.user);
        return;
      case 'dropUser':
        this.users.delete(change.name);
        return;
      case 'role':
        this.roles.set(`${change.role.db}.${change.role.role}`, change.role);
        return;
      case 'fcv':
        this.fcv = change.version;
        return;
      case 'defaultWriteConcern':
        this.defaultWriteConcern = change.w;
        return;
      case 'shard':
        this.shards.set(change.name, change.host);
        this.placements.push({ op, change });
        return;
      case 'chunk':
        this.placements.push({ op, change });
        return;
      case 'balancer':
        this.balancerOn = change.on;
        this.autoMerge = change.autoMerge;
        return;
      default:
        applyChunk(this, change);
    }
  }
}

/** The oplog as the replication state machine reads it. */
export const logView = (data: DataDirectory): LogView => ({
  oldest: () => data.log[0]?.op ?? null,
  last: () => data.last,
  atOrBefore: (op) => data.log.findLast((entry) => reached(op, entry.op))?.op ?? null,
});
