import {
  joinedEntries,
  type Leg,
  legsOf,
  resolveSource,
} from '../../../src/agent/features/snapshotRestore/continuation.ts';
import { saved } from '../../../src/agent/features/snapshotRestore/savedOplog.ts';
import { directoryOf, segmentsAmong } from '../../../src/backup/archive/layout.ts';
import { readSnapshotMetadata } from '../../../src/backup/snapshots/metadata.ts';
import { listFiles } from '../../../src/backup/storage/files.ts';
import { withStorage } from '../../../src/backup/storage/open.ts';
import { type RestorePoint, timestampOf } from '../../../src/base/oplogPosition.ts';
import { type Millis, SECOND } from '../../../src/base/units.ts';
import { storedNameOf } from '../../../src/model/kinds/backup.ts';
import type { PlannerInput } from '../../../src/mongodb/plan/core/planner.ts';
import { restorableRanges } from '../../../src/mongodb/plan/protection/backup/catalog/ranges.ts';
import {
  type Candidate,
  selectBackup,
} from '../../../src/mongodb/plan/protection/backup/catalog/selection.ts';
import { pointOfEntry } from '../../../src/protocol/continuation.ts';
import { stamp } from '../trace.ts';
import { type ControlPlane, storageNamed } from './controlPlane.ts';
import type { Entry } from './replicaSet.ts';
import { PASSWORD, type Storage } from './storage.ts';
import { log, world } from './world.ts';

export const DATABASE = 'orders';
const READER = {
  signal: new AbortController().signal,
  progress: () => {},
  retrying: () => {},
  warn: () => {},
};

export async function hasArchived(storage: Storage, { ts }: Entry): Promise<boolean> {
  const segments = segmentsAmong(await listFiles(storage.view(), directoryOf(DATABASE)));
  return segments.some(({ end }) => end.ts >= ts);
}

/** Reads the files that a restore would. Throws unless they give exactly the writes that the database had at that point. */
export async function replay(
  { status }: Candidate,
  point: RestorePoint | undefined,
  longestDelay: Millis = 0,
) {
  const { set } = world();
  const storage = storageNamed(status.storage).checkerTarget(status.prefix!, longestDelay);
  const named = {
    storage,
    password: PASSWORD,
    name: storedNameOf(status)!,
    snapshot: '',
    replicaSet: DATABASE,
    restoreTo: 0,
    continuous: true,
  };
  const source = await resolveSource(named, READER.signal);
  const metadata = await withStorage(source.storage, READER.signal, (files) =>
    readSnapshotMetadata(files, source.name!),
  );
  if (metadata === null) throw new Error('the snapshot is gone');
  const last = { ts: timestampOf(pointOfEntry(metadata.lastWrite)), term: BigInt(metadata.lastWrite.term) };
  const writes = [...set.writesBefore(last.ts + 1n)];
  const read = (leg: Leg) => (leg.until ? saved(READER, leg.source, { last, ...leg.until }) : []);
  for await (const entry of joinedEntries(legsOf(source, point), last, read))
    if (entry.text('op') === 'i') writes.push(entry.uint64('ts'));
  const expected = set.writesBefore(point ? timestampOf(point) : last.ts + 1n);
  if (writes.join() !== expected.join())
    throw new Error(`its ${writes.length} writes differ from the ledger's ${expected.length}`);
  return { writes, last };
}

/** Both ends of each offered range, and a time between them. */
export const offeredTimes = (input: PlannerInput): readonly Millis[] =>
  restorableRanges(input).flatMap((range) => {
    const [first, last] = [Date.parse(range.from) + SECOND, Date.parse(range.to)];
    return first > last ? [] : [first, first + SECOND * world().rng.below((last - first) / SECOND), last];
  });

export class Restores {
  readonly #plane: ControlPlane;
  /** The times that a storage has restored. */
  #restored: { readonly storage: Storage; readonly time: Millis }[] = [];
  count = 0;

  constructor(plane: ControlPlane) {
    this.#plane = plane;
  }

  offers(storage: Storage, time: Millis): boolean {
    const own = this.#plane.backups.filter(({ status }) => status.storage === storage.name);
    return selectBackup(own, { database: DATABASE, time }).ok;
  }

  /** A new installation does not know the earlier backups. */
  forget(): void {
    this.#restored = [];
  }

  /** With a delay, merges and retention continue meanwhile. */
  async checkOffered(longestDelay: Millis = 0): Promise<void> {
    const times = offeredTimes(await this.#plane.nextStatus());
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
    await replay(chosen.value, { time }, longestDelay).catch(fail);
    inUse.splice(inUse.indexOf(name), 1);
    this.#restored.push({ storage: storageNamed(status.storage), time });
    this.count++;
  }
}
