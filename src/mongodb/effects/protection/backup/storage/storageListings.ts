/** The listings of one storage's folders. They run in the background, so a slow one delays only its own database. */

import type { Clock } from '../../../../../base/clock.ts';
import { MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import { within } from '../../../../../base/within.ts';
import type { StorageFinding, UnreportedBackup } from '../../../../plan/protection/backup/types.ts';

export const CHECK_INTERVAL: Millis = 10 * MINUTE;
/** A member may write lost oplog files again, and a user may put files back. The interval doubles while the loss stays. */
const INTERVAL_AFTER_LOSS: Millis = 15 * SECOND;

/** What a listing says about the Backups of one folder. */
export interface Listing {
  /** The UIDs that it looked for. */
  readonly checked: readonly string[];
  readonly missing: readonly string[];
  readonly findings: readonly StorageFinding[];
  readonly unreported?: readonly UnreportedBackup[];
  /** Why the folder could not be listed. */
  readonly failure?: string;
}

interface Request {
  /** A change is a reason to list the folder again. */
  readonly inputs: string;
  /** Postpones that until the next periodic listing, or until a request without it. */
  readonly postpone: boolean;
  readonly wait: Millis;
  /** Never rejects. */
  readonly list: () => Promise<Listing>;
}

interface Folder {
  inputs: string;
  at: Millis;
  /** From `at` to the next periodic listing. */
  interval: Millis;
  /** `late`: it has ended, and no check has collected it yet. */
  state: 'idle' | 'running' | 'late';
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

  /** `ended` is called when a listing ends that was not waited for. */
  constructor(clock: Clock, ended: () => void) {
    this.#clock = clock;
    this.#ended = ended;
  }

  /** Starts a listing if one is due, and returns the last that has ended. */
  async latest(name: string, { inputs, postpone, wait, list }: Request): Promise<Listing | undefined> {
    const now = this.#clock.now();
    const folder = this.#folders.get(name) ?? {
      inputs: '',
      at: Number.NEGATIVE_INFINITY,
      interval: CHECK_INTERVAL,
      state: 'idle',
    };
    this.#folders.set(name, folder);
    if (folder.state === 'running') return folder.last;
    const retry = folder.state === 'idle' && folder.last?.failure !== undefined;
    const changed = folder.inputs !== inputs && !postpone;
    Object.assign(folder, { inputs: postpone ? '' : inputs, state: 'idle' });
    const isDue = Math.abs(now - folder.at) >= folder.interval;
    if (!retry && !changed && !isDue) return folder.last;
    // Only a periodic listing doubles the interval, because a loss causes several changes within seconds.
    if (isDue) folder.interval = Math.min(2 * folder.interval, CHECK_INTERVAL);
    Object.assign(folder, { at: now, state: 'running' });
    const running = list();
    await within(this.#clock, wait, name, running).then(
      (last) => record(folder, last, 'idle'),
      () => void running.then((last) => record(folder, last, 'late')).then(this.#ended),
    );
    return folder.last;
  }

  /** The shortest interval between two listings of a folder. */
  get interval(): Millis {
    return [...this.#folders.values()].reduce(
      (least, { interval }) => Math.min(least, interval),
      CHECK_INTERVAL,
    );
  }

  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#folders.keys()) if (!names.has(name)) this.#folders.delete(name);
  }
}
