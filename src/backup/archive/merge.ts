/**
 * Merges segments, so that their number does not depend on the upload interval. One pass writes a merged segment. A later pass
 * reads it back and deletes its parts, so a listing that runs meanwhile sees at least one of the two.
 */

import { crc32 } from 'node:zlib';
import { type Bytes, DAY, MIB, MINUTE, type Millis } from '../../base/units.ts';
import { discardedBuffers } from '../../internals/v8.ts';
import { DamagedFile, isAlteredFile } from '../storage/documents.ts';
import { inBatches, listFiles, type StorageFiles } from '../storage/files.ts';
import type { Data } from './age.ts';
import { type Chain, chainsOf, contains } from './chains.ts';
import { joinRuleOf, mergedMark, mergeTimeOf } from './clockSkew.ts';
import { framesOf } from './frames.ts';
import type { ArchiveKeys } from './keys.ts';
import { directoryOf, type Segment, segmentKey, segmentsAmong } from './layout.ts';

export const MERGE_PERIOD: Millis = 15 * MINUTE;
/** Larger segments are rewritten only once. */
const MERGED_BY_DAY: Bytes = 4 * MIB;

/** Splits a chain into runs of segments with the same slot. A segment whose slot is null stays alone. */
export function runsOf(chain: Chain, slotOf: (segment: Segment) => number | null): readonly Chain[] {
  const runs: Segment[][] = [];
  const mayJoin = joinRuleOf(chain);
  let previous: number | null = null;
  for (const segment of chain) {
    const slot = slotOf(segment);
    const run = slot !== null && slot === previous ? runs.at(-1) : undefined;
    if (run && mayJoin(run, segment)) run.push(segment);
    else runs.push([segment]);
    previous = slot;
  }
  return runs;
}

/** Describes the contents of a run as one segment. The key and size are those of its last file. */
export const joinRun = (run: Chain): Segment => ({
  ...run.at(-1)!,
  start: run[0]!.start,
  ...(run.length > 1 && { isJoined: true }),
  break: mergedMark(run) ?? run.find((segment) => segment.break)?.break,
  plainBytes: run.reduce((sum, { plainBytes }) => sum + plainBytes, 0),
});

/** Runs of segments that start in one period or, if they are small, on one day. The newest period and day may still grow. */
export function mergeGroups(segments: readonly Segment[], period: Millis): readonly Chain[] {
  const chains = chainsOf(segments);
  const tip = chains.at(-1)?.at(-1);
  const newest = tip === undefined ? 0 : mergeTimeOf(tip);
  const groupsBy = (length: Millis, limit: Bytes): readonly Chain[] => {
    const slotOf = (segment: Segment): number | null => {
      const slot = Math.floor(mergeTimeOf(segment) / length);
      return slot !== Math.floor(newest / length) && segment.size <= limit && !segment.cold ? slot : null;
    };
    return chains.flatMap((chain) => runsOf(chain, slotOf)).filter((run) => run.length > 1);
  };
  const byPeriod = groupsBy(period, Number.POSITIVE_INFINITY);
  return byPeriod.length > 0 ? byPeriod : groupsBy(DAY, MERGED_BY_DAY);
}

/** Whether the work has ended at a damaged segment. A missing one may have been merged by another member. */
async function findsDamage(work: Promise<void>): Promise<boolean> {
  try {
    await work;
    return false;
  } catch (error) {
    if (error instanceof DamagedFile) return isAlteredFile(error);
    throw error;
  }
}

export class Merger {
  readonly #keys: ArchiveKeys;
  readonly #period: Millis;
  /** The checksums of the segments that this process has merged and not read back. They save a decryption. */
  readonly #written = new Map<string, number>();

  constructor(keys: ArchiveKeys, period: Millis) {
    this.#keys = keys;
    this.#period = period;
  }

  /** Can be interrupted anywhere. `listed` saves the pass its own listing. Returns whether it has found a damaged segment. */
  async pass(files: StorageFiles, listed?: readonly Segment[]): Promise<boolean> {
    const segments = listed ?? segmentsAmong(await listFiles(files, directoryOf(this.#keys.set)));
    const damages: boolean[] = [];
    const needed = new Set(chainsOf(segments).flat());
    let outer: Segment | undefined;
    const families = Map.groupBy(segments, (segment) => {
      if (needed.has(segment)) outer = segment;
      return outer;
    });
    for (const [whole, ...parts] of families.values())
      if (whole !== undefined && parts.length > 0)
        damages.push(await findsDamage(this.#deleteParts(files, whole, parts)));
    for (const group of mergeGroups(segments, this.#period))
      damages.push(await findsDamage(this.#merge(files, group)));
    return damages.includes(true);
  }

  async *#contents(files: StorageFiles, segments: readonly Segment[]): AsyncGenerator<Buffer> {
    for (const segment of segments)
      for await (const { bytes } of framesOf(files, this.#keys, segment)) {
        yield bytes;
        // Decrypting and encrypting each leave as much again.
        discardedBuffers(3 * bytes.length);
      }
  }

  async #merge(files: StorageFiles, group: Chain): Promise<void> {
    const merged = joinRun(group);
    const { keyId, plainBytes } = merged;
    const { data, size } = await this.#keys.encrypt(files, keyId, this.#contents(files, group), plainBytes);
    const key = segmentKey(this.#keys.set, merged, keyId, size);
    let checksum = 0;
    async function* summed(): AsyncGenerator<Buffer> {
      for await (const chunk of data) {
        checksum = crc32(chunk, checksum);
        yield chunk;
      }
    }
    await files.write(key, summed(), size);
    this.#written.set(key, checksum);
  }

  async #deleteParts(files: StorageFiles, whole: Segment, parts: readonly Segment[]): Promise<void> {
    await this.#keys.open(files, whole.keyId);
    const written = this.#written.get(whole.key);
    this.#written.delete(whole.key);
    if (written === undefined || written !== (await checksumOf((await files.stream(whole.key)) ?? [])))
      await checksumOf(this.#contents(files, [whole]));
    // Two members must not each delete the other's copy of the same entries.
    const redundant = parts.filter((part) => !contains(part, whole) || part.key > whole.key);
    await inBatches(redundant, ({ key }) => files.remove(key));
  }
}

async function checksumOf(data: Data): Promise<number> {
  let checksum = 0;
  for await (const chunk of data) {
    checksum = crc32(chunk, checksum);
    discardedBuffers(chunk.length);
  }
  return checksum;
}
