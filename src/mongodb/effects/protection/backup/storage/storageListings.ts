/** The listings of one storage's folders. They run in the background, so a slow one delays only its own database. */

import type { Clock } from '../../../../../base/clock.ts';
import { type Bytes, MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import { within } from '../../../../../base/within.ts';
import type { StorageFinding, UnreportedBackup } from '../../../../plan/protection/backup/types.ts';

export const CHECK_INTERVAL: Millis = 10 * MINUTE;
/** A member may write lost oplog files again, and a user may put files back. The interval doubles while the loss stays. */
const INTERVAL_AFTER_LOSS: Millis = 15 * SECOND;
/** A listing that takes longer gives its turn to the next one, and continues. */
const TURN: Millis = 30 * SECOND;

/** What a listing says about the Backups of one folder. */
export interface Listing {
  /** The UIDs that it looked for. */
  readonly checked: readonly string[];
  readonly missing: readonly string[];
  readonly findings: readonly StorageFinding[];
  readonly unreported?: readonly UnreportedBackup[];
  /** Why the folder could not be listed, or its repository not be checked. */
  readonly failure?: string;
  /** The size of the folder, if it is known. */
  readonly bytes?: Bytes | undefined;
}

interface Request {
  /** A change is a reason to list the folder again. */
  readonly inputs: string;
  /** Postpones that until the next periodic listing, or until a request without it. */
  readonly postpone: boolean;
  /** Never rejects. */
  readonly list: () => Promise<Listing>;
}

interface Folder {
  inputs: string;
  at: Millis;
  /** From `at` to the next periodic listing. */
  interval: Millis;
  /** `late`: it has ended, and no check has collected it yet. */
  state: 'idle' | 'queued' | 'running' | 'late';
  list: Request['list'];
  last?: Listing;
}

/** The uids of the Backups whose files are gone, or whose range may end only because files are. */
function lossesIn({ missing, findings }: Listing): readonly string[] {
  const ended = findings.filter(({ rangeEndCode: code }) => code === 'SegmentLost' || code === 'Other');
  return [...missing, ...ended.map(({ uid }) => uid)];
}

function record(folder: Folder, last: Listing, state: Folder['state']): void {
  const known = new Set(folder.last && lossesIn(folder.last));
  const losses = lossesIn(last);
  const withoutNewLoss = losses.length > 0 ? folder.interval : CHECK_INTERVAL;
  const interval = losses.some((uid) => !known.has(uid)) ? INTERVAL_AFTER_LOSS : withoutNewLoss;
  Object.assign(folder, { last, state, interval });
}

export class FolderListings {
  readonly #clock: Clock;
  readonly #ended: () => void;
  readonly #folders = new Map<string, Folder>();
  /** The folders that wait for a turn. A changed one is in both, and the queues alternate, so a long round delays no new backup. */
  readonly #changed = new Set<Folder>();
  readonly #queued = new Set<Folder>();
  #turnsTaken = 0;
  #freeTurns: number;
  /** The listings that `latest` is waiting for. */
  readonly #awaited = new Map<Folder, () => void>();

  /** `ended` is called when a listing ends that was not waited for. */
  constructor(clock: Clock, parallel: number, ended: () => void) {
    this.#clock = clock;
    this.#freeTurns = parallel;
    this.#ended = ended;
  }

  /** Forgets the other folders, starts the listings that are due, and waits a limited time. Returns the last listing of each folder. */
  async latest(
    requests: ReadonlyMap<string, Request>,
    wait: Millis,
  ): Promise<ReadonlyMap<string, Listing | undefined>> {
    this.keepOnly(requests);
    const due = [...requests].flatMap(([name, request]) => this.#request(name, request) ?? []);
    const ends = due.map((folder) => new Promise<void>((resolve) => this.#awaited.set(folder, resolve)));
    this.#startQueued();
    await within(this.#clock, wait, 'the listings', Promise.all(ends)).catch(() => {});
    this.#awaited.clear();
    return new Map([...this.#folders].map(([name, { last }]) => [name, last]));
  }

  /** Returns the folder if it has joined the queue. */
  #request(name: string, { inputs, postpone, list }: Request): Folder | null {
    const folder = this.#folders.get(name) ?? {
      inputs,
      list,
      at: Number.NEGATIVE_INFINITY,
      interval: CHECK_INTERVAL,
      state: 'idle',
    };
    this.#folders.set(name, folder);
    const { state } = folder;
    if (state === 'running') return null;
    const retry = state === 'idle' && folder.last?.failure !== undefined;
    const changed = folder.inputs !== inputs && !postpone;
    Object.assign(folder, { list, inputs: postpone ? '' : inputs });
    if (changed) this.#changed.add(folder);
    if (state === 'queued') return null;
    const isDue = Math.abs(this.#clock.now() - folder.at) >= folder.interval;
    folder.state = retry || changed || isDue ? 'queued' : 'idle';
    if (folder.state === 'idle') return null;
    // Only a periodic listing doubles the interval, because a loss causes several changes within seconds.
    if (isDue) folder.interval = Math.min(2 * folder.interval, CHECK_INTERVAL);
    this.#queued.add(folder);
    return folder;
  }

  #startQueued(): void {
    while (this.#freeTurns > 0) {
      const [folder] = this.#turnsTaken % 2 === 0 && this.#changed.size > 0 ? this.#changed : this.#queued;
      if (folder === undefined) return;
      this.#dequeue(folder);
      this.#turnsTaken++;
      this.#freeTurns--;
      const release = (): void => {
        this.#freeTurns++;
        this.#startQueued();
      };
      within(this.#clock, TURN, 'a listing', this.#run(folder)).then(release, release);
    }
  }

  async #run(folder: Folder): Promise<void> {
    Object.assign(folder, { at: this.#clock.now(), state: 'running' });
    const listing = await folder.list();
    const resolve = this.#awaited.get(folder);
    record(folder, listing, resolve ? 'idle' : 'late');
    (resolve ?? this.#ended)();
  }

  #dequeue(folder: Folder): void {
    this.#changed.delete(folder);
    this.#queued.delete(folder);
  }

  /** The shortest interval between two listings of a folder. */
  get interval(): Millis {
    return [...this.#folders.values()].reduce(
      (least, { interval }) => Math.min(least, interval),
      CHECK_INTERVAL,
    );
  }

  keepOnly(names: Pick<ReadonlySet<string>, 'has'>): void {
    for (const [name, folder] of this.#folders) {
      if (names.has(name)) continue;
      this.#folders.delete(name);
      this.#dequeue(folder);
    }
  }
}
