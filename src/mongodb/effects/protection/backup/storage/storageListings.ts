/** The listings of one storage's folders. They run in the background, so a slow one delays only its own database. */

import type { Clock } from '../../../../../base/clock.ts';
import { MINUTE, type Millis } from '../../../../../base/units.ts';
import { within } from '../../../../../base/within.ts';
import type { StorageFinding, UnreportedBackup } from '../../../../plan/protection/backup/types.ts';

export const CHECK_INTERVAL: Millis = 10 * MINUTE;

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
  /** `late`: it has ended, and no check has collected it yet. */
  state: 'idle' | 'running' | 'late';
  last?: Listing;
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
    const folder = this.#folders.get(name) ?? { inputs: '', at: Number.NEGATIVE_INFINITY, state: 'idle' };
    this.#folders.set(name, folder);
    if (folder.state === 'running') return folder.last;
    const retry = folder.state === 'idle' && folder.last?.failure !== undefined;
    const changed = folder.inputs !== inputs && !postpone;
    Object.assign(folder, { inputs: postpone ? '' : inputs, state: 'idle' });
    if (!retry && !changed && Math.abs(now - folder.at) < CHECK_INTERVAL) return folder.last;
    Object.assign(folder, { at: now, state: 'running' });
    const running = list();
    await within(this.#clock, wait, name, running).then(
      (last) => Object.assign(folder, { last, state: 'idle' }),
      () => void running.then((last) => Object.assign(folder, { last, state: 'late' })).then(this.#ended),
    );
    return folder.last;
  }

  keepOnly(names: ReadonlySet<string>): void {
    for (const name of this.#folders.keys()) if (!names.has(name)) this.#folders.delete(name);
  }
}
