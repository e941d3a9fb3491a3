/** Compares what the storages hold, and what the status offers, with the replica set's ledger. */
import { savedEntries } from '../../../src/agent/features/snapshotRestore/savedOplog.ts';
import { directoryOf, segmentsAmong } from '../../../src/backup/archive/layout.ts';
import { readSnapshotMetadata } from '../../../src/backup/snapshots/metadata.ts';
import { listFiles } from '../../../src/backup/storage/files.ts';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { timestampAt } from '../../../src/collections/oplog/timestamp.ts';
import { storedNameOf } from '../../../src/model/kinds/backup.ts';
import { restorableRanges } from '../../../src/mongodb/plan/protection/backup/catalog/ranges.ts';
import {
  type Candidate,
  selectBackup,
} from '../../../src/mongodb/plan/protection/backup/catalog/selection.ts';
import { stamp } from '../trace.ts';
import { type ControlPlane, storageNamed } from './controlPlane.ts';
import type { Entry } from './replicaSet.ts';
import { PASSWORD, type Storage } from './storage.ts';
import { log, world } from './world.ts';

const DATABASE = 'orders';
const READER = { signal: new AbortController().signal, progress: () => {}, retrying: () => {} };

export async function hasArchived(storage: Storage, { ts }: Entry): Promise<boolean> {
  const segments = segmentsAmong(await listFiles(storage.view(), directoryOf(DATABASE)));
  return segments.some(({ end }) => end.ts >= ts);
}

/** Reads the files that a restore would. Throws unless they have exactly the ledger's entries from the snapshot to that time. */
async function replay({ status }: Candidate, time: Millis, longestDelay: Millis): Promise<void> {
  const files = storageNamed(status.storage).view(longestDelay);
  const metadata = await readSnapshotMetadata(files, storedNameOf(status) ?? '');
  if (metadata === null) throw new Error('the snapshot is gone');
  const { seconds, increment, term } = metadata.lastWrite;
  const [from, limit] = [timestampAt(seconds * SECOND, increment), timestampAt(time)];
  const range = {
    replicaSet: DATABASE,
    continuous: true,
    password: PASSWORD,
    time,
    last: { ts: from, term: BigInt(term) },
  };
  const read = await Array.fromAsync(savedEntries(files, range, READER), (entry) => entry.uint64('ts'));
  const expected = world().set.ledger.filter(({ ts }) => ts > from && ts < limit);
  if (read.length !== expected.length || expected.some(({ ts }, index) => ts !== read[index]))
    throw new Error(`its ${read.length} entries differ from the ledger's ${expected.length}`);
}

export class Restores {
  readonly #plane: ControlPlane;
  /** The times that a storage has restored. */
  #restored: { readonly storage: Storage; readonly time: Millis }[] = [];
  count = 0;

  constructor(plane: ControlPlane) {
    this.#plane = plane;
  }

  /** Restores both ends of each offered range, and a time between them. With a delay, merges and retention continue meanwhile. */
  async checkOffered(longestDelay: Millis = 0): Promise<void> {
    const times = restorableRanges(await this.#plane.nextStatus()).flatMap((range) => {
      const [first, last] = [Date.parse(range.from) + SECOND, Date.parse(range.to)];
      return first > last ? [] : [first, first + SECOND * world().rng.below((last - first) / SECOND), last];
    });
    await Promise.all(times.map((time) => this.#restore('OFFERED', this.#plane.backups, time, longestDelay)));
  }

  /** A storage still restores the oldest time within its window that it has restored before. */
  async checkKept(storage: Storage): Promise<void> {
    this.#restored = this.#restored.filter((each) => each.time >= Date.now() - each.storage.window);
    const times = this.#restored.flatMap((each) => (each.storage === storage ? each.time : []));
    const own = this.#plane.backups.filter(({ status }) => status.storage === storage.name);
    if (times.length > 0) await this.#restore('KEPT', own, Math.min(...times), 0);
  }

  async #restore(
    invariant: string,
    backups: readonly Candidate[],
    time: Millis,
    longestDelay: Millis,
  ): Promise<void> {
    const fail = (cause: unknown) =>
      world().trace.fail(invariant, `a restore to ${stamp(time).trim()}: ${cause}`);
    const chosen = selectBackup(backups, { database: DATABASE, time });
    if (!chosen.ok) return fail(chosen.error);
    const [{ name, status }, { inUse }] = [chosen.value, this.#plane];
    log(`restores ${name} to ${stamp(time).trim()}`);
    inUse.push(name);
    await replay(chosen.value, time, longestDelay).catch(fail);
    inUse.splice(inUse.indexOf(name), 1);
    this.#restored.push({ storage: storageNamed(status.storage), time });
    this.count++;
  }
}
