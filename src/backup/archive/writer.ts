/** One replica set's archive, for a member that may add to it. It knows the segments only from listings. */
import { MINUTE, type Millis } from '../../base/units.ts';
import type { PbmRange } from '../../protocol/pbm.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { whileProgressing } from '../../system/progress.ts';
import { type StorageFiles, type StoredFile, withReadProgress } from '../storage/files.ts';
import { listFiles } from '../storage/layout.ts';
import { archiveRanges, chainsOf } from './chains.ts';
import type { SegmentDraft } from './draft.ts';
import type { ArchiveKeys } from './keys.ts';
import { directoryOf, hourOf, keyIdOf, type Segment, segmentKey } from './layout.ts';
import type { Merger } from './merge.ts';

const REQUEST_LIMIT: Millis = 2 * MINUTE;

export class ArchiveWriter {
  /** The segment that the next one continues. */
  tip: Segment | undefined;
  ranges: readonly PbmRange[] = [];
  readonly #files: StorageFiles;
  readonly #keys: ArchiveKeys;
  readonly #merger: Merger;
  #listed: readonly StoredFile[] = [];
  /** It has been read back since the last full listing. */
  #keyId: string | undefined;

  constructor(files: StorageFiles, keys: ArchiveKeys, merger: Merger) {
    this.#files = files;
    this.#keys = keys;
    this.#merger = merger;
  }

  get #keyIds(): readonly string[] {
    return this.#listed.flatMap((file) => keyIdOf(file) ?? []).sort();
  }

  async listAll(): Promise<void> {
    const directory = directoryOf(this.#keys.set);
    this.#keyId = undefined;
    await this.#list(directory);
    if (await bounded(systemClock, this.#keys.putBack(this.#files, this.#keyIds), REQUEST_LIMIT))
      await this.#list(directory);
  }

  /** Lists the directories in which the archive continues. Returns the keys of the new segments that pass the known tip. */
  async refresh(): Promise<readonly string[]> {
    const known = this.tip;
    if (known === undefined) await this.listAll();
    let segments: readonly Segment[] = [];
    for (let listed = ''; this.tip !== undefined && listed !== hourOf(this.#keys.set, this.tip.end); ) {
      listed = hourOf(this.#keys.set, this.tip.end);
      segments = await this.#list(listed);
    }
    return segments.flatMap(({ timeline, end, key }) =>
      timeline === this.tip?.timeline && end.ts > (known?.end.ts ?? 0n) ? key : [],
    );
  }

  /** Returns whether another member is uploading too. */
  async add(draft: SegmentDraft): Promise<boolean> {
    const key = await bounded(systemClock, this.#upload(draft), REQUEST_LIMIT);
    if (draft.timeline !== this.tip?.timeline) await this.listAll();
    const added = await this.refresh();
    if (!this.#merger.intact(this.#listed).some((segment) => segment.key === key))
      throw new Error(`the storage does not list ${key} with the size that was written`);
    return added.some((other) => other !== key);
  }

  async #upload(draft: SegmentDraft): Promise<string> {
    const [files, keys] = [this.#files, this.#keys];
    const keyId = this.#keyId ?? this.#keyIds[0] ?? (await keys.create(files));
    if (this.#keyId === undefined) await keys.open(files, keyId);
    this.#keyId = keyId;
    const { data, size } = await keys.encrypt(files, keyId, draft.frames, draft.plainBytes);
    const key = segmentKey(keys.set, draft, keyId, size);
    const whole = Buffer.allocUnsafe(size);
    let filled = 0;
    for await (const chunk of data) filled += chunk.copy(whole, filled);
    await files.write(key, whole.subarray(0, filled));
    return key;
  }

  async #list(directory: string): Promise<readonly Segment[]> {
    const found = await whileProgressing(
      { what: 'listing the archive', limit: REQUEST_LIMIT },
      ({ advance }) => listFiles(withReadProgress(this.#files, advance), directory),
    );
    this.#listed = [...this.#listed.filter(({ key }) => !key.startsWith(directory)), ...found];
    const segments = this.#merger.intact(this.#listed);
    this.tip = chainsOf(segments).at(-1)?.at(-1);
    this.ranges = archiveRanges(segments);
    return segments;
  }
}
