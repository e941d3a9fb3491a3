/** A copy of a volume in two passes, with the processes of a snapshot's local copy. The second pass can run only once. */

import { randomBytes } from 'node:crypto';
import { open, readdir, rm, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type Bytes, MINUTE, type Millis } from '../../../base/units.ts';
import { lowerPriority } from '../../../system/priority.ts';
import { type Progress, whileProgressing } from '../../../system/progress.ts';
import { ignoreMissing } from '../../core/host/dataTree.ts';
import { fileBytes, type Space } from '../../core/host/space.ts';
import type { CopyOrder, CopyPass } from '../backup/snapshots/copyFiles.ts';
import { CopyProcess } from '../backup/snapshots/localCopy.ts';
import { requireRoom } from './target.ts';

/** A disk that hangs must not keep the member stopped. */
const STALL_LIMIT: Millis = 2 * MINUTE;

/** These may be links, as to the files of an adopted standalone server. The copy has plain directories in their place. */
const DATA_DIRECTORY = /^(data|kept\/\d+)$/;
const isData = (name: string): boolean => name.startsWith('data/');

type Listing = Pick<CopyOrder, 'directories' | 'files'>;

/** All of a volume except the temporary files of snapshots. */
async function listVolume(folder: string): Promise<Listing> {
  const [directories, files]: [string[], string[]] = [[], []];
  const list = async (parent: string): Promise<void> => {
    for (const entry of (await readdir(join(folder, parent), { withFileTypes: true }).catch(ignoreMissing)) ??
      []) {
      const name = join(parent, entry.name);
      if (name === 'lost+found' || name.startsWith('snapshot-')) continue;
      const isFollowed = entry.isSymbolicLink() && DATA_DIRECTORY.test(name);
      if (entry.isSymbolicLink() && !isFollowed)
        throw new Error(
          `${join(folder, name)} is a link, which cannot be moved; use belay replace or belay move`,
        );
      if (entry.isFile()) files.push(name);
      if (!entry.isDirectory() && !isFollowed) continue;
      directories.push(name);
      await list(name);
    }
  };
  await list('');
  return { directories, files };
}

async function flush(path: string): Promise<void> {
  await using file = await open(path, 'r');
  await file.sync();
}

/** Unlike `readSpace`, it does not block the agent on a hanging disk. */
const spaceOf = (path: string): Promise<Space | null> =>
  statfs(path).then(
    ({ blocks, bavail, bsize }) => ({ totalBytes: blocks * bsize, freeBytes: bavail * bsize }),
    () => null,
  );

export class VolumeCopy {
  readonly files: string;
  readonly #from: string;
  readonly #staging: string;
  readonly #directory: string;
  readonly #key = randomBytes(16).toString('hex');
  #listed: readonly string[] = [];

  /** `staging` is an empty directory in `directory`. */
  constructor(from: string, staging: string, directory: string) {
    this.#from = from;
    this.#staging = staging;
    this.#directory = directory;
    this.files = join(staging, 'files');
  }

  /** After the second pass, for which the member must be stopped, the copy equals the volume and is on the disk. */
  run(pass: CopyPass, signal: AbortSignal, report: (percent: number) => void): Promise<void> {
    const limit = { what: `the copy to ${this.#directory}`, limit: STALL_LIMIT, signal };
    return whileProgressing(limit, async (progress) => {
      const listing = await listVolume(this.#from);
      if (pass === 'first')
        requireRoom(this.#directory, await spaceOf(this.#staging), await this.#sizeOf(listing));
      if (this.#listed.some(isData) && !listing.files.some(isData))
        throw new Error('the data directory went missing during the copy');
      const names = new Set([...listing.directories, ...listing.files]);
      for (const name of this.#listed.filter((each) => !names.has(each)))
        await rm(join(this.files, name), { recursive: true, force: true });
      this.#listed = [...names];
      const copied = await this.#copy(pass, listing, progress, report);
      if (pass === 'second' && copied.length < listing.files.length)
        throw new Error('files of the volume went missing during the copy');
      for (const name of [...copied, ...listing.directories, '']) {
        progress.signal.throwIfAborted();
        await flush(join(this.files, name));
        progress.advance();
      }
    });
  }

  async #sizeOf({ files }: Listing): Promise<Bytes> {
    let bytes = 0;
    for (const name of files) bytes += await fileBytes(join(this.#from, name));
    return bytes;
  }

  async #copy(
    pass: CopyPass,
    listing: Listing,
    { signal, advance }: Progress,
    report: (percent: number) => void,
  ): Promise<readonly string[]> {
    const order: CopyOrder = { from: this.#from, to: this.files, key: this.#key, ...listing };
    await writeFile(join(this.#staging, `${pass}.json`), JSON.stringify(order), { mode: 0o600 });
    signal.throwIfAborted();
    const copier = new CopyProcess(
      pass,
      this.#staging,
      ({ message }) => new Error(`copying to ${this.#directory} failed: ${message}`),
    );
    const { child } = copier;
    if (pass === 'first' && child.pid !== undefined) child.once('exit', lowerPriority(child.pid));
    signal.addEventListener('abort', () => child.kill('SIGKILL'));
    const crowded = Promise.withResolvers<never>();
    const copying = copier.run((doneBytes, totalBytes) => {
      advance();
      report(Math.floor((100 * doneBytes) / Math.max(totalBytes, 1)));
      spaceOf(this.#staging)
        .then((space) => requireRoom(this.#directory, space, 0))
        .catch(crowded.reject);
    });
    const copied = await Promise.race([copying, crowded.promise]).finally(() => child.kill('SIGKILL'));
    return copied.map(({ name }) => name);
  }
}
