/**
 * Chunk ownership. The config servers record each chunk's shard and version, and routers read the majority-committed
 * record. A shard accepts a write only with its own version of the chunk, so two shards never both acknowledge writes
 * to it.
 */

import { type OpTime, reached } from '../../simulator/src/member/optime.ts';
import type { Change, DataDirectory } from './data.ts';

/** Enough for shards to have more than one each. */
export const CHUNKS = 6;
export const chunkOf = (id: number): number => id % CHUNKS;

/** The owner of a chunk. `version` counts its migrations. */
export interface Route {
  readonly shard: string;
  readonly version: number;
}

/** The owner of a chunk at an optime; null if there is no shard. Chunks begin on the first shard. */
export function routeOf({ placements }: DataDirectory, chunk: number, upTo: OpTime | null): Route | null {
  let found: Route | null = null;
  for (const { op, change } of placements) {
    if (!reached(upTo, op)) break;
    if (change.kind === 'shard') found ??= { shard: change.name, version: 0 };
    else if (change.chunk === chunk) found = change;
  }
  return found;
}

/** The addresses of the shards that were registered at an optime. */
export const shardsOf = ({ placements }: DataDirectory, upTo: OpTime | null): ReadonlyMap<string, string> =>
  new Map(
    placements.flatMap(({ op, change }) =>
      change.kind === 'shard' && reached(upTo, op) ? [[change.name, change.host] as const] : [],
    ),
  );

/** A shard's record of a chunk. */
export interface Held {
  readonly version: number;
  /** While `giving`, the shard accepts no writes until it knows the outcome of the migration. */
  readonly state: 'owned' | 'giving' | 'given';
}

export type ChunkChange = Extract<Change, { readonly kind: 'gives' | 'gets' | 'gave' | 'keeps' }>;

/** Applies a shard's step of a migration. */
export function applyChunk({ chunks, writes }: DataDirectory, change: ChunkChange): void {
  const { chunk, version } = change;
  const drop = (): void => {
    for (const id of writes) if (chunkOf(id) === chunk) writes.delete(id);
  };
  switch (change.kind) {
    case 'gives':
      chunks.set(chunk, { version, state: 'giving' });
      return;
    case 'gets':
      // An aborted migration may have left documents.
      drop();
      for (const id of change.ids) writes.add(id);
      chunks.set(chunk, { version, state: 'owned' });
      return;
    case 'gave':
      drop();
      chunks.set(chunk, { version, state: 'given' });
      return;
    case 'keeps':
      chunks.set(chunk, { version, state: 'owned' });
  }
}

/** Whether a shard accepts a write that was routed with this version of the chunk. */
export function takes({ chunks }: DataDirectory, chunk: number, version: number): boolean {
  const held = chunks.get(chunk);
  return held === undefined ? version === 0 : held.state === 'owned' && held.version === version;
}
